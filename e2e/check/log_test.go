package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// goodFinal holds two keys in slot 1, one of them undone, and one in slot 2.
func goodFinal() Snapshot {
	alice, bob, eve := workload.Key{Video: "cat", User: "alice"}, workload.Key{Video: "cat", User: "bob"}, workload.Key{Video: "dog", User: "eve"}
	return Snapshot{
		Changes: []Change{
			{2, 1, eve, none, dislike, 1, 2},
			{1, 1, alice, none, like, 1, 9},
			{1, 2, bob, none, dislike, 2, 1},
			{1, 3, alice, like, dislike, 2, 9},
			{1, 4, bob, dislike, none, 3, 1},
		},
		Rows: []Row{
			{1, alice, dislike, 2, 9},
			{1, bob, none, 3, 0},
			{2, eve, dislike, 1, 2},
		},
		Shards: map[ShardKey]storage.Tally{{"cat", 9}: {Dislikes: 1}, {"cat", 1}: {}, {"dog", 2}: {Dislikes: 1}},
		Heads:  map[storage.Slot]int64{0: 1, 1: 5, 2: 2},
	}
}

func TestGoodLogsPass(t *testing.T) {
	t.Parallel()
	for name, alter := range map[string]func(*Snapshot){
		"as it is":            func(*Snapshot) {},
		"tombstone swept":     func(f *Snapshot) { f.Rows = slices.Delete(f.Rows, 1, 2) },
		"empty shard removed": func(f *Snapshot) { delete(f.Shards, ShardKey{"cat", 1}) },
		"tombstone in use again": func(f *Snapshot) {
			f.Changes = append(f.Changes, Change{1, 5, workload.Key{Video: "cat", User: "bob"}, none, like, 4, 7})
			f.Rows[1] = Row{1, workload.Key{Video: "cat", User: "bob"}, like, 4, 7}
			f.Shards[ShardKey{"cat", 7}] = storage.Tally{Likes: 1}
			f.Heads[1] = 6
		},
		"new row after a sweep": func(f *Snapshot) {
			f.Changes = append(f.Changes, Change{1, 5, workload.Key{Video: "cat", User: "bob"}, none, like, 5, 7})
			f.Rows[1] = Row{1, workload.Key{Video: "cat", User: "bob"}, like, 5, 7}
			f.Shards[ShardKey{"cat", 7}] = storage.Tally{Likes: 1}
			f.Heads[1] = 6
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := goodFinal()
			alter(&f)
			require.Empty(t, Report(Log(f)))
		})
	}
}

func TestBadLogsAreFound(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		alter func(*Snapshot)
		want  Rule
	}{
		"offset missing":            {func(f *Snapshot) { f.Changes[4].Offset, f.Heads[1] = 5, 6 }, LogGap},
		"first offset missing":      {func(f *Snapshot) { f.Changes[0].Offset, f.Changes[0].Version, f.Heads[2] = 2, 2, 3 }, LogGap},
		"offset twice":              {func(f *Snapshot) { f.Changes[4].Offset = 3 }, LogGap},
		"head ahead":                {func(f *Snapshot) { f.Heads[1] = 6 }, LogGap},
		"head behind":               {func(f *Snapshot) { f.Heads[1] = 4 }, LogGap},
		"head of an unused slot":    {func(f *Snapshot) { f.Heads[0] = 2 }, LogGap},
		"change lost at the end":    {func(f *Snapshot) { f.Changes = f.Changes[:4] }, LogGap},
		"from another state":        {func(f *Snapshot) { f.Changes[3].Previous = none }, BadChange},
		"to the same state":         {func(f *Snapshot) { f.Changes[3].Next = like }, BadChange},
		"version skipped":           {func(f *Snapshot) { f.Changes[3].Version = 3 }, BadChange},
		"version repeated":          {func(f *Snapshot) { f.Changes[3].Version = 1 }, BadChange},
		"new row not at offset":     {func(f *Snapshot) { f.Changes[2].Version = 1 }, BadChange},
		"counted out elsewhere":     {func(f *Snapshot) { f.Changes[4].CounterSlot = 2 }, BadChange},
		"key in two slots":          {func(f *Snapshot) { f.Changes[0].Key = workload.Key{Video: "cat", User: "alice"} }, BadChange},
		"row with other reaction":   {func(f *Snapshot) { f.Rows[0].Reaction = like }, RowsDiffer},
		"row with other version":    {func(f *Snapshot) { f.Rows[0].Version = 3 }, RowsDiffer},
		"row in another slot":       {func(f *Snapshot) { f.Rows[0].Slot = 7 }, RowsDiffer},
		"row counted elsewhere":     {func(f *Snapshot) { f.Rows[0].CounterSlot = 1 }, RowsDiffer},
		"tombstone's other version": {func(f *Snapshot) { f.Rows[1].Version = 9 }, RowsDiffer},
		"row missing":               {func(f *Snapshot) { f.Rows = f.Rows[1:] }, RowsDiffer},
		"row without changes": {func(f *Snapshot) {
			f.Rows = append(f.Rows, Row{5, workload.Key{Video: "eel", User: "zoe"}, like, 1, 5})
		}, RowsDiffer},
		"row twice":          {func(f *Snapshot) { f.Rows = append(f.Rows, f.Rows[0]) }, RowsDiffer},
		"shard drifted":      {func(f *Snapshot) { f.Shards[ShardKey{"cat", 9}] = storage.Tally{Likes: 1, Dislikes: 1} }, ShardsDiffer},
		"shard missing":      {func(f *Snapshot) { delete(f.Shards, ShardKey{"dog", 2}) }, ShardsDiffer},
		"shard from nowhere": {func(f *Snapshot) { f.Shards[ShardKey{"eel", 1}] = storage.Tally{Likes: 1} }, ShardsDiffer},
		"shard below zero":   {func(f *Snapshot) { f.Shards[ShardKey{"dog", 2}] = storage.Tally{Dislikes: -1} }, NegativeCount},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := goodFinal()
			test.alter(&f)
			var rules []Rule
			for _, v := range Log(f) {
				rules = append(rules, v.Rule)
				require.NotEmpty(t, v.String())
			}
			require.Contains(t, rules, test.want)
		})
	}
}

func TestLogDoesNotChangeItsArgument(t *testing.T) {
	t.Parallel()
	f := goodFinal()
	Log(f)
	require.Equal(t, goodFinal(), f)
}
