package regions

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/regions/internal/testkit"
	"likewise/storage"
)

func videoIDs(n int) []storage.VideoID {
	videos := make([]storage.VideoID, n)
	for i := range videos {
		videos[i] = storage.VideoID(fmt.Sprint("v", i))
	}
	return videos
}

// likeAll gives video i as many likes as i.
func (c cacheBundle) likeAll(videos []storage.VideoID) {
	for i, video := range videos {
		c.store.DB.PutShards(video, storage.CounterShard{Likes: int64(i), Rev: 1})
	}
}

func (c cacheBundle) countBatches() []int { return c.store.CountBatches() }

// slowly makes each load take 100 ms after its snapshot.
func (c cacheBundle) slowly() {
	c.rest()
	c.store.AfterCount = func(context.Context) error { time.Sleep(100 * time.Millisecond); return nil } //nolint:forbidigo // in a bubble
}

func requireLikes(t *testing.T, want int64, o outcome[snapshot]) {
	t.Helper()
	if !assertLikes(t, want, o) {
		t.FailNow()
	}
}

// assertLikes is for goroutines that are not the test's.
func assertLikes(t *testing.T, want int64, o outcome[snapshot]) bool {
	t.Helper()
	return assert.NoError(t, o.err) && assert.Equal(t, want, o.got.likes)
}

// R11
func TestABatchReadsTheDatabaseOnceForAllThatIsMissing(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		videos := videoIDs(100)
		c.likeAll(videos)
		_, err := c.get(t.Context(), "v7", c.defaultBound())
		require.NoError(t, err)
		for range 2 {
			for i, got := range c.getMany(t.Context(), videos, c.defaultBound()) {
				requireLikes(t, int64(i), got)
			}
		}
		require.EqualValues(t, 2, c.store.Counts.Load())
		require.Equal(t, []int{99}, c.countBatches())

		after(331 * time.Millisecond)
		c.getMany(t.Context(), videos, c.defaultBound())
		synctest.Wait()
		require.Equal(t, []int{99, 100}, c.countBatches(), "what is due is loaded anew in one read too")
	})
}

func TestABatchAndASingleCallShareLoads(t *testing.T) {
	t.Parallel()

	t.Run("a batch joins a load of one", func(t *testing.T) {
		t.Parallel()
		inCache(t, func(t *testing.T, c cacheBundle) {
			videos := videoIDs(3)
			c.likeAll(videos)
			c.slowly()
			c.warm(t.Context(), "v1")
			synctest.Wait()
			for i, got := range c.getMany(t.Context(), videos, c.defaultBound()) {
				requireLikes(t, int64(i), got)
			}
			require.Equal(t, []int{2}, c.countBatches())
			require.EqualValues(t, 2, c.store.Counts.Load())
		})
	})

	t.Run("others join the load of a batch, which is not its caller's", func(t *testing.T) {
		t.Parallel()
		inCache(t, func(t *testing.T, c cacheBundle) {
			videos := videoIDs(3)
			c.likeAll(videos)
			c.slowly()
			first, leave := context.WithCancel(t.Context())
			var calls sync.WaitGroup
			calls.Go(func() {
				for _, got := range c.getMany(first, videos, c.defaultBound()) {
					assert.ErrorIs(t, got.err, context.Canceled)
				}
			})
			synctest.Wait()
			calls.Go(func() {
				got, err := c.get(t.Context(), "v2", c.defaultBound())
				assertLikes(t, 2, outcome[snapshot]{got, err})
			})
			calls.Go(func() { assertLikes(t, 1, c.getMany(t.Context(), videos[1:], c.defaultBound())[0]) })
			synctest.Wait()
			leave()
			calls.Wait()
			require.EqualValues(t, 1, c.store.Counts.Load())
		})
	})
}

func TestABatchThatJoinedTooOldLoadsLoadsOnceMore(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		videos := videoIDs(10)
		c.likeAll(videos)
		c.slowly()
		go c.getMany(t.Context(), videos, c.defaultBound())
		after(50 * time.Millisecond) // its snapshot is taken
		for i, got := range c.getMany(t.Context(), videos, bound{demanded: true}) {
			require.NoError(t, got.err)
			require.LessOrEqual(t, time.Since(got.got.begun), 100*time.Millisecond, "load %d began after the call", i)
		}
		require.Equal(t, []int{10, 10}, c.countBatches())
	})
}

