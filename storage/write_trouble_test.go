package storage_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/cockroach"
)

// R43: rows that cannot be had cost the slots that lie there, and those alone.
func TestALostRegionIsNoMatterOfTheOthers(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t, oneWorker)
	_, err := s.Topology(t.Context())
	require.NoError(t, err)
	likes(t, s, "dog", usersOf("dog", 0, 1)...)
	lost := e.Script(cockroach.Rule{On: "FROM public.slots WHERE home_region = 'ap'", Do: cockroach.Stall(), Times: cockroach.Always})
	within := func(limit time.Duration, user storage.UserID) error {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		_, err := s.Set(ctx, set("dog", user, storage.Like))
		return err
	}
	var wg sync.WaitGroup
	for _, slot := range []storage.Slot{200, 201} {
		wg.Go(func() { assert.Error(t, within(2*time.Second, usersOf("dog", slot, 1)[0])) })
	}
	<-lost.Struck()
	for slot := range storage.Slot(20) { // either of the two may hold the worker once
		require.NoError(t, within(5*time.Second, usersOf("dog", slot, 2)[1]))
	}
	wg.Wait()
	lost.Heal()
	for _, slot := range []storage.Slot{200, 201} {
		likes(t, s, "dog", usersOf("dog", slot, 2)[1])
	}
	require.Empty(t, anomalies(t, e.direct))
}

// A database that refuses transactions is not sent log-ins on top.
func TestARefusalCostsNoSession(t *testing.T) { // R43
	t.Parallel()
	for _, state := range []string{"XXC02", "55P03", "57014", "XXUUU"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			e := onCockroach(t)
			s := e.open(t)
			users := func(from, to int) (users []storage.UserID) {
				for i := from; i < to; i++ {
					users = append(users, storage.UserID(fmt.Sprintf("user-%d", i)))
				}
				return users
			}
			opened := func(do func()) int {
				before := len(e.Sent())
				do()
				return len(e.sentSince(before, "CONNECT"))
			}
			refusing := e.Script(cockroach.Rule{On: "FROM public.slots", Do: cockroach.Fail(state), Times: 24})
			require.LessOrEqual(t, opened(func() { likes(t, s, "dog", users(0, 12)...) }), 12, "as many as are in use at once")
			require.Equal(t, 24, refusing.Hits())
			require.Empty(t, anomalies(t, e.direct))
		})
	}
}

// R8: a barrier passes each head once, and many of them beside each other; what
// has to be repeated for one is not repeated for the others.
func TestABarrierRepeatsNoHeadThatItHasPassed(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	_, err := s.Topology(t.Context())
	require.NoError(t, err)
	e.Script(cockroach.Rule{On: "^" + touchHead, Do: cockroach.Fail("40001"), Skip: 100, Times: 5})
	before := len(e.Sent())
	_, err = s.SetVideoState(t.Context(), "cat", storage.VideoDisabled)
	require.NoError(t, err)
	require.Len(t, e.sentSince(before, touchHead), storage.Slots+5)
}

// A cold video's reactions are counted where their rows lie, whoever serves them.
func TestAColdVideoIsCountedWhereItsRowsLie(t *testing.T) { // R42
	t.Parallel()
	e := onCockroach(t)
	elsewhere := func(c *storage.Config) {
		c.Committer.ColdSlot = func(storage.Slot) storage.Slot { return 255 } // as a topology may say, of who serves
	}
	s := e.open(t, elsewhere)
	storage.KeepCold(s)
	likes(t, s, "cat", usersOf("cat", 3, 1)...)
	require.EqualValues(t, 255, count(t, e.direct, "SELECT counter_slot FROM reactions"), "nobody has said yet where rows lie")
	_, err := s.Topology(t.Context())
	require.NoError(t, err)
	for slot := storage.Slot(0); slot < storage.Slots; slot += 51 {
		likes(t, s, "dog", usersOf("dog", slot, 1)...)
	}
	const (
		apart  = "SELECT count(*) FROM reactions r JOIN counter_shards c USING (video_id, counter_slot) WHERE video_id = 'dog' AND r.home_region <> c.home_region"
		shards = "SELECT count(*) FROM counter_shards WHERE video_id = 'dog'"
	)
	require.Zero(t, count(t, e.direct, apart))
	require.EqualValues(t, len(regionNames(storagetest.Regions())), count(t, e.direct, shards), "one for each region")
	require.Empty(t, anomalies(t, e.direct))
}

func regionNames(homes [storage.Slots]string) map[string]bool {
	names := map[string]bool{}
	for _, region := range homes {
		names[region] = true
	}
	return names
}
