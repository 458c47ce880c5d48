package countcache

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"likewise/storage"
)

func TestExpiryCausesNoStampede(t *testing.T) {
	inFakeTime(t, 0, func(t *testing.T, f fixture) {
		var ids []string
		for _, video := range videoIDs(200) {
			f.getMany([]storage.VideoID{video}, Freshness{})
			ids = append(ids, string(video))
		}

		advance((minLifetime + maxLifetime) / 2)
		require.InDelta(t, 100, f.Cost(Freshness{}, ids...), 60, "the entries expire at different times")

		f.db.setLatency(storage.Follower, 100*ms)
		go f.GetMany(t.Context(), videoIDs(200), Freshness{})
		require.Len(t, f.db.queriesOn(storage.Follower), 201, "the expired entries share a query")
		require.Zero(t, f.Cost(Freshness{}, ids...), "no other call waits for that query")
	})
}

func TestGetDoesNotCacheErrors(t *testing.T) {
	for name, tc := range map[string]struct {
		fault fault
		want  error
	}{
		"failed query":    {refuse, errDatabaseDown},
		"panicking query": {func(context.Context) error { panic("impossible row") }, errPanicked},
	} {
		runInFakeTime(t, name, noFollower, func(t *testing.T, f fixture) {
			f.db.setFault(storage.Primary, tc.fault)
			require.ErrorIs(t, f.getErr(Freshness{}), tc.want)
			f.db.setFault(storage.Primary, nil)
			f.get(Freshness{})
		})
	}
}

func TestGetReportsOverflow(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.db.commit("v", commit{shard: &storage.CounterShard{Slot: 1, Likes: math.MaxInt64}})
		f.db.commit("v", commit{shard: &storage.CounterShard{Slot: 2, Likes: 1}})
		require.EqualValues(t, math.MaxInt64, f.get(Freshness{}).Likes)
		require.InDelta(t, 1, testutil.ToFloat64(f.metrics.saturated), 0)
	})
}

// R8
func TestGetSeesDeletionByOtherNodeAfterNextLoad(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.cacheOneOfTwoLikes()
		f.db.commit("v", commit{state: storage.VideoDeleted})
		f.get(Freshness{})
		advance(3 * time.Second)
		requireErrorType[*storage.VideoDeletedError](t, f.getErr(Freshness{}))
		results := f.GetMany(t.Context(), []storage.VideoID{"other", "v"}, Freshness{})
		require.NoError(t, results[0].Err)
		requireErrorType[*storage.VideoDeletedError](t, results[1].Err)
	})
}

// R11
func TestGetManyQueriesOnceForAllMisses(t *testing.T) {
	inFakeTime(t, 0, func(t *testing.T, f fixture) {
		videos := videoIDs(100)
		for i, video := range videos {
			f.db.commit(video, commit{shard: &storage.CounterShard{Likes: int64(i)}})
		}
		f.getMany(videos[7:8], Freshness{})
		for range 2 {
			for i, result := range f.getMany(videos, Freshness{}) {
				require.EqualValues(t, i, result.Counts.Likes)
			}
		}
		require.Equal(t, []int{1, 99}, f.db.queriesOn(storage.Follower))
	})
}

func TestGetManyStillReturnsCachedVideosWhenQueriesFail(t *testing.T) {
	errDeadline := errors.New("the batch took too long")
	for name, tc := range map[string]struct {
		fault   fault
		wait    time.Duration
		cause   error
		message string
	}{
		"queries fail": {refuse, 0, errDatabaseDown, "counts are too old"},
		"queries hang": {hang, 200 * ms, errDeadline, "wait for counts"},
	} {
		runInFakeTime(t, name, noFollower, func(t *testing.T, f fixture) {
			f.cacheOneOfTwoLikes()
			f.db.setFault(storage.Primary, tc.fault)
			advance(3 * time.Second)
			ctx, cancel := context.WithTimeoutCause(t.Context(), 200*ms, errDeadline)
			defer cancel()
			var results []Result
			requireDuration(t, tc.wait, func() { results = f.GetMany(ctx, []storage.VideoID{"v", "a", "b"}, Freshness{}) })
			require.NoError(t, results[0].Err)
			require.EqualValues(t, 1, results[0].Counts.Likes)
			for _, failed := range results[1:] {
				require.ErrorIs(t, failed.Err, tc.cause)
				require.ErrorContains(t, failed.Err, tc.message)
			}
		})
	}
}

func TestCostCountsVideosThatNeedDatabaseQuery(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.cacheOneOfTwoLikes()
		require.Equal(t, 1, f.Cost(Freshness{}, "v", "uncached"))
		require.Equal(t, 1, f.Cost(strict(0), "v"))
		_, cached := f.lookup("uncached")
		require.False(t, cached)

		advance(3 * time.Second)
		require.Equal(t, 1, f.Cost(Freshness{}, "v"))
		f.db.setFault(storage.Primary, refuse)
		f.learnHealth()
		require.Zero(t, f.Cost(Freshness{}, "v"), "Get would return the stale counts without a load")
	})
}

// R46
func TestCacheDropsCountsAfterDatabaseRestore(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.db.restore("old", 7)
		require.EqualValues(t, 7, f.get(Freshness{}).Likes)
		f.db.restore("new", 3)
		require.EqualValues(t, 3, f.get(Freshness{}).Likes)
	})
}

// R46
func TestGetQueriesAgainIfDatabaseIsRestoredDuringQuery(t *testing.T) {
	inFakeTime(t, time.Hour, func(t *testing.T, f fixture) {
		f.db.restore("old", 7)
		f.learnHealth()
		f.db.setLatency(storage.Primary, 100*ms)
		time.AfterFunc(50*ms, func() { f.db.restore("new", 3) })
		require.EqualValues(t, 3, f.get(strict(0)).Likes)
	})
}

func TestCacheSizeIsBounded(t *testing.T) {
	t.Parallel()
	db := newFakeStore(noFollower)
	c, err := New(Config{Videos: 50}, db, db.clock, nil)
	require.NoError(t, err)
	for _, video := range videoIDs(1000) {
		_, err := c.Get(t.Context(), video, Freshness{})
		require.NoError(t, err)
	}
	c.Close()
	c.entries.CleanUp()
	require.LessOrEqual(t, c.entries.EstimatedSize(), 50)
	require.Empty(t, c.pinned)
}

func TestGetOfUncachedVideoFailsAfterClose(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.Close()
		require.ErrorIs(t, f.getErr(Freshness{}), storage.ErrClosing)
	})
}
