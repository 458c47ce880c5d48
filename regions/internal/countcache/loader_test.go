package countcache

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/storage"
)

func TestLoadIsSharedAndOutlivesFirstCaller(t *testing.T) {
	inFakeTime(t, 0, func(t *testing.T, f fixture) {
		type traceKey struct{}
		f.db.like("v")
		f.db.setFault(storage.Follower, func(ctx context.Context) error {
			assert.Nil(t, ctx.Value(traceKey{}), "the query has a value of the first caller's context")
			time.Sleep(100 * ms)
			return ctx.Err()
		})
		first, cancel := context.WithCancel(context.WithValue(t.Context(), traceKey{}, "first"))
		var calls sync.WaitGroup
		calls.Go(func() {
			for _, result := range f.GetMany(first, []storage.VideoID{"v", "w"}, Freshness{}) {
				assert.ErrorIs(t, result.Err, context.Canceled)
			}
		})
		synctest.Wait()
		for range 100 {
			calls.Go(func() {
				counts, err := f.Get(t.Context(), "v", Freshness{})
				assert.NoError(t, err) //nolint:testifylint // require must not run in this goroutine
				assert.EqualValues(t, 1, counts.Likes)
			})
		}
		synctest.Wait()
		cancel()
		f.getMany([]storage.VideoID{"w", "x", "y", "z"}, Freshness{})
		calls.Wait()
		require.Equal(t, []int{2, 3}, f.db.queriesOn(storage.Follower))
		require.Empty(t, f.db.queriesOn(storage.Primary))
	})
}

func TestConcurrentReadsWithZeroStalenessSharePrimaryQueries(t *testing.T) {
	inFakeTime(t, 5*time.Second, func(t *testing.T, f fixture) {
		f.learnHealth()
		f.db.setLatency(storage.Primary, 100*ms)
		var calls sync.WaitGroup
		for range 1000 {
			calls.Go(func() {
				arrived := f.db.now()
				counts, err := f.Get(t.Context(), "v", strict(0))
				assert.NoError(t, err) //nolint:testifylint // require must not run in this goroutine
				assert.GreaterOrEqual(t, counts.AsOf, arrived)
				assert.LessOrEqual(t, f.db.now().Sub(arrived), 200*ms)
			})
			time.Sleep(200 * time.Microsecond)
		}
		calls.Wait()
		require.Len(t, f.db.queriesOn(storage.Primary), 3, "calls arrive for 200 ms, and a query takes 100 ms")
	})
}

func TestFollowerLoadAndPrimaryLoadAreIndependent(t *testing.T) {
	startSlowFollowerLoad := func(f fixture) {
		f.learnHealth()
		f.db.like("v")
		f.db.setLatency(storage.Follower, 100*ms)
		f.Prefetch("v")
	}
	runInFakeTime(t, "a strict call does not wait for the follower", time.Second, func(t *testing.T, f fixture) {
		startSlowFollowerLoad(f)
		var fresh Counts
		requireDuration(t, 0, func() { fresh = f.get(strict(0)) })
		advance(100 * ms)
		require.Equal(t, fresh, f.get(Freshness{}), "the follower's older result changes nothing")
	})
	runInFakeTime(t, "a failed primary load does not fail the follower's load", time.Second, func(t *testing.T, f fixture) {
		startSlowFollowerLoad(f)
		f.db.setFault(storage.Primary, refuse)
		requireErrorType[*StaleError](t, f.getErr(strict(0)))
		require.Equal(t, storage.Follower, f.get(Freshness{}).Source)
		require.Len(t, f.db.queriesOn(storage.Follower), 1)
	})
	runInFakeTime(t, "an evicted entry is kept until its last load ends", time.Second, func(t *testing.T, f fixture) {
		startSlowFollowerLoad(f)
		f.get(strict(0))
		f.entries.Invalidate("v")
		f.ApplyWrite("v", f.db.like("v"))
		advance(100 * ms)
		require.Empty(t, f.pinned)
		require.EqualValues(t, 2, f.get(Freshness{}).Likes)
		require.Len(t, f.db.queriesOn(storage.Follower), 1)
	})
}

// getConcurrently reads uncached videos in calls of ten videos each, with a pause between the starts of the calls.
func (f fixture) getConcurrently(videos int, pause time.Duration) (wait func()) {
	var calls sync.WaitGroup
	for chunk := range slices.Chunk(videoIDs(videos), 10) {
		calls.Go(func() {
			for _, result := range f.GetMany(f.t.Context(), chunk, Freshness{}) {
				assert.NoError(f.t, result.Err)
			}
		})
		advance(pause)
	}
	return calls.Wait
}

func TestQueuedLoadsAreCombinedIntoBatchQueries(t *testing.T) {
	inFakeTime(t, 0, func(t *testing.T, f fixture) {
		f.db.setLatency(storage.Follower, ms)
		f.getConcurrently(maxBatch+100, 0)()
		require.Equal(t, []int{10, maxBatch, 90}, f.db.queriesOn(storage.Follower))
	})
}

// Queries to one database server must run concurrently, up to maxQueries. With only one query at a time, a
// read would wait for two round trips: the running query's and then its own.
func TestQueriesOverlapUpToLimit(t *testing.T) {
	inFakeTime(t, 0, func(t *testing.T, f fixture) {
		f.db.setLatency(storage.Follower, 150*ms)
		wait := f.getConcurrently(200, minBatchDelay+ms)
		require.Len(t, f.db.queriesOn(storage.Follower), maxQueries, "no query has ended yet")
		wait()
	})
}

func TestBatchDelayEqualsLastQueryDurationWithinLimits(t *testing.T) {
	const slow = 150 * ms
	for name, tc := range map[string]struct {
		lastQuery, delay time.Duration
		videos           int
	}{
		"fast query":             {ms, 5 * ms, 1},
		"medium query":           {12 * ms, 12 * ms, 1},
		"slow query":             {slow, 20 * ms, 1},
		"slow query, full batch": {slow, 5 * ms, maxBatch - 1},
	} {
		runInFakeTime(t, name, 0, func(t *testing.T, f fixture) {
			f.db.setLatency(storage.Follower, tc.lastQuery)
			for _, video := range []storage.VideoID{"first", "second"} { // an idle source is queried at once
				requireDuration(t, tc.lastQuery, func() { f.getMany([]storage.VideoID{video}, Freshness{}) })
			}
			f.db.setLatency(storage.Follower, slow)
			f.Prefetch("in-flight")
			f.Prefetch("starts-the-timer")
			requireDuration(t, tc.delay+slow, func() { f.getMany(videoIDs(tc.videos), Freshness{}) })
		})
	}
}

func TestLoadsThatTimeOutInQueueAreNotSentToDatabase(t *testing.T) {
	inFakeTime(t, 0, func(t *testing.T, f fixture) {
		f.db.setFault(storage.Follower, hang)
		for _, video := range videoIDs(3 * maxQueries * maxBatch) {
			f.Prefetch(video)
		}
		advance(4 * f.cfg.LoadTimeout)
		require.Len(t, f.db.queriesOn(storage.Follower), maxQueries+1, "one more query starts when the first query times out")
		require.Empty(t, f.pinned)
	})
}
