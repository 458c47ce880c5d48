package txn

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	_ "likewise/e2e/harness/fixedseed"
	"likewise/storage"
)

func emptySnapshot(next int64) snapshot {
	return snapshot{
		began:   time.UnixMicro(1000),
		heads:   map[storage.Slot]int64{1: next, 2: next},
		videos:  map[storage.VideoID]storage.VideoState{},
		rows:    map[key]*row{},
		records: map[recordKey]idempotencyRecord{},
	}
}

func ownSlot(_ storage.VideoID, slot storage.Slot) storage.Slot { return slot }

func TestFold(t *testing.T) {
	t.Parallel()
	like := storage.Set{Slot: 1, Video: "cat", User: "ann", Desired: storage.Like}
	with := func(change func(*storage.Set)) storage.Set {
		s := like
		change(&s)
		return s
	}

	t.Run("a new row's version is the start of its transaction", func(t *testing.T) { // R22
		t.Parallel()
		p := fold([]storage.Set{like}, allWaiting, emptySnapshot(41), ownSlot)
		require.Equal(t, storage.Result{Reaction: storage.Like, Version: 1000, Changed: true, Used: storage.Usage{Reaction: true}}, p.Replies[0].Result)
		require.Equal(t, map[storage.Slot]int64{1: 42}, p.next)
	})

	t.Run("a repeat in the same batch changes nothing", func(t *testing.T) { // R6
		t.Parallel()
		p := fold([]storage.Set{like, like, like}, allWaiting, emptySnapshot(1), ownSlot)
		require.Len(t, p.Changes, 1)
		require.Equal(t, storage.Tally{Likes: 1}, p.deltas[storage.ShardKey{Video: "cat", Slot: 1}])
		require.Equal(t, storage.Result{Previous: storage.Like, Reaction: storage.Like, Version: 1000}, p.Replies[2].Result)
	})

	t.Run("a switch stays in the counter shard of the like", func(t *testing.T) { // R31
		t.Parallel()
		snap := emptySnapshot(9)
		snap.rows[keyOf(like)] = &row{State: storage.State{Reaction: storage.Like, Version: 3}, versionRead: 3, counterSlot: 200}
		p := fold([]storage.Set{with(func(s *storage.Set) { s.Desired = storage.Dislike })}, allWaiting, snap, ownSlot)
		require.Equal(t, map[storage.ShardKey]storage.Tally{{Video: "cat", Slot: 200}: {Likes: -1, Dislikes: 1}}, p.deltas)
	})

	t.Run("a restored like keeps its counter shard", func(t *testing.T) { // R31
		t.Parallel()
		snap := emptySnapshot(9)
		snap.rows[keyOf(like)] = &row{State: storage.State{Reaction: storage.Like, Version: 3}, versionRead: 3, counterSlot: 200}
		p := fold([]storage.Set{with(func(s *storage.Set) { s.Desired = storage.None }), like}, allWaiting, snap, ownSlot)
		require.Equal(t, map[storage.ShardKey]storage.Tally{{Video: "cat", Slot: 200}: {}}, p.deltas)
		require.Equal(t, storage.State{Reaction: storage.Like, Version: 5}, p.rows[keyOf(like)].State)

		snap.rows[keyOf(like)] = &row{State: storage.State{Reaction: storage.None, Version: 4}, versionRead: 4, counterSlot: 200}
		p = fold([]storage.Set{like}, allWaiting, snap, ownSlot)
		require.Equal(t, map[storage.ShardKey]storage.Tally{{Video: "cat", Slot: 200}: {Likes: 1}}, p.deltas, "a tombstone keeps its shard too: shards are merged independently, so a user must not be in two")
	})

	t.Run("a condition sees earlier writes of the batch", func(t *testing.T) { // R10
		t.Parallel()
		p := fold([]storage.Set{
			with(func(s *storage.Set) { s.ExpectedVersion = new(int64(0)) }),
			with(func(s *storage.Set) { s.ExpectedVersion = new(int64(0)); s.Desired = storage.Dislike }),
			with(func(s *storage.Set) { s.ExpectedVersion = new(int64(1000)); s.Desired = storage.Dislike }),
		}, allWaiting, emptySnapshot(7), ownSlot)
		require.True(t, p.Replies[0].Result.Changed)
		require.Equal(t, &storage.VersionMismatchError{Current: storage.State{Reaction: storage.Like, Version: 1000}}, p.Replies[1].Err)
		require.Equal(t, int64(1001), p.Replies[2].Result.Version)
	})

	t.Run("version 0 matches a tombstone as well as a missing row", func(t *testing.T) { // R10
		t.Parallel()
		snap := emptySnapshot(9)
		snap.rows[keyOf(like)] = &row{State: storage.State{Reaction: storage.None, Version: 4}, versionRead: 4}
		p := fold([]storage.Set{with(func(s *storage.Set) { s.ExpectedVersion = new(int64(0)) })}, allWaiting, snap, ownSlot)
		require.Equal(t, storage.Result{Reaction: storage.Like, Version: 5, Changed: true, Used: storage.Usage{Reaction: true}}, p.Replies[0].Result)
	})

	t.Run("an idempotency key replays the first result and rejects a different request", func(t *testing.T) { // R9
		t.Parallel()
		keyed := with(func(s *storage.Set) { s.IdempotencyKey = "k" })
		other := with(func(s *storage.Set) { s.IdempotencyKey = "k"; s.Desired = storage.None })
		p := fold([]storage.Set{keyed, with(func(s *storage.Set) { s.Desired = storage.None }), keyed, other}, allWaiting, emptySnapshot(1), ownSlot)
		first := p.Replies[0].Result
		first.Used = storage.Usage{} // a replayed request uses none of the client's quota
		require.Equal(t, first, p.Replies[2].Result)
		require.Nil(t, p.Replies[2].Shard)
		require.Equal(t, &storage.KeyReusedError{Key: "k"}, p.Replies[3].Err)
		require.Len(t, p.Changes, 2)
	})

	t.Run("a rejected write leaves no idempotency record", func(t *testing.T) { // R9
		t.Parallel()
		p := fold([]storage.Set{with(func(s *storage.Set) { s.IdempotencyKey = "k"; s.ExpectedVersion = new(int64(5)) })}, allWaiting, emptySnapshot(1), ownSlot)
		require.Error(t, p.Replies[0].Err)
		require.Empty(t, p.records)
	})

	t.Run("checks run in order: idempotency key, video state, version", func(t *testing.T) { // R8
		t.Parallel()
		snap := emptySnapshot(1)
		snap.videos["cat"] = storage.VideoDisabled
		keyed := with(func(s *storage.Set) { s.IdempotencyKey = "k" })
		stored := storage.Result{Reaction: storage.Like, Version: 3, Changed: true}
		snap.records[recordKeyOf(keyed)] = idempotencyRecord{hash: requestHash(keyed), result: stored}
		p := fold([]storage.Set{keyed, with(func(s *storage.Set) { s.ExpectedVersion = new(int64(77)) })}, allWaiting, snap, ownSlot)
		require.Equal(t, stored, p.Replies[0].Result)
		require.Equal(t, &storage.VideoStateError{State: storage.VideoDisabled}, p.Replies[1].Err)
	})
}

