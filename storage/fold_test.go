package storage

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func emptySnapshot(next int64) snapshot {
	return snapshot{
		heads:   map[Slot]int64{1: next, 2: next},
		videos:  map[VideoID]VideoState{},
		rows:    map[key]*row{},
		records: map[recordKey]idempotencyRecord{},
	}
}

func ownSlot(_ VideoID, slot Slot) Slot { return slot }

func TestFold(t *testing.T) {
	t.Parallel()
	like := Set{Slot: 1, Video: "cat", User: "ann", Desired: Like}
	with := func(change func(*Set)) Set {
		s := like
		change(&s)
		return s
	}

	t.Run("a new row's version is the offset of its first change", func(t *testing.T) { // R22
		t.Parallel()
		p := fold([]Set{like}, allWaiting, emptySnapshot(41), ownSlot)
		require.Equal(t, Result{Reaction: Like, Version: 41, Changed: true}, p.replies[0].result)
		require.Equal(t, map[Slot]int64{1: 42}, p.next)
	})

	t.Run("a repeat in the same batch changes nothing", func(t *testing.T) { // R6
		t.Parallel()
		p := fold([]Set{like, like, like}, allWaiting, emptySnapshot(1), ownSlot)
		require.Len(t, p.changes, 1)
		require.Equal(t, Tally{Likes: 1}, p.deltas[ShardKey{"cat", 1}])
		require.Equal(t, Result{Previous: Like, Reaction: Like, Version: 1}, p.replies[2].result)
	})

	t.Run("a switch stays in the counter shard of the like", func(t *testing.T) { // R31
		t.Parallel()
		snap := emptySnapshot(9)
		snap.rows[like.key()] = &row{State: State{Like, 3}, versionRead: 3, counterSlot: 200}
		p := fold([]Set{with(func(s *Set) { s.Desired = Dislike })}, allWaiting, snap, ownSlot)
		require.Equal(t, map[ShardKey]Tally{{"cat", 200}: {Likes: -1, Dislikes: 1}}, p.deltas)
	})

	t.Run("a restored like keeps its counter shard", func(t *testing.T) { // R31
		t.Parallel()
		snap := emptySnapshot(9)
		snap.rows[like.key()] = &row{State: State{Like, 3}, versionRead: 3, counterSlot: 200}
		p := fold([]Set{with(func(s *Set) { s.Desired = None }), like}, allWaiting, snap, ownSlot)
		require.Equal(t, map[ShardKey]Tally{{"cat", 200}: {}}, p.deltas)
		require.Equal(t, State{Like, 5}, p.rows[like.key()].State)

		snap.rows[like.key()] = &row{State: State{None, 4}, versionRead: 4, counterSlot: 200}
		p = fold([]Set{like}, allWaiting, snap, ownSlot)
		require.Equal(t, map[ShardKey]Tally{{"cat", 200}: {Likes: 1}}, p.deltas, "a tombstone keeps its shard too: shards are merged independently, so a user must not be in two")
	})

	t.Run("a condition sees earlier writes of the batch", func(t *testing.T) { // R10
		t.Parallel()
		p := fold([]Set{
			with(func(s *Set) { s.ExpectedVersion = new(int64(0)) }),
			with(func(s *Set) { s.ExpectedVersion = new(int64(0)); s.Desired = Dislike }),
			with(func(s *Set) { s.ExpectedVersion = new(int64(7)); s.Desired = Dislike }),
		}, allWaiting, emptySnapshot(7), ownSlot)
		require.True(t, p.replies[0].result.Changed)
		require.Equal(t, &VersionMismatchError{State{Like, 7}}, p.replies[1].err)
		require.Equal(t, int64(8), p.replies[2].result.Version)
	})

	t.Run("version 0 matches a tombstone as well as a missing row", func(t *testing.T) { // R10
		t.Parallel()
		snap := emptySnapshot(9)
		snap.rows[like.key()] = &row{State: State{None, 4}, versionRead: 4}
		p := fold([]Set{with(func(s *Set) { s.ExpectedVersion = new(int64(0)) })}, allWaiting, snap, ownSlot)
		require.Equal(t, Result{Reaction: Like, Version: 5, Changed: true}, p.replies[0].result)
	})

	t.Run("an idempotency key replays the first result and rejects a different request", func(t *testing.T) { // R9
		t.Parallel()
		keyed := with(func(s *Set) { s.IdempotencyKey = "k" })
		other := with(func(s *Set) { s.IdempotencyKey = "k"; s.Desired = None })
		p := fold([]Set{keyed, with(func(s *Set) { s.Desired = None }), keyed, other}, allWaiting, emptySnapshot(1), ownSlot)
		require.Equal(t, p.replies[0].result, p.replies[2].result)
		require.Nil(t, p.replies[2].shard)
		require.Equal(t, &KeyReusedError{"k"}, p.replies[3].err)
		require.Len(t, p.changes, 2)
	})

	t.Run("a rejected write leaves no idempotency record", func(t *testing.T) { // R9
		t.Parallel()
		p := fold([]Set{with(func(s *Set) { s.IdempotencyKey = "k"; s.ExpectedVersion = new(int64(5)) })}, allWaiting, emptySnapshot(1), ownSlot)
		require.Error(t, p.replies[0].err)
		require.Empty(t, p.records)
	})

	t.Run("checks run in order: idempotency key, video state, version", func(t *testing.T) { // R8
		t.Parallel()
		snap := emptySnapshot(1)
		snap.videos["cat"] = VideoDisabled
		keyed := with(func(s *Set) { s.IdempotencyKey = "k" })
		stored := Result{Reaction: Like, Version: 3, Changed: true}
		snap.records[keyed.recordKey()] = idempotencyRecord{hash: keyed.hash(), result: stored}
		p := fold([]Set{keyed, with(func(s *Set) { s.ExpectedVersion = new(int64(77)) })}, allWaiting, snap, ownSlot)
		require.Equal(t, stored, p.replies[0].result)
		require.Equal(t, &VideoStateError{VideoDisabled}, p.replies[1].err)
	})
}

// A reaction is counted in at most one counter shard, and a batch's deltas match its rows.
func TestFoldDeltasFollowRows(t *testing.T) { // R26
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		snap := emptySnapshot(1)
		total := map[ShardKey]Tally{}
		sets := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Set {
			return Set{
				Slot:    Slot(rapid.IntRange(1, 2).Draw(t, "slot")),
				Video:   VideoID(rapid.SampledFrom([]string{"a", "b"}).Draw(t, "video")),
				User:    UserID(rapid.SampledFrom([]string{"u", "v", "w"}).Draw(t, "user")),
				Desired: Reaction(rapid.IntRange(0, 2).Draw(t, "desired")),
			}
		}), 0, 40).Draw(t, "sets")
		choice := func(VideoID, Slot) Slot { return Slot(rapid.IntRange(0, 3).Draw(t, "counter")) }
		p := fold(sets, allWaiting, snap, choice)
		for k, r := range p.rows {
			shard := ShardKey{k.video, r.counterSlot}
			total[shard] = total[shard].Plus(r.Reaction.Tally())
		}
		for shard, delta := range p.deltas {
			require.Equal(t, total[shard], delta, "all rows were NONE before")
		}
		offsets := map[Slot]int64{1: 1, 2: 1}
		for _, c := range p.changes {
			require.Equal(t, offsets[c.slot], c.offset, "gap-free")
			require.NotEqual(t, c.previous, c.next)
			offsets[c.slot]++
		}
	})
}