func TestBatchWithFutureTokenReadsOnce(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		for _, got := range c.getMany(t.Context(), videoIDs(5), bound{maxAge: time.Hour, after: testkit.DatabaseTime().Add(time.Hour)}) {
			require.NoError(t, got.err)
		}
		require.Equal(t, []int{5}, c.countBatches())
	})
}

func TestALoadThatFailsFailsItsOwnIDs(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		videos := videoIDs(4)
		c.likeAll(videos)
		c.getMany(t.Context(), videos[:2], c.defaultBound())
		c.rest()
		c.store.BeforeCount = func(context.Context) error { return testkit.ErrDatabaseDown }
		after(3 * time.Second) // the first two are older than the default, and better than nothing
		got := c.getMany(t.Context(), videos, c.defaultBound())
		requireLikes(t, 0, got[0])
		requireLikes(t, 1, got[1])
		for _, failed := range got[2:] {
			var stale *staleCountsError
			require.ErrorAs(t, failed.err, &stale)
			require.ErrorIs(t, failed.err, testkit.ErrDatabaseDown)
		}

		c.rest()
		c.store.BeforeCount = nil
		requireLikes(t, 3, c.getMany(t.Context(), videos, c.defaultBound())[3])
	})
}

func TestALoadThatPanicsFailsItsCallersAlone(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		c.rest()
		c.store.BeforeCount = func(context.Context) error { panic("a row that cannot be") }
		_, err := c.get(t.Context(), "v", c.defaultBound())
		require.ErrorIs(t, err, errPanicked)
		c.rest()
		c.store.BeforeCount = nil
		c.mustGet(t, c.defaultBound())
	})
}

func TestABatchEndsInTimeWithWhatIsThere(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		videos := videoIDs(3)
		c.likeAll(videos)
		c.getMany(t.Context(), videos[:1], c.defaultBound()) // known
		c.rest()
		c.store.BeforeCount = func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }
		after(3 * time.Second)
		began := time.Now()
		ctx, cancel := context.WithTimeoutCause(t.Context(), 200*time.Millisecond, errBatchTimeout)
		defer cancel()
		got := c.getMany(ctx, videos, c.defaultBound())
		require.Equal(t, 200*time.Millisecond, time.Since(began))
		requireLikes(t, 0, got[0])
		for _, late := range got[1:] {
			require.ErrorIs(t, late.err, errBatchTimeout)
			require.ErrorContains(t, late.err, "wait for counts")
		}
	})
}

func TestABatchThatHasAnOlderAnswerWaitsBriefly(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		videos := videoIDs(3)
		c.likeAll(videos)
		c.getMany(t.Context(), videos, c.defaultBound())
		c.rest()
		c.store.BeforeCount = func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }
		after(3 * time.Second)
		began := time.Now()
		for i, got := range c.getMany(t.Context(), videos, c.defaultBound()) {
			requireLikes(t, int64(i), got)
		}
		require.Equal(t, patience, time.Since(began))
	})
}

// reading has the calls of many, each of ten videos and a moment after the one before,
// read a database that takes its time. It returns how many reads there were, and how many
// of them at once.
func (c cacheBundle) reading(t *testing.T, moment, takes time.Duration) (reads, most int64) {
	t.Helper()
	var running, peak atomic.Int64
	c.store.BeforeCount = func(context.Context) error {
		peak.Store(max(peak.Load(), running.Add(1)))
		after(takes)
		running.Add(-1)
		return nil
	}
	var calls sync.WaitGroup
	videos := videoIDs(200)
	for i := range 20 {
		calls.Go(func() {
			for _, got := range c.getMany(t.Context(), videos[10*i:10*i+10], c.defaultBound()) {
				assert.NoError(t, got.err)
			}
		})
		after(moment)
	}
	calls.Wait()
	return c.store.Counts.Load(), peak.Load()
}

