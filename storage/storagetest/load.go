package storagetest

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// Size returns full if LIKEWISE_FULL_SIZE is set, and short otherwise.
func Size[T any](short, full T) T {
	if os.Getenv("LIKEWISE_FULL_SIZE") != "" {
		return full
	}
	return short
}

// SlotOf equals routing.SlotOf, which storage must not import.
func SlotOf(video storage.VideoID, user storage.UserID) storage.Slot {
	return storage.Slot(sha256.Sum256([]byte(string(video) + "\x00" + string(user)))[0])
}

// Set builds the request that sets a user's reaction to a video, with the slot filled in.
func Set(video, user string, desired storage.Reaction) storage.Set {
	set := storage.Set{Video: storage.VideoID(video), User: storage.UserID(user), Desired: desired}
	set.Slot = SlotOf(set.Video, set.User)
	return set
}

// Write commits one write.
func Write(tb testing.TB, store *sqlstore.Store, video, user string, desired storage.Reaction) storage.Result {
	tb.Helper()
	result, err := store.Set(tb.Context(), Set(video, user, desired))
	require.NoError(tb, err)
	return result
}

// WriteMany commits n writes concurrently.
func WriteMany(tb testing.TB, store *sqlstore.Store, n int, set func(i int) storage.Set) {
	tb.Helper()
	var writes errgroup.Group
	writes.SetLimit(500) // 500 writes fit into one batch, so the store refuses none as overload
	for i := range n {
		writes.Go(func() error {
			_, err := store.Set(tb.Context(), set(i))
			return err
		})
	}
	require.NoError(tb, writes.Wait())
}

// CountAsynchronously makes a background job, instead of each write, update the counts. It is a faster substitute
// for projection.SetMode, and is safe only on a database without writes.
func CountAsynchronously(tb testing.TB, store *sqlstore.Store) {
	tb.Helper()
	require.NoError(tb, store.DB.Transact(tb.Context(), func(_ context.Context, tx *sqldb.Tx) error {
		const firstOffset = 1
		for _, slot := range storage.AllSlots() {
			tx.Queue("projection_set_mode", slot, true, firstOffset)
		}
		return nil
	}))
}

// RandomSets returns a source of pseudo-random writes to video-0, video-1 and so on. The source has a
// fixed seed, and is safe for concurrent use.
func RandomSets(videos, users int) func() storage.Set {
	var calls atomic.Uint64
	return func() storage.Set {
		rng := rand.New(rand.NewPCG(1, calls.Add(1)))                                                                           //nolint:gosec // no secret
		return Set(fmt.Sprint("video-", rng.IntN(videos)), fmt.Sprint("user-", rng.IntN(users)), storage.Reaction(rng.IntN(3))) //nolint:gosec // below 3
	}
}

// Load starts writers, each of which pauses for a random time below pause between its
// writes. Every write must succeed. stop ends the writers and returns the sorted latencies.
func Load(tb testing.TB, store *sqlstore.Store, writers int, pause time.Duration, next func() storage.Set) (stop func() []time.Duration) {
	tb.Helper()
	running, cancel := context.WithCancel(tb.Context())
	latencies := make([][]time.Duration, writers)
	var all sync.WaitGroup
	for i := range writers {
		all.Go(func() {
			for running.Err() == nil {
				set := next()
				began := time.Now()
				if _, err := store.Set(context.WithoutCancel(running), set); !assert.NoError(tb, err) {
					return
				}
				latencies[i] = append(latencies[i], time.Since(began))
				<-time.After(rand.N(pause + 1)) //nolint:gosec // no secret
			}
		})
	}

	stop = func() []time.Duration {
		cancel()
		all.Wait()
		return slices.Sorted(slices.Values(slices.Concat(latencies...)))
	}
	tb.Cleanup(func() { stop() })
	return stop
}

// RunJob runs a job in this process until stop is called or the test ends.
func RunJob(tb testing.TB, job func(context.Context)) (stop func()) {
	tb.Helper()
	ctx, cancel := context.WithCancel(tb.Context())
	var running sync.WaitGroup
	running.Go(func() { job(ctx) })

	stop = func() {
		cancel()
		running.Wait()
	}
	tb.Cleanup(stop)
	return stop
}

// AwaitSnapshot waits until store.Snapshot sees all commits so far. On CockroachDB, that method reads at a timestamp
// several seconds in the past.
func AwaitSnapshot(tb testing.TB, store *sqldb.DB) {
	tb.Helper()
	if store.Dialect() != sqldb.CockroachDB {
		return
	}

	committed, err := store.Now(tb.Context())
	require.NoError(tb, err)

	wait.Until(tb, "snapshots include the last commit", func() (caughtUp bool) {
		require.NoError(tb, store.Snapshot(tb.Context(), func(_ context.Context, tx *sqldb.Tx) error {
			tx.Batch.Queue("SELECT now() > $1::TIMESTAMPTZ", committed).QueryRow(sqldb.ScanRow(&caughtUp))
			return nil
		}))
		return caughtUp
	})
}

// JobTimeout returns how long a test waits for a job to finish its work.
func JobTimeout() time.Duration { return Size(wait.Timeout, 5*time.Minute) }

// Disturbance reports how much background work slows down writes, as ratios of p50 and p99 latency.
func Disturbance(b *testing.B, store *sqlstore.Store, next func() storage.Set, disturb func() (end func())) {
	b.Helper()
	ComparePairs(b, func() []time.Duration {
		stop := Load(b, store, 32, 24*time.Millisecond, next) // about 2,000 writes a second
		<-time.After(2 * time.Second)
		return stop()
	}, disturb)
}

// ComparePairs reports by what factor background work raises the p50 and p99 latency. disturb starts the work, and
// measure returns sorted latencies. ComparePairs measures with and without the work seven times, alternating which
// comes first, and reports the median factors.
func ComparePairs(b *testing.B, measure func() []time.Duration, disturb func() (end func())) {
	b.Helper()
	var p50, p99 []float64
	for pair := range 7 {
		latencies := map[bool][]time.Duration{}
		for _, disturbed := range []bool{pair%2 == 0, pair%2 != 0} {
			end := func() {}
			if disturbed {
				end = disturb()
			}
			latencies[disturbed] = measure()
			end()
		}

		with := latencies[true]
		without := latencies[false]
		p50 = append(p50, float64(with[len(with)/2])/float64(without[len(without)/2]))
		p99 = append(p99, float64(with[len(with)*99/100])/float64(without[len(without)*99/100]))
	}

	b.ReportMetric(slices.Sorted(slices.Values(p50))[3], "p50-ratio")
	b.ReportMetric(slices.Sorted(slices.Values(p99))[3], "p99-ratio")
}
