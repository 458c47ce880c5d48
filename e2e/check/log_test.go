package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// validSnapshot has three keys: a dislike and a tombstone in slot 1, and a dislike in slot 2.
func validSnapshot() Snapshot {
	alice, bob, eve := workload.Key{Video: "cat", User: "alice"}, workload.Key{Video: "cat", User: "bob"}, workload.Key{Video: "dog", User: "eve"}
	return Snapshot{
		Changes: []Change{
			{2, 1, eve, none, dislike, 10, 2, 10},
			{1, 1, alice, none, like, 10, 9, 10},
			{1, 2, bob, none, dislike, 20, 1, 20},
			{1, 3, alice, like, dislike, 11, 9, 30},
			{1, 4, bob, dislike, none, 21, 1, 40},
		},
		Rows: []Row{
			{1, alice, dislike, 11, 9},
			{1, bob, none, 21, 0},
			{2, eve, dislike, 10, 2},
		},
		Shards: map[ShardKey]storage.Tally{{"cat", 9}: {Dislikes: 1}, {"cat", 1}: {}, {"dog", 2}: {Dislikes: 1}},
		Heads:  map[storage.Slot]int64{0: 1, 1: 5, 2: 2},
	}
}

func TestChangeLogCheckerAcceptsConsistentDatabase(t *testing.T) {
	t.Parallel()
	for name, modify := range map[string]func(*Snapshot){
		"unmodified":          func(*Snapshot) {},
		"tombstone swept":     func(s *Snapshot) { s.Rows = slices.Delete(s.Rows, 1, 2) },
		"empty shard removed": func(s *Snapshot) { delete(s.Shards, ShardKey{"cat", 1}) },
		"like overwrites a tombstone": func(s *Snapshot) {
			s.Changes = append(s.Changes, Change{1, 5, workload.Key{Video: "cat", User: "bob"}, none, like, 22, 7, 50})
			s.Rows[1] = Row{1, workload.Key{Video: "cat", User: "bob"}, like, 22, 7}
			s.Shards[ShardKey{"cat", 7}] = storage.Tally{Likes: 1}
			s.Heads[1] = 6
		},
		"new row after a sweep": func(s *Snapshot) {
			s.Changes = append(s.Changes, Change{1, 5, workload.Key{Video: "cat", User: "bob"}, none, like, 50, 7, 50})
			s.Rows[1] = Row{1, workload.Key{Video: "cat", User: "bob"}, like, 50, 7}
			s.Shards[ShardKey{"cat", 7}] = storage.Tally{Likes: 1}
			s.Heads[1] = 6
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := validSnapshot()
			modify(&s)
			require.Empty(t, Report(Log(s)))
		})
	}
}

func TestChangeLogCheckerDetectsCorruption(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		modify func(*Snapshot)
		want   Rule
	}{
		"offset missing":                         {func(s *Snapshot) { s.Changes[4].Offset, s.Heads[1] = 5, 6 }, LogGap},
		"first offset missing":                   {func(s *Snapshot) { s.Changes[0].Offset, s.Heads[2] = 2, 3 }, LogGap},
		"duplicate offset":                       {func(s *Snapshot) { s.Changes[4].Offset = 3 }, LogGap},
		"head is ahead of the log":               {func(s *Snapshot) { s.Heads[1] = 6 }, LogGap},
		"head is behind the log":                 {func(s *Snapshot) { s.Heads[1] = 4 }, LogGap},
		"head of an empty slot has advanced":     {func(s *Snapshot) { s.Heads[0] = 2 }, LogGap},
		"last change missing":                    {func(s *Snapshot) { s.Changes = s.Changes[:4] }, LogGap},
		"change has the wrong previous reaction": {func(s *Snapshot) { s.Changes[3].Previous = none }, BadChange},
		"change keeps the same reaction":         {func(s *Snapshot) { s.Changes[3].Next = like }, BadChange},
		"version skipped":                        {func(s *Snapshot) { s.Changes[3].Version = 12 }, BadChange},
		"version repeated":                       {func(s *Snapshot) { s.Changes[3].Version = 10 }, BadChange},
		"new row's version is its offset":        {func(s *Snapshot) { s.Changes[0].Version = 1 }, BadChange},
		"removal updates the wrong shard":        {func(s *Snapshot) { s.Changes[4].CounterSlot = 2 }, BadChange},
		"key in two slots":                       {func(s *Snapshot) { s.Changes[0].Key = workload.Key{Video: "cat", User: "alice"} }, BadChange},
		"row has the wrong reaction":             {func(s *Snapshot) { s.Rows[0].Reaction = like }, RowsDiffer},
		"row has the wrong version":              {func(s *Snapshot) { s.Rows[0].Version = 3 }, RowsDiffer},
		"row is in the wrong slot":               {func(s *Snapshot) { s.Rows[0].Slot = 7 }, RowsDiffer},
		"row names the wrong shard":              {func(s *Snapshot) { s.Rows[0].CounterSlot = 1 }, RowsDiffer},
		"tombstone has the wrong version":        {func(s *Snapshot) { s.Rows[1].Version = 9 }, RowsDiffer},
		"row missing":                            {func(s *Snapshot) { s.Rows = s.Rows[1:] }, RowsDiffer},
		"new row repeats a version after the clock went back": {func(s *Snapshot) {
			s.Changes = append(s.Changes, Change{1, 5, s.Rows[1].Key, none, like, 21, 7, 21})
		}, BadChange},
		"row without changes": {func(s *Snapshot) {
			s.Rows = append(s.Rows, Row{5, workload.Key{Video: "eel", User: "zoe"}, like, 1, 5})
		}, RowsDiffer},
		"duplicate row":             {func(s *Snapshot) { s.Rows = append(s.Rows, s.Rows[0]) }, RowsDiffer},
		"shard has the wrong count": {func(s *Snapshot) { s.Shards[ShardKey{"cat", 9}] = storage.Tally{Likes: 1, Dislikes: 1} }, ShardsDiffer},
		"shard missing":             {func(s *Snapshot) { delete(s.Shards, ShardKey{"dog", 2}) }, ShardsDiffer},
		"shard without changes":     {func(s *Snapshot) { s.Shards[ShardKey{"eel", 1}] = storage.Tally{Likes: 1} }, ShardsDiffer},
		"shard below zero":          {func(s *Snapshot) { s.Shards[ShardKey{"dog", 2}] = storage.Tally{Dislikes: -1} }, NegativeCount},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := validSnapshot()
			test.modify(&s)
			require.Contains(t, rulesOf(Log(s)), test.want)
		})
	}
}

func TestChangeLogCheckerDoesNotModifyItsInput(t *testing.T) {
	t.Parallel()
	s := validSnapshot()
	Log(s)
	require.Equal(t, validSnapshot(), s)
}
