package sqlstore_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// R43: when a region is unavailable, only writes to the slots of that region fail.
func TestUnavailableRegionDoesNotFailOtherRegions(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t, oneWorker)
	_, err := s.Topology(t.Context())
	require.NoError(t, err)
	likeConcurrently(t, s, "dog", usersOf("dog", 0, 1)...)
	lost := e.Inject(fakecockroach.Rule{On: "FROM public.slots WHERE home_region = 'ap'", Do: fakecockroach.Stall(), Times: fakecockroach.Always})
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
	<-lost.Triggered()
	for slot := range storage.Slot(20) { // each of the two unavailable slots may delay these writes once
		require.NoError(t, within(5*time.Second, usersOf("dog", slot, 2)[1]))
	}
	wg.Wait()
	lost.Heal()
	for _, slot := range []storage.Slot{200, 201} {
		likeConcurrently(t, s, "dog", usersOf("dog", slot, 2)[1])
	}
	require.Empty(t, anomalies(t, e.direct))
}

// A failed transaction keeps its connection, so a failing database does not also receive extra logins.
func TestFailedTransactionKeepsConnection(t *testing.T) { // R43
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
				before := s.Writes.Stat().NewConnsCount()
				do()
				return int(s.Writes.Stat().NewConnsCount() - before)
			}
			refusing := e.Inject(fakecockroach.Rule{On: "FROM public.slots", Do: fakecockroach.Fail(state), Times: 24})
			require.LessOrEqual(t, opened(func() { likeConcurrently(t, s, "dog", users(0, 12)...) }), 12, "at most one connection per concurrent write")
			require.Equal(t, 24, refusing.Hits())
			require.Empty(t, anomalies(t, e.direct))
		})
	}
}

// R8: SetVideoState locks and releases each head once, many heads concurrently. A retry for
// one head does not repeat the other heads.
func TestSetVideoStateRetriesOnlyFailedHeads(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	_, err := s.Topology(t.Context())
	require.NoError(t, err)
	e.Inject(fakecockroach.Rule{On: "^" + touchHead, Do: fakecockroach.Fail("40001"), Skip: 100, Times: 5})
	before := len(e.Sent())
	_, err = s.SetVideoState(t.Context(), "cat", storage.VideoDisabled)
	require.NoError(t, err)
	require.Len(t, e.sentSince(before, touchHead), storage.Slots+5)
}

// A reaction to a cold video is counted in the region that stores its row, regardless of
// which region serves the slot.
func TestColdVideoIsCountedInRegionOfRow(t *testing.T) { // R42
	t.Parallel()
	e := onCockroach(t)
	elsewhere := func(c *sqlstore.Config) {
		c.Committer.ColdSlot = func(storage.Slot) storage.Slot { return 255 } // a slot of the serving region, as a topology may choose
	}
	s := e.open(t, elsewhere)
	sqlstore.KeepCold(s)
	likeConcurrently(t, s, "cat", usersOf("cat", 3, 1)...)
	require.EqualValues(t, 255, count(t, e.direct, "SELECT counter_slot FROM reactions"), "the store has not loaded the placement yet")
	_, err := s.Topology(t.Context())
	require.NoError(t, err)
	for slot := storage.Slot(0); slot < storage.Slots; slot += 51 {
		likeConcurrently(t, s, "dog", usersOf("dog", slot, 1)...)
	}
	const (
		crossRegion = "SELECT count(*) FROM reactions r JOIN counter_shards c USING (video_id, counter_slot) WHERE video_id = 'dog' AND r.home_region <> c.home_region"
		shards      = "SELECT count(*) FROM counter_shards WHERE video_id = 'dog'"
	)
	require.Zero(t, count(t, e.direct, crossRegion))
	require.EqualValues(t, len(regionNames(storagetest.Regions())), count(t, e.direct, shards), "one for each region")
	require.Empty(t, anomalies(t, e.direct))
}

func regionNames(homes storage.SlotRegions) map[string]bool {
	names := map[string]bool{}
	for _, region := range homes {
		names[region] = true
	}
	return names
}
