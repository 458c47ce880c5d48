package sqlstore_test

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"likewise/e2e/harness/fakecockroach"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// sentSince returns the sent statements that start with prefix, skipping the first n statements sent.
func (e *emulated) sentSince(n int, prefix string) (found []string) {
	for _, statement := range e.Sent()[n:] {
		if strings.HasPrefix(statement, prefix) {
			found = append(found, statement)
		}
	}
	return found
}

const (
	lockHead    = "SELECT slot, next_offset, counts_async FROM public.slots"
	touchHead   = "UPDATE public.slots SET next_offset = next_offset"
	advanceHead = "UPDATE public.slots SET next_offset = CASE"
)

// likeConcurrently has the users like a video concurrently. Every write must succeed and
// report a change.
func likeConcurrently(t *testing.T, s *sqlstore.Store, video storage.VideoID, users ...storage.UserID) {
	t.Helper()
	var wg sync.WaitGroup
	for _, user := range users {
		wg.Go(func() {
			got, err := s.Set(t.Context(), set(video, user, storage.Like))
			if err != nil {
				t.Error(err)
				return
			}
			assert.True(t, got.Changed)
		})
	}
	wg.Wait()
}

// usersOf returns n users whose reactions to the video belong to the slot.
func usersOf(video storage.VideoID, slot storage.Slot, n int) (users []storage.UserID) {
	for i := 0; len(users) < n; i++ {
		if user := storage.UserID(fmt.Sprintf("user-%d", i)); slotOf(video, user) == slot {
			users = append(users, user)
		}
	}
	return users
}

func TestWritesNameTheRegionOfTheirSlot(t *testing.T) { // R42
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	before := len(e.Sent())
	likeConcurrently(t, s, "cat", "ann")
	require.NotContains(t, strings.Join(e.sentSince(before, ""), "\n"), "home_region", "the store has not loaded the placement yet")

	_, err := s.Topology(t.Context())
	require.NoError(t, err)
	regions := storagetest.Regions()
	for slot := storage.Slot(5); slot < storage.Slots; slot += 50 {
		before := len(e.Sent())
		likeConcurrently(t, s, "dog", usersOf("dog", slot, 1)...)
		named := "home_region = '" + regions[slot] + "'"
		for _, prefix := range []string{lockHead, advanceHead} {
			found := e.sentSince(before, prefix)
			require.NotEmpty(t, found)
			for _, statement := range found {
				require.Contains(t, statement, named)
			}
		}
	}
	require.Empty(t, anomalies(t, e.direct))
}

// The placement changes without the node's knowledge. First the region column in the node's
// statements disappears. Later a new placement becomes current.
func TestWriteRetriesAfterRegionColumnIsDropped(t *testing.T) { // R42
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	_, err := s.Topology(t.Context())
	require.NoError(t, err)
	likeConcurrently(t, s, "cat", "ann")

	conn := storagetest.Conn(t, e.direct)
	tables := []string{"slots", "reactions", "counter_shards", "changes", "idempotency"}
	for _, table := range tables {
		_, err := conn.Exec(t.Context(), "ALTER TABLE "+table+" RENAME COLUMN home_region TO home_region_2")
		require.NoError(t, err)
	}
	before := len(e.Sent())
	likeConcurrently(t, s, "cat", "bob", "cid", "dan")
	require.NotEmpty(t, e.sentSince(before, lockHead))
	state, err := s.SetVideoState(t.Context(), "dog", storage.VideoDisabled)
	require.NoError(t, err)
	require.True(t, state.Changed)

	_, err = conn.Exec(t.Context(), "INSERT INTO placements (placement, slot, region) SELECT 2, slot, region FROM placements WHERE placement = 1")
	require.NoError(t, err)
	for i := 0; ; i++ { // the node reloads the placement in the background
		before := len(e.Sent())
		likeConcurrently(t, s, "cat", storage.UserID(fmt.Sprintf("user-%d", i)))
		if strings.Contains(e.sentSince(before, lockHead)[0], "home_region_2 = ") {
			break
		}
		require.Less(t, i, 10000)
	}
	require.Empty(t, anomalies(t, e.direct))
}

// The region column disagrees with the placement. A query by region and slot misses the
// head, and the retry by slot alone finds it.
func TestWriteRetriesWithoutRegionWhenHeadIsNotFound(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	conn := storagetest.Conn(t, e.direct)
	_, err := conn.Exec(t.Context(), "UPDATE placements SET region = CASE region WHEN 'eu' THEN 'us' WHEN 'us' THEN 'ap' ELSE 'eu' END")
	require.NoError(t, err)
	s := e.open(t)
	_, err = s.Topology(t.Context())
	require.NoError(t, err)
	before := len(e.Sent())
	likeConcurrently(t, s, "cat", "ann")
	heads := e.sentSince(before, lockHead)
	require.Len(t, heads, 2)
	require.Contains(t, heads[0], "home_region")
	require.NotContains(t, heads[1], "home_region")
	require.Empty(t, anomalies(t, e.direct))

	// A head that exists in no region still causes ErrStaleMap.
	_, err = conn.Exec(t.Context(), "DELETE FROM slots WHERE slot = $1", int64(slotOf("cat", "bob")))
	require.NoError(t, err)
	_, err = s.Set(t.Context(), set("cat", "bob", storage.Like))
	require.ErrorIs(t, err, storage.ErrStaleMap)
}

