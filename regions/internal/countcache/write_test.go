package countcache

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

func TestApplyWriteUpdatesOnlyCachedOrLoadingVideos(t *testing.T) {
	runInFakeTime(t, "raises the counts but not the as-of", noFollower, func(t *testing.T, f fixture) {
		want := f.cacheOneOfTwoLikes()
		f.ApplyWrite("v", f.db.like("v"))
		want.Likes++
		require.Equal(t, want, f.get(Freshness{}))
	})
	runInFakeTime(t, "creates no entry", noFollower, func(t *testing.T, f fixture) {
		f.ApplyWrite("v", f.db.like("v"))
		_, cached := f.lookup("v")
		require.False(t, cached)
	})
	// R33
	runInFakeTime(t, "survives a running load of a batch", noFollower, func(t *testing.T, f fixture) {
		f.db.like("v")
		f.db.setLatency(storage.Primary, 100*ms)
		time.AfterFunc(50*ms, func() { f.ApplyWrite("v", f.db.like("v")) })
		require.EqualValues(t, 2, f.getMany([]storage.VideoID{"other", "v"}, Freshness{})[1].Counts.Likes)
	})
}

// afterWrite calls Cache.AfterWrite for a write to the video "v", and fails the test if that call returns no
// counts.
func (f fixture) afterWrite(write storage.Result) Counts {
	f.t.Helper()
	counts, ok := f.AfterWrite(f.t.Context(), "v", write)
	require.True(f.t, ok)
	return counts
}

// R3
func TestAfterWriteIncludesWrite(t *testing.T) {
	runInFakeTime(t, "if the running load is older", noFollower, func(t *testing.T, f fixture) {
		f.db.like("v")
		f.db.setLatency(storage.Primary, 20*ms)
		f.Prefetch("v")
		advance(10 * ms)
		require.EqualValues(t, 2, f.afterWrite(f.db.like("v")).Likes)
	})
	runInFakeTime(t, "if the follower lacks the write", time.Second, func(t *testing.T, f fixture) {
		f.db.like("v")
		advance(10 * time.Second)
		write := f.db.like("v")
		require.EqualValues(t, 2, f.afterWrite(write).Likes)
		for range 10 { // no later follower load removes the write
			advance(200 * ms)
			require.EqualValues(t, 2, f.get(Freshness{}).Likes)
		}
		require.Greater(t, f.get(Freshness{}).AsOf, write.CommittedAt)
		require.Empty(t, f.db.queriesOn(storage.Primary))
	})
	runInFakeTime(t, "if the write's shard was lost", time.Second, func(t *testing.T, f fixture) {
		f.get(Freshness{})
		f.db.like("v")
		write := f.db.like("v")
		write.Shard = nil
		require.EqualValues(t, 2, f.afterWrite(write).Likes)
	})
	runInFakeTime(t, "if the write has no row", noFollower, func(t *testing.T, f fixture) {
		require.Equal(t, f.cacheOneOfTwoLikes(), f.afterWrite(storage.Result{CommittedAt: f.db.now()}))
	})
	// R32
	runInFakeTime(t, "if the write brings counts that the projection lacks", noFollower, func(t *testing.T, f fixture) {
		f.db.change(func() { f.db.projectionLag = time.Hour })
		write, cachedAsOf := f.db.like("v"), f.get(Freshness{}).AsOf
		write.Shard = nil
		for _, offset := range []time.Duration{-time.Minute, time.Minute} {
			write.Counts = &storage.Counts{Tally: storage.Tally{Likes: 7}, AsOf: cachedAsOf.Add(offset)}
			require.Equal(t, Counts{Likes: 7, AsOf: cachedAsOf.Add(min(0, offset)), Source: storage.Primary}, f.afterWrite(write))
		}
		require.Zero(t, f.get(Freshness{}).Likes, "the write's counts are not cached")
	})
}