// Loads that come while the database is read share the next read of it.
func TestLoadsShareReads(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		reads, most := c.reading(t, 0, time.Millisecond)
		require.EqualValues(t, 1, most)
		require.EqualValues(t, 3, reads, "what the first brings, as many as fit, and the rest")
	})
}

// A side that is far is read by several at once, or counts would wait for the way there
// and back twice.
func TestAFarSideIsReadByManyAtOnce(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		_, most := c.reading(t, minBatchDelay+time.Millisecond, 150*time.Millisecond)
		require.EqualValues(t, c.cfg.Loads, most)
	})
}

// A load waits at most the batch delay, even while a slow query is in flight.
func TestALoadLeavesSoon(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		const far = 150 * time.Millisecond
		c.mustGet(t, c.defaultBound())
		began := time.Now()
		_, err := c.get(t.Context(), "next", c.defaultBound())
		require.NoError(t, err)
		require.Zero(t, time.Since(began), "nothing is read: it leaves at once")

		c.rest()
		c.store.BeforeCount = func(context.Context) error { time.Sleep(far); return nil } //nolint:forbidigo // in a bubble
		after(minBatchDelay)
		c.warm(t.Context(), "first")
		began = time.Now()
		_, err = c.get(t.Context(), "second", c.defaultBound())
		require.NoError(t, err)
		require.Equal(t, minBatchDelay+far, time.Since(began), "it does not wait for the answer to the first")
	})
}

// latencyOf returns how long a read of uncached videos takes if its query takes the given time.
func (c cacheBundle) latencyOf(t *testing.T, query time.Duration, videos ...storage.VideoID) time.Duration {
	t.Helper()
	c.store.BeforeCount = func(context.Context) error { time.Sleep(query); return nil } //nolint:forbidigo // in a bubble
	began := time.Now()
	for _, got := range c.getMany(t.Context(), videos, c.defaultBound()) {
		require.NoError(t, got.err)
	}
	return time.Since(began)
}

func TestBatchDelayFollowsTheLastQueryDuration(t *testing.T) {
	t.Parallel()
	const ms, slow = time.Millisecond, 150 * time.Millisecond
	for name, tc := range map[string]struct {
		lastQuery, delay time.Duration
		videos           int
	}{
		"fast query":             {ms, 5 * ms, 1},
		"medium query":           {12 * ms, 12 * ms, 1},
		"slow query":             {slow, 20 * ms, 1},
		"slow query, full batch": {slow, 5 * ms, maxBatch - 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inCache(t, func(t *testing.T, c cacheBundle) {
				c.latencyOf(t, tc.lastQuery, "first")
				require.Equal(t, tc.lastQuery, c.latencyOf(t, tc.lastQuery, "lone"), "a lone load does not wait")
				c.store.BeforeCount = func(context.Context) error { time.Sleep(slow); return nil } //nolint:forbidigo // in a bubble
				c.warm(t.Context(), "in-flight")
				c.warm(t.Context(), "starts-the-timer")
				synctest.Wait()
				require.Equal(t, tc.delay+slow, c.latencyOf(t, slow, videoIDs(tc.videos)...))
			})
		})
	}
}

// Loads that wait behind a database that hangs are refused in their turn, unread.
func TestLoadsThatWaitedTooLongAreNotRead(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		c.rest()
		c.store.BeforeCount = hanging
		for _, video := range videoIDs(3 * c.cfg.Loads * maxBatch) {
			c.warm(t.Context(), video)
		}
		after(4 * c.cfg.LoadTimeout)
		require.EqualValues(t, c.cfg.Loads+1, c.store.Counts.Load(), "as many as run at once, and one that left as its time ended")
		require.Empty(t, c.loading)
	})
}

// R33
func TestAPushIsKeptByTheLoadOfABatch(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		c.like("a")
		c.slowly()
		var calls sync.WaitGroup
		calls.Go(func() {
			got := c.getMany(t.Context(), []storage.VideoID{"other", "v"}, c.defaultBound())
			assertLikes(t, 2, got[1])
		})
		after(50 * time.Millisecond) // its snapshot is taken
		c.learn("v", c.like("b"))
		calls.Wait()
	})
}