// The region column disappears between a COMMIT with an unknown outcome and the lookup of
// that outcome.
func TestOutcomeLookupSurvivesPlacementChange(t *testing.T) { // R21
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	_, err := s.Topology(t.Context())
	require.NoError(t, err)
	lost := e.Inject(fakecockroach.Rule{On: "^COMMIT$", Do: fakecockroach.Stall(), Applied: true})
	done := make(chan storage.Result, 1)
	go func() {
		got, err := s.Set(t.Context(), set("cat", "ann", storage.Like))
		if err == nil {
			done <- got
		}
		close(done)
	}()
	<-lost.Triggered()
	_, err = storagetest.Conn(t, e.direct).Exec(t.Context(), "ALTER TABLE slots RENAME COLUMN home_region TO home_region_2")
	require.NoError(t, err)
	before := len(e.Sent())
	e.ResetAll()
	got, ok := <-done
	require.True(t, ok, "the write was applied, so Set must succeed")
	require.True(t, got.Changed)
	require.Len(t, e.sentSince(before, touchHead), 1, "only the lookup without a region updates the head")
	require.Empty(t, anomalies(t, e.direct))
}

func TestSetVideoStateLocksHeadsOneByOne(t *testing.T) { // R8
	t.Parallel()
	e := onCockroach(t)
	s := e.open(t)
	_, err := s.Topology(t.Context())
	require.NoError(t, err)
	before := len(e.Sent())
	_, err = s.SetVideoState(t.Context(), "cat", storage.VideoDisabled)
	require.NoError(t, err)
	require.Len(t, e.sentSince(before, lockHead), storage.Slots)
	require.Len(t, e.sentSince(before, touchHead), storage.Slots, "each head is updated, because an unreplicated lock can be lost")
	regions := regexp.MustCompile(`home_region = '(\w+)'`)
	seen := map[string]int{}
	for _, statement := range e.sentSince(before, touchHead) {
		seen[regions.FindStringSubmatch(statement)[1]]++
	}
	require.Equal(t, map[string]int{"eu": 86, "us": 85, "ap": 85}, seen)
	_, err = s.Set(t.Context(), set("cat", "ann", storage.Like))
	var state *storage.VideoStateError
	require.ErrorAs(t, err, &state)
}

// largestBatch is the upper bound of the highest bucket that a batch fell into.
func largestBatch(t *testing.T, registry *prometheus.Registry) (bound float64) {
	t.Helper()
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() != "likewise_storage_batch_writes" {
			continue
		}
		below := uint64(0)
		for _, bucket := range family.GetMetric()[0].GetHistogram().GetBucket() {
			if bucket.GetCumulativeCount() > below {
				below, bound = bucket.GetCumulativeCount(), bucket.GetUpperBound()
			}
		}
	}
	return bound
}

// queueBehindLockedHead opens a store and queues 100 likes behind the locked head of one
// slot. It returns the size of the largest batch and the number of pipelining warnings.
func queueBehindLockedHead(t *testing.T, e *emulated) (largest float64, warnings int) {
	t.Helper()
	core, logs := observer.New(zap.WarnLevel)
	registry := prometheus.NewRegistry()
	s := e.open(t, func(c *sqlstore.Config) { c.Log, c.Registerer = zap.New(core), registry })
	release := holdHead(t, e.direct, 7)
	var wg sync.WaitGroup
	wg.Go(func() { likeConcurrently(t, s, "cat", usersOf("cat", 7, 100)...) })
	until(t, func() bool { return waitsForLock(t, e.direct) }, "a transaction waits for the lock")
	release()
	wg.Wait()
	return largestBatch(t, registry), logs.FilterField(zap.String("raise_by", "SET CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size = 2048")).Len()
}

func TestBatchesStayWithinPipeliningLimit(t *testing.T) {
	t.Parallel()
	e := onCockroach(t)
	largest, warnings := queueBehindLockedHead(t, e)
	require.InDelta(t, 32, largest, 0, "128 key-value pairs, four per write")
	require.Equal(t, 1, warnings)
	require.Empty(t, anomalies(t, e.direct))

	conn := storagetest.Conn(t, e.url)
	_, err := conn.Exec(t.Context(), "SET CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size = 2048")
	require.NoError(t, err)
	_, err = storagetest.Conn(t, e.direct).Exec(t.Context(), "TRUNCATE reactions, counter_shards")
	require.NoError(t, err)
	largest, warnings = queueBehindLockedHead(t, e)
	require.Greater(t, largest, 32.0)
	require.Zero(t, warnings)
}

// When a gateway drains, the store reconnects to another gateway, and no caller gets an error.
func TestGatewayDrainCausesNoErrors(t *testing.T) { // R44
	t.Parallel()
	e := onCockroach(t)
	other, err := fakecockroach.New(t.Context(), e.direct, fakecockroach.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, other.Close()) })
	both, err := url.Parse(e.url)
	require.NoError(t, err)
	both.Host += "," + other.Addr()
	s := storagetest.Open(t, both.String(), func(c *sqlstore.Config) {
		c.Committer.Workers, c.Committer.RequestTimeout = 8, time.Minute
	})

	var stopped atomic.Bool
	var wg sync.WaitGroup
	for writer := range 8 {
		wg.Go(func() {
			for i := 0; !stopped.Load(); i++ {
				_, err := s.Set(t.Context(), set("cat", storage.UserID(fmt.Sprintf("%d-%d", writer, i%50)), storage.Reaction(1+i%2)))
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 4 {
		wg.Go(func() {
			for !stopped.Load() {
				_, err := s.Get(t.Context(), slotOf("cat", "0-0"), "cat", "0-0")
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	busy := func(on *fakecockroach.Server, more int) {
		before := len(on.Sent())
		require.Eventually(t, func() bool { return len(on.Sent()) > before+more }, time.Minute, 5*time.Millisecond)
	}
	defer stopped.Store(true)
	busy(e.Server, 1000)
	e.Drain()
	busy(other, 1000)
	stopped.Store(true)
	wg.Wait()
	require.Empty(t, anomalies(t, e.direct))
}