func TestFoldVideoStateDependsOnCause(t *testing.T) { // R8, R58
	t.Parallel()
	// The four values tell which writes are allowed: a like and an undo on a disabled video, then both on a deleted
	// video.
	for cause, want := range map[storage.Cause][4]bool{
		storage.CauseUser:    {false, false, false, false},
		storage.CauseImport:  {true, true, false, false},
		storage.CauseAdmin:   {true, true, false, true},
		storage.CauseErasure: {true, true, true, true},
	} {
		for i, accepted := range want {
			snap := emptySnapshot(1)
			snap.videos["cat"] = []storage.VideoState{storage.VideoDisabled, storage.VideoDeleted}[i/2]
			set := storage.Set{Slot: 1, Video: "cat", User: "ann", Cause: cause, Desired: []storage.Reaction{storage.Like, storage.None}[i%2]}
			require.Equal(t, accepted, fold([]storage.Set{set}, allWaiting, snap, ownSlot).Replies[0].Err == nil, "cause %d, case %d", cause, i)
		}
	}
}

// A reaction is counted in at most one counter shard. The amounts that a batch adds to the counts equal the changes
// that it makes to the reaction rows.
func TestFoldDeltasFollowRows(t *testing.T) { // R26
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		snap := emptySnapshot(1)
		total := map[storage.ShardKey]storage.Tally{}
		sets := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) storage.Set {
			return storage.Set{
				Slot:    storage.Slot(rapid.IntRange(1, 2).Draw(t, "slot")),
				Video:   storage.VideoID(rapid.SampledFrom([]string{"a", "b"}).Draw(t, "video")),
				User:    storage.UserID(rapid.SampledFrom([]string{"u", "v", "w"}).Draw(t, "user")),
				Desired: storage.Reaction(rapid.IntRange(0, 2).Draw(t, "desired")),
			}
		}), 0, 40).Draw(t, "sets")
		choice := func(storage.VideoID, storage.Slot) storage.Slot {
			return storage.Slot(rapid.IntRange(0, 3).Draw(t, "counter"))
		}
		p := fold(sets, allWaiting, snap, choice)
		for k, r := range p.rows {
			shard := storage.ShardKey{Video: k.video, Slot: r.counterSlot}
			total[shard] = total[shard].Plus(r.Reaction.Tally())
		}
		for shard, delta := range p.deltas {
			require.Equal(t, total[shard], delta, "all rows were NONE before")
		}
		for shard, sum := range total {
			require.Equal(t, sum, p.deltas[shard], "no delta is missing")
		}
		offsets := map[storage.Slot]int64{1: 1, 2: 1}
		for _, c := range p.Changes {
			require.Equal(t, offsets[c.slot], c.offset, "gap-free")
			require.NotEqual(t, c.previous, c.next)
			offsets[c.slot]++
		}
	})
}

func allWaiting(int) bool { return true }