// R8
func TestAVideoThatIsDeletedWhileItIsCached(t *testing.T) {
	t.Parallel()

	requireDeleted := func(t *testing.T, err error) {
		t.Helper()
		var deleted *storage.VideoDeletedError
		require.ErrorAs(t, err, &deleted)
	}

	t.Run("by another node is seen with the next load", func(t *testing.T) {
		t.Parallel()
		inCache(t, func(t *testing.T, c cacheBundle) {
			c.warmUp(t)
			c.store.DB.SetVideoState("v", storage.VideoDeleted)
			c.mustGet(t, c.defaultBound())
			after(3 * time.Second)
			_, err := c.get(t.Context(), "v", c.defaultBound())
			requireDeleted(t, err)
			_, err = c.get(t.Context(), "v", c.defaultBound())
			requireDeleted(t, err)
			got := c.getMany(t.Context(), []storage.VideoID{"other", "v"}, c.defaultBound())
			require.NoError(t, got[0].err)
			requireDeleted(t, got[1].err)
		})
	})

	t.Run("by this node is seen at once, and so is its return", func(t *testing.T) {
		t.Parallel()
		inCache(t, func(t *testing.T, c cacheBundle) {
			c.warmUp(t)
			after(time.Millisecond)
			change := c.store.DB.SetVideoState("v", storage.VideoDeleted)
			c.renew(t.Context(), "v", change.CommittedAt, time.Now())
			_, err := c.get(t.Context(), "v", c.defaultBound())
			requireDeleted(t, err)

			after(time.Millisecond)
			change = c.store.DB.SetVideoState("v", storage.VideoActive)
			c.renew(t.Context(), "v", change.CommittedAt, time.Now())
			require.EqualValues(t, 2, c.mustGet(t, c.defaultBound()).likes)
		})
	})

	t.Run("by this node while an older load runs is seen at once", func(t *testing.T) {
		t.Parallel()
		inCache(t, func(t *testing.T, c cacheBundle) {
			c.slowly()
			c.warm(t.Context(), "v")
			after(50 * time.Millisecond) // its snapshot is taken
			change := c.store.DB.SetVideoState("v", storage.VideoDeleted)
			c.renew(t.Context(), "v", change.CommittedAt, time.Now())
			_, err := c.get(t.Context(), "v", c.defaultBound())
			requireDeleted(t, err)
		})
	})

	t.Run("by this node is not shown as it was, whatever the database does", func(t *testing.T) {
		t.Parallel()
		inCache(t, func(t *testing.T, c cacheBundle) {
			c.warmUp(t)
			after(time.Millisecond)
			c.rest()
			c.store.BeforeCount = func(context.Context) error { return testkit.ErrDatabaseDown }
			c.renew(t.Context(), "v", testkit.DatabaseTime(), time.Now())
			_, err := c.get(t.Context(), "v", c.defaultBound())
			var stale *staleCountsError
			require.ErrorAs(t, err, &stale)
		})
	})

	t.Run("shows no counts beside a repeated write", func(t *testing.T) {
		t.Parallel()
		inCache(t, func(t *testing.T, c cacheBundle) {
			result := c.like("a")
			c.store.DB.SetVideoState("v", storage.VideoDeleted)
			_, ok := c.countsForReply(t.Context(), "v", result)
			require.False(t, ok)
			_, ok = c.countsForReply(t.Context(), "v", result)
			require.False(t, ok)
		})
	})
}

func TestASaturatedCountIsNoticed(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		c.store.DB.PutShards("v", storage.CounterShard{Slot: 1, Likes: 1<<63 - 1, Rev: 1}, storage.CounterShard{Slot: 2, Likes: 1, Dislikes: 1, Rev: 1})
		got := c.mustGet(t, c.defaultBound())
		require.EqualValues(t, 1<<63-1, got.likes)
		require.EqualValues(t, 1, got.dislikes)
		require.InDelta(t, 1, testutil.ToFloat64(c.metrics.saturated), 0)
	})
}