func TestAfterWriteOmitsCountsIfTheyAreUnavailable(t *testing.T) {
	for name, tc := range map[string]struct {
		spoil func(*fakeStore, *storage.Result)
		wait  time.Duration
	}{
		"if queries hang": {func(db *fakeStore, _ *storage.Result) { db.setFault(storage.Primary, hang) }, 250 * ms},
		// R8
		"if the video is deleted": {func(db *fakeStore, _ *storage.Result) { db.commit("v", commit{state: storage.VideoDeleted}) }, 0},
		// R32
		"if the shard was lost and the projection lags": {func(db *fakeStore, write *storage.Result) {
			db.change(func() { db.projectionLag, write.Shard = time.Hour, nil })
		}, 0},
	} {
		runInFakeTime(t, name, noFollower, func(t *testing.T, f fixture) {
			write := f.db.like("v")
			tc.spoil(f.db, &write)
			requireDuration(t, tc.wait, func() {
				_, ok := f.AfterWrite(t.Context(), "v", write)
				require.False(t, ok)
			})
		})
	}
}

// R46
func TestAfterWriteIgnoresShardWrittenBeforeDatabaseRestore(t *testing.T) {
	inFakeTime(t, noFollower, func(t *testing.T, f fixture) {
		f.db.restore("new", 3)
		f.get(Freshness{})
		write := storage.Result{Identity: "old", CommittedAt: f.db.now().Add(-time.Second), Shard: &storage.CounterShard{Likes: 8, Rev: 8}}
		_, ok := f.AfterWrite(t.Context(), "v", write)
		require.False(t, ok)
		require.EqualValues(t, 3, f.get(Freshness{}).Likes)

		write.Identity = "new"
		require.EqualValues(t, 8, f.afterWrite(write).Likes)
	})
}

// R8
func TestInvalidateMakesNextReadSeeNewVideoState(t *testing.T) {
	for name, tc := range map[string]struct {
		lag    time.Duration
		before func(fixture)
	}{
		"cached":                     {noFollower, func(f fixture) { f.get(Freshness{}) }},
		"cached, lagging follower":   {1200 * ms, func(f fixture) { f.get(Freshness{}) }},
		"uncached, lagging follower": {1200 * ms, func(fixture) {}},
		"older loads are running": {1200 * ms, func(f fixture) {
			f.db.change(func() { f.db.latency = bySource[time.Duration]{storage.Follower: 60 * ms, storage.Primary: 100 * ms} })
			f.load(f.follower, f.entry("v"))
			f.load(f.primary, f.entry("v"))
			advance(50 * ms)
		}},
		"clock was set back": {noFollower, func(f fixture) {
			f.get(Freshness{})
			f.db.change(func() { f.db.clockOffset -= time.Second })
		}},
	} {
		runInFakeTime(t, name, tc.lag, func(t *testing.T, f fixture) {
			tc.before(f)
			f.Invalidate("v", f.db.commit("v", commit{state: storage.VideoDeleted}))
			for range 10 {
				requireErrorType[*storage.VideoDeletedError](t, f.getErr(Freshness{}))
				advance(200 * ms)
			}
			f.Invalidate("v", f.db.commit("v", commit{state: storage.VideoActive}))
			f.get(Freshness{})
		})
	}
}

// R8
func TestInvalidateHidesCountsWhilePrimaryIsDown(t *testing.T) {
	inFakeTime(t, time.Second, func(t *testing.T, f fixture) {
		f.get(Freshness{})
		f.db.setFault(storage.Primary, refuse)
		f.db.change(func() { f.db.clockOffset += time.Second }) // the node's estimate of the clock is now behind
		f.Invalidate("v", f.db.commit("v", commit{state: storage.VideoDeleted}))
		advance(999 * ms)
		requireErrorType[*StaleError](t, f.getErr(Freshness{}))
		advance(2 * ms) // now the follower has replayed the deletion
		requireErrorType[*storage.VideoDeletedError](t, f.getErr(Freshness{}))
	})
}

// R8: if a video is deleted while its counts load, the waiting read must load again and report the deletion.
func TestInvalidateMakesWaitingCallLoadAgain(t *testing.T) {
	inFakeTime(t, time.Hour, func(t *testing.T, f fixture) {
		f.learnHealth()
		f.db.setLatency(storage.Primary, 100*ms)
		time.AfterFunc(50*ms, func() { f.Invalidate("v", f.db.commit("v", commit{state: storage.VideoDeleted})) })
		requireErrorType[*storage.VideoDeletedError](t, f.getErr(Freshness{}))
	})
}
