package regions

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likewise/storage"
)

// R33, R42: loads from both sides and pushes, in any order, end at the highest
// rev, and a follower's load as of before what is cached lowers nothing.
func TestLoadsAndPushesMergeInAnyOrder(t *testing.T) {
	t.Parallel()
	if !guarded {
		t.Run("and without revs a fixed order goes wrong", oldLoadAfterPush)
		return
	}
	rapid.Check(t, func(t *rapid.T) {
		m := newEntryModel()
		for range rapid.IntRange(1, 80).Draw(t, "steps") {
			m.step(t)
		}
		m.settle()
		require.NoError(t, m.fault)
	})
}

// A standby that lags still has what the writer's side has removed.
func TestAnOlderLoadPutsNothingBack(t *testing.T) {
	t.Parallel()
	var e countEntry
	mergeBoth(&e, storage.CounterShard{Slot: 1, Likes: 1, Rev: 29}, storage.CounterShard{Slot: 3, Likes: 1, Rev: 10})
	requireGuard(t, e.read().likes == 1, "a shard that was removed before the as-of is not shown")
}

// mergeBoth merges a load of the writer's side as of 30, which finds a shard of
// slot 3 alone, and one of the follower as of 20.
func mergeBoth(e *countEntry, shards ...storage.CounterShard) {
	follower, _ := e.begin(storage.Follower, time.Now())
	writer, _ := e.begin(storage.Primary, time.Now())
	e.finish(writer, storage.CountShards{AsOf: time.UnixMicro(30), Shards: []storage.CounterShard{{Slot: 3, Likes: 1, Rev: 10}}}, time.Time{})
	e.finish(follower, storage.CountShards{AsOf: time.UnixMicro(20), Shards: shards}, time.Time{})
}

func oldLoadAfterPush(t *testing.T) {
	m := newEntryModel()
	m.commit(1, 0)
	m.begin(storage.Primary)
	m.write()
	m.commit(1, 0)
	m.push(1)
	m.finish(storage.Primary)
	require.Error(t, m.fault)
}

func TestAPushWhileALoadRunsIsKept(t *testing.T) {
	t.Parallel()

	t.Run("over an older value in the load", func(t *testing.T) {
		t.Parallel()
		var e countEntry
		f, _ := e.begin(storage.Primary, time.Now())
		e.push(storage.CounterShard{Slot: 1, Likes: 2, Rev: 20}, time.UnixMicro(20))
		e.finish(f, storage.CountShards{AsOf: time.UnixMicro(15), Shards: []storage.CounterShard{{Slot: 1, Likes: 1, Rev: 10}}}, time.Time{})
		requireGuard(t, e.read().likes == 2, "the newer value stays")
	})

	t.Run("where the load's snapshot came before the shard", func(t *testing.T) {
		t.Parallel()
		var e countEntry
		f, _ := e.begin(storage.Primary, time.Now())
		// The shard's rev is the clock when it was written, before its commit; the
		// snapshot lies between the two.
		e.push(storage.CounterShard{Slot: 1, Likes: 1, Rev: 10}, time.UnixMicro(20))
		e.finish(f, storage.CountShards{AsOf: time.UnixMicro(15)}, time.Time{})
		requireGuard(t, e.read().likes == 1, "the load did not discard the push")
	})
}

// A shard may be younger than a load that runs, though older than its as-of: the
// statement that wrote it came before, and its commit after.
func TestALoadTakesBackNothingThatCameWhileItRan(t *testing.T) {
	t.Parallel()
	shard := storage.CounterShard{Slot: 1, Likes: 1, Rev: 96}

	t.Run("from the other side", func(t *testing.T) {
		t.Parallel()
		var e countEntry
		writer, _ := e.begin(storage.Primary, time.Now())
		follower, _ := e.begin(storage.Follower, time.Now())
		e.finish(follower, storage.CountShards{AsOf: time.UnixMicro(97), Shards: []storage.CounterShard{shard}}, time.Time{})
		e.finish(writer, storage.CountShards{AsOf: time.UnixMicro(100)}, time.Time{})
		requireGuard(t, e.read().likes == 1, "the writer's snapshot was taken before the shard's commit")
	})

	t.Run("nor a push before a follower's load", func(t *testing.T) {
		t.Parallel()
		var e countEntry
		f, _ := e.begin(storage.Primary, time.Now())
		e.finish(f, storage.CountShards{AsOf: time.UnixMicro(90)}, time.Time{})
		e.push(shard, time.UnixMicro(101))
		f, _ = e.begin(storage.Follower, time.Now())
		e.finish(f, storage.CountShards{AsOf: time.UnixMicro(100)}, time.Time{})
		requireGuard(t, e.read().likes == 1, "the follower has not replayed the commit")
	})
}

