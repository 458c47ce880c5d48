package countcache

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// A counter shard's revision (Rev) is a timestamp in microseconds. The tests in this file give snapshot times
// and commit times in the same unit, so that the numbers can be compared directly.

func shard(slot storage.Slot, likes, rev int64) storage.CounterShard {
	return storage.CounterShard{Slot: slot, Likes: likes, Rev: rev}
}

// startTestLoad starts a load of an entry. The returned function finishes the load with a snapshot.
func startTestLoad(e *entry, from storage.Source) (finish func(asOf int64, shards ...storage.CounterShard)) {
	l, _ := e.startLoad(from)
	return func(asOf int64, shards ...storage.CounterShard) {
		e.finish(l, storage.CountShards{AsOf: time.UnixMicro(asOf), Source: from, Shards: shards}, validity{})
	}
}

// R33
func TestEntryKeepsHighestRev(t *testing.T) {
	var e entry
	finish := startTestLoad(&e, storage.Primary)
	e.push(shard(1, 2, 20), time.UnixMicro(20))
	finish(15, shard(1, 1, 10))
	requireGuard(t, e.view().Likes == 2, "the load does not replace the newer pushed value")
}

// An operator who corrects a counter shard with SQL may leave the shard's revision (Rev) unchanged. So if two
// values have the same revision, the cache entry must keep the value from the newest snapshot.
func TestEntryPrefersNewestSnapshotIfShardRevisionsAreEqual(t *testing.T) {
	wrong, corrected := shard(1, 1100, 10), shard(1, 100, 10)
	for name, events := range map[string]func(*entry){
		"the later snapshot finishes last": func(e *entry) {
			startTestLoad(e, storage.Primary)(20, wrong)
			startTestLoad(e, storage.Follower)(30, corrected)
		},
		"an earlier snapshot of the follower finishes last": func(e *entry) {
			startTestLoad(e, storage.Primary)(30, corrected)
			startTestLoad(e, storage.Follower)(20, wrong)
		},
		"an earlier snapshot of the primary finishes last": func(e *entry) {
			finish := startTestLoad(e, storage.Primary)
			startTestLoad(e, storage.Follower)(30, corrected)
			finish(20, wrong)
		},
		"a push arrives last": func(e *entry) {
			startTestLoad(e, storage.Primary)(30, corrected)
			e.push(wrong, time.UnixMicro(40))
		},
		"a push arrives during the load": func(e *entry) {
			finish := startTestLoad(e, storage.Primary)
			e.push(wrong, time.UnixMicro(40))
			finish(30, corrected)
		},
	} {
		t.Run(name, func(t *testing.T) {
			var e entry
			events(&e)
			require.EqualValues(t, 100, e.view().Likes)
		})
	}
}

// A cache entry normally removes a counter shard that the newest snapshot lacks. But a snapshot also lacks a new
// shard whose write had not committed yet. The entry must keep such a shard.
func TestEntryKeepsShardThatLoadMayHaveMissed(t *testing.T) {
	for name, steps := range map[string]func(*entry){
		"pushed during the load": func(e *entry) {
			finish := startTestLoad(e, storage.Primary)
			e.push(shard(1, 1, 96), time.UnixMicro(101))
			finish(100)
		},
		"loaded from the other source during the load": func(e *entry) {
			finish := startTestLoad(e, storage.Primary)
			startTestLoad(e, storage.Follower)(97, shard(1, 1, 96))
			finish(100)
		},
		"pushed again during the load": func(e *entry) {
			startTestLoad(e, storage.Follower)(97, shard(1, 1, 96))
			finish := startTestLoad(e, storage.Follower)
			e.push(shard(1, 1, 96), time.UnixMicro(97))
			finish(100)
		},
		"pushed before a follower load that lacks the commit": func(e *entry) {
			startTestLoad(e, storage.Primary)(90)
			e.push(shard(1, 1, 96), time.UnixMicro(101))
			startTestLoad(e, storage.Follower)(100)
		},
	} {
		t.Run(name, func(t *testing.T) {
			var e entry
			steps(&e)
			requireGuard(t, e.view().Likes == 1, "the load does not remove the shard")
			startTestLoad(&e, storage.Primary)(110)
			require.Zero(t, e.view().Likes, "a later load that lacks the shard removes it")
		})
	}
}

