//go:build faults

package retention

import (
	"context"
	"crypto/rand"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/storage"
	"likewise/storage/storagetest"
)

func (db database) megabytes(table string) float64 {
	db.Helper()
	return float64(db.Number("SELECT pg_total_relation_size($1)", table)) / 1e6
}

// writePairs writes a like and its undo for each of n new users, as fast as it can.
func (db database) writePairs(n int64) {
	db.Helper()
	var writers errgroup.Group
	var begun atomic.Int64
	for range 512 {
		writers.Go(func() (err error) {
			for err == nil && begun.Add(1) <= n {
				err = db.likeAndUndo(db.Context(), rand.Text())
			}
			return err
		})
	}
	require.NoError(db, writers.Wait())
}

// R23, R28
func TestSecondRoundOfLikesAndUndosReusesTheSpace(t *testing.T) {
	db := newDatabase(t, atOnce)
	var peaks [2]float64
	for round := range peaks {
		db.writePairs(storagetest.Size[int64](20, 1_000_000))
		peaks[round] = db.megabytes("changes") + db.megabytes("reactions") + db.megabytes("idempotency")
		db.sweep()
		require.Zero(t, db.count())
		db.Exec("VACUUM") // in place of autovacuum
		db.Exec("SELECT txid_current()")
		db.Exec("VACUUM") // frees the index pages that the first VACUUM emptied
	}
	t.Logf("MB before each sweep: %.1f", peaks)
	// Allow the tables to grow by 5% plus 1 MB. Only the run with a million users writes enough to exceed that
	// limit.
	require.Less(t, peaks[1], 1.05*peaks[0]+1)
}

func BenchmarkWritesWithStoppedOrKilledSweeper(b *testing.B) {
	for name, interrupt := range interruptions() {
		b.Run(name, func(b *testing.B) {
			db := newDatabase(b, atOnce)
			storagetest.Disturbance(b, db.Store, storagetest.RandomSets(20, 100_000), func() func() {
				// The sweeper deletes old changes before tombstones. With no changes to delete, it reaches the
				// tombstones at once.
				db.Exec("TRUNCATE changes")
				require.NoError(b, db.likeAndUndo(b.Context(), "ann"))
				return interrupt(b, db.URL, blockSweep).Kill
			})
		})
	}
}

// BenchmarkDeleteCost reports, for each table, the time to delete expired rows as a percentage of the time that the
// writes took to create them.
func BenchmarkDeleteCost(b *testing.B) {
	db, shares := newDatabase(b, atOnce), map[string][]float64{}
	for range 7 {
		began := time.Now()
		db.writePairs(50_000)
		writing := time.Since(began)
		for _, t := range db.tables {
			began = time.Now()
			for _, slot := range storage.AllSlots() {
				for full := true; full; {
					n, err := db.deleteBatch(b.Context(), t, slot, math.MaxInt64)
					require.NoError(b, err)
					full = n == t.batch
				}
			}
			shares[t.name] = append(shares[t.name], 100*float64(time.Since(began))/float64(writing))
		}
	}
	for name, all := range shares {
		b.ReportMetric(slices.Sorted(slices.Values(all))[3], "%-"+name)
	}
}

// latencies collects durations in seconds. It is a prometheus.Observer.
type latencies struct {
	mu  sync.Mutex
	all []float64
}

func (l *latencies) Observe(seconds float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, seconds)
}

// take returns the p50 and p99 of the collected durations in milliseconds, and their number. It then discards them.
func (l *latencies) take() (p50, p99 float64, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sorted := slices.Sorted(slices.Values(append(l.all, 0)))
	l.all = nil
	return 1000 * sorted[len(sorted)/2], 1000 * sorted[len(sorted)*99/100], len(sorted) - 1
}

// writeSteadily makes 2,000 changes a second: every 10 ms, ten new users like a video and undo it.
func (db database) writeSteadily(ctx context.Context, writes *latencies) error {
	var users errgroup.Group
	for i, began := 0, time.Now(); storage.Sleep(ctx, time.Until(began.Add(time.Duration(i)*10*time.Millisecond))); i++ {
		for range 10 {
			users.Go(func() error {
				user := rand.Text()
				for _, desired := range []storage.Reaction{storage.Like, storage.None} {
					sent := time.Now()
					if _, err := db.Store.Set(context.WithoutCancel(ctx), keyed("video-"+user[:1], user, desired)); err != nil {
						return err
					}
					writes.Observe(time.Since(sent).Seconds())
				}
				return nil
			})
		}
	}
	return users.Wait()
}

// BenchmarkHalfAnHour prints sizes and latencies for each minute.
func BenchmarkHalfAnHour(b *testing.B) {
	db := newDatabase(b, 5*time.Minute)
	var writes, sweeps latencies
	var err error
	db.batchSeconds = &sweeps
	storagetest.RunJob(b, db.Run)
	stop := storagetest.RunJob(b, func(ctx context.Context) { err = db.writeSteadily(ctx, &writes) })
	var megabytes [][]float64 // the sizes of three tables, for each minute
	tick := time.Tick(time.Minute)
	for minute := 1; minute <= 30; minute++ {
		<-tick
		writeP50, writeP99, n := writes.take()
		sweepP50, sweepP99, _ := sweeps.take()
		sizes := []float64{db.megabytes("changes"), db.megabytes("reactions"), db.megabytes("idempotency")}
		megabytes = append(megabytes, sizes)
		b.Logf("minute %d: %d changes; MB %.0f; write ms %.1f, %.1f; sweep ms %.1f, %.1f", minute, n, sizes, writeP50, writeP99, sweepP50, sweepP99)
	}
	stop()
	require.NoError(b, err)
	for table, size := range megabytes[29] {
		require.Less(b, size, 1.2*megabytes[19][table], "without sweeping, the factor would be 1.5")
	}
	require.Zero(b, db.Drift())
}