// A database that lags answers late what was true before.
func TestAnOlderLoadTakesNothingBack(t *testing.T) {
	t.Parallel()
	var e countEntry
	for _, loaded := range []storage.CountShards{
		{AsOf: time.UnixMicro(30), Video: storage.VideoDeleted, Shards: []storage.CounterShard{{Slot: 1, Likes: 1, Rev: 10}}},
		{AsOf: time.UnixMicro(20), Video: storage.VideoActive},
	} {
		f, _ := e.begin(storage.Primary, time.Now())
		e.finish(f, loaded, time.Time{})
	}
	got := e.read()
	requireGuard(t, got.state == storage.VideoDeleted && got.likes == 1 && got.snapshotTime.Equal(time.UnixMicro(30)),
		"state, shards and as-of are those of the newer load")
}

func TestSumsStayAtTheLargestCount(t *testing.T) {
	t.Parallel()
	const most = math.MaxInt64
	for name, c := range map[string]struct {
		shards    []int64
		likes     int64
		saturated bool
	}{
		"beyond a float":     {shards: []int64{1 << 53, 1}, likes: 1<<53 + 1},
		"the largest":        {shards: []int64{most - 1, 1}, likes: most},
		"one more":           {shards: []int64{most, 1}, likes: most, saturated: true},
		"several times that": {shards: []int64{most, most, most, 5}, likes: most, saturated: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var e countEntry
			var loaded storage.CountShards
			for slot, n := range c.shards {
				loaded.Shards = append(loaded.Shards, storage.CounterShard{Slot: storage.Slot(slot), Likes: n, Dislikes: n, Rev: 1})
			}
			loaded.AsOf = time.UnixMicro(10)
			f, _ := e.begin(storage.Primary, time.Now())
			e.finish(f, loaded, time.Time{})
			require.Equal(t, tally{likes: c.likes, dislikes: c.likes, saturated: c.saturated}, e.read().tally)

			last := storage.Slot(len(c.shards) - 1)
			for slot := range last + 1 { // shards that go down again end the saturation
				e.push(storage.CounterShard{Slot: slot, Likes: 1, Rev: 2}, time.UnixMicro(2))
			}
			require.Equal(t, tally{likes: int64(last) + 1}, e.read().tally)
		})
	}
}

func TestCountEntry(t *testing.T) {
	t.Parallel()

	t.Run("drops a shard that an own later load does not find", func(t *testing.T) {
		t.Parallel()
		var e countEntry
		f, _ := e.begin(storage.Primary, time.Now())
		e.push(storage.CounterShard{Slot: 1, Likes: 1, Rev: 10}, time.UnixMicro(20))
		e.finish(f, storage.CountShards{AsOf: time.UnixMicro(15)}, time.Time{})
		f, _ = e.begin(storage.Primary, time.Now())
		e.finish(f, storage.CountShards{AsOf: time.UnixMicro(30)}, time.Time{})
		require.Zero(t, e.read().likes)
	})

	t.Run("takes no push before there is anything to merge it with", func(t *testing.T) {
		t.Parallel()
		var e countEntry
		e.push(storage.CounterShard{Slot: 1, Likes: 1, Rev: 10}, time.UnixMicro(10))
		require.False(t, e.read().loaded())
		require.Empty(t, e.shards)
	})

	t.Run("takes from an older load what may have come since", func(t *testing.T) {
		t.Parallel()
		var e countEntry
		mergeBoth(&e, storage.CounterShard{Slot: 2, Likes: 1, Rev: 30}, storage.CounterShard{Slot: 3, Likes: 2, Rev: 11})
		require.EqualValues(t, 3, e.read().likes)
	})

	t.Run("never lowers its as-of", func(t *testing.T) {
		t.Parallel()
		var e countEntry
		for _, snapshotTime := range []int64{30, 20} {
			f, _ := e.begin(storage.Primary, time.Now())
			e.finish(f, storage.CountShards{AsOf: time.UnixMicro(snapshotTime)}, time.Time{})
		}
		e.push(storage.CounterShard{Slot: 1, Likes: 1, Rev: 99}, time.UnixMicro(99))
		require.Equal(t, time.UnixMicro(30), e.read().snapshotTime)
	})
}