func TestEntryDoesNotRestoreDeletedShard(t *testing.T) {
	var e entry
	startTestLoad(&e, storage.Primary)(30, shard(3, 1, 10))
	startTestLoad(&e, storage.Follower)(20, shard(1, 1, 29), shard(3, 1, 10))
	requireGuard(t, e.view().Likes == 1, "a lagging follower does not restore a shard that the primary no longer has")
}

// R28: the cache misses an undo and the deletion of the empty shard. A new like then creates the shard again.
func TestEntryReplacesShardThatWasDeletedAndCreatedAgain(t *testing.T) {
	var e entry
	startTestLoad(&e, storage.Primary)(20, shard(1, 5, 10))
	require.EqualValues(t, 1, e.push(shard(1, 1, 40), time.UnixMicro(40)).Likes)

	startTestLoad(&e, storage.Follower)(30)
	require.EqualValues(t, 1, e.view().Likes, "a snapshot between the deletion and the like does not drop the new shard")
}

func TestEntryAcceptsHigherShardRevisionsFromOlderSnapshot(t *testing.T) {
	var e entry
	startTestLoad(&e, storage.Primary)(30, shard(3, 1, 10))
	startTestLoad(&e, storage.Follower)(20, shard(2, 1, 30), shard(3, 2, 11))
	require.EqualValues(t, 3, e.view().Likes)
}

func TestEntryIgnoresTimesAndStateOfOlderLoad(t *testing.T) {
	var e entry
	primary, _ := e.startLoad(storage.Primary)
	follower, _ := e.startLoad(storage.Follower)
	newer := storage.CountShards{AsOf: time.UnixMicro(30), Source: storage.Follower, Video: storage.VideoDeleted, Shards: []storage.CounterShard{shard(1, 1, 10)}}
	e.finish(follower, newer, validity{})
	want := e.view()
	e.finish(primary, storage.CountShards{AsOf: time.UnixMicro(20), Source: storage.Primary, Video: storage.VideoActive}, validity{freshAt: time.Now()})
	want.changedAt = e.view().changedAt // depends on the duration of the load
	requireGuard(t, e.view() == want, "the as-of, freshAt, source and state are from the newer load")
}

func TestEntryIgnoresShardFromWriteBeforeFirstLoad(t *testing.T) {
	var e entry
	require.False(t, e.push(shard(1, 1, 10), time.UnixMicro(10)).valid())
	require.Empty(t, e.shards)
}

func TestEntryCapsSumOfShardsAtMaxInt64(t *testing.T) {
	const most = math.MaxInt64
	for name, tc := range map[string]struct {
		shards    []int64
		sum       int64
		saturated bool
	}{
		"beyond a float's precision": {shards: []int64{1 << 53, 1}, sum: 1<<53 + 1},
		"the maximum":                {shards: []int64{most - 1, 1}, sum: most},
		"one above the maximum":      {shards: []int64{most, 1}, sum: most, saturated: true},
		"far above the maximum":      {shards: []int64{most, most, most, 5}, sum: most, saturated: true},
	} {
		t.Run(name, func(t *testing.T) {
			var e entry
			var shards []storage.CounterShard
			for slot, n := range tc.shards {
				shards = append(shards, storage.CounterShard{Slot: storage.Slot(slot), Likes: n, Dislikes: n, Rev: 1})
			}
			startTestLoad(&e, storage.Primary)(10, shards...)
			v := e.view()
			require.Equal(t, []any{tc.sum, tc.sum, tc.saturated}, []any{v.Likes, v.Dislikes, v.saturated})

			for _, s := range shards {
				v = e.push(shard(s.Slot, 1, 2), time.UnixMicro(2))
			}
			require.EqualValues(t, len(shards), v.Likes)
			require.False(t, v.saturated, "smaller shards end the saturation")
		})
	}
}
