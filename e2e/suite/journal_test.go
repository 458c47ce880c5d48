package suite

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/storage"
)

// slot is that of all changes here.
const slot = storage.Slot(9)

// change is a like of a video that was never reacted to before.
func change(offset int64, video string) check.Change {
	return check.Change{
		Slot: slot, Offset: offset, Key: workload.Key{Video: storage.VideoID(video), User: "alice"},
		Previous: storage.None, Next: storage.Like, Version: offset, CounterSlot: slot,
	}
}

// part is what is read of some likes.
func part(heads map[storage.Slot]int64, changes ...check.Change) check.Snapshot {
	f := check.Snapshot{Changes: changes, Heads: heads, Shards: map[check.ShardKey]storage.Tally{}}
	for _, c := range changes {
		f.Rows = append(f.Rows, check.Row{Slot: c.Slot, Key: c.Key, Reaction: c.Next, Version: c.Version, CounterSlot: c.CounterSlot})
		key := check.ShardKey{Video: c.Key.Video, Slot: c.CounterSlot}
		f.Shards[key] = storage.Tally{Likes: f.Shards[key].Likes + 1}
	}
	return f
}

func TestJournal(t *testing.T) {
	t.Parallel()
	second := func() *Journal {
		return &Journal{next: map[storage.Slot]int64{slot: 3}, runs: []string{"first"}}
	}

	t.Run("goes on where it stopped", func(t *testing.T) {
		t.Parallel()
		p := second().judge(part(map[storage.Slot]int64{slot: 5}, change(3, "second-cat"), change(4, "second-dog")), "second")
		require.Empty(t, p.Violations)
		require.EqualValues(t, 2, p.Changes)
		require.Equal(t, []string{"second-cat", "second-dog"}, p.Videos)
	})
	t.Run("leaves videos of nobody alone, but not their offsets", func(t *testing.T) {
		t.Parallel()
		read := part(map[storage.Slot]int64{slot: 5}, change(3, "second-cat"))
		read.Changes = append(read.Changes, change(4, "probe"))
		p := second().judge(read, "second")
		require.Empty(t, p.Violations)
		require.Equal(t, []string{"second-cat"}, p.Videos)
	})

	for name, tt := range map[string]struct {
		read check.Snapshot
		want check.Rule
	}{
		"a head that is gone":          {part(map[storage.Slot]int64{}), check.LogGap},
		"a gap right where it stopped": {part(map[storage.Slot]int64{slot: 5}, change(4, "second-cat")), check.LogGap},
		"a gap in the middle":          {part(map[storage.Slot]int64{slot: 6}, change(3, "second-cat"), change(5, "second-dog")), check.LogGap},
		"a head that is ahead":         {part(map[storage.Slot]int64{slot: 5}, change(3, "second-cat")), check.LogGap},
		"a head that went back":        {part(map[storage.Slot]int64{slot: 2}), check.LogGap},
		"a change that comes too late": {part(map[storage.Slot]int64{slot: 4}, change(3, "first-cat")), check.BadChange},
		"a change twice":               {part(map[storage.Slot]int64{slot: 5}, change(3, "second-cat"), change(4, "second-cat")), check.BadChange},
	} {
		t.Run("sees "+name, func(t *testing.T) {
			t.Parallel()
			p := second().judge(tt.read, "second")
			require.NotEmpty(t, p.Violations)
			require.Equal(t, tt.want, p.Violations[0].Rule, check.Report(p.Violations))
		})
	}
	t.Run("sees a row that the log knows nothing of", func(t *testing.T) {
		t.Parallel()
		read := part(map[storage.Slot]int64{slot: 4}, change(3, "second-cat"))
		read.Rows = append(read.Rows, check.Row{Slot: slot, Key: workload.Key{Video: "second-dog", User: "bob"}, Reaction: storage.Like, Version: 1})
		p := second().judge(read, "second")
		require.Len(t, p.Violations, 1)
		require.Equal(t, check.RowsDiffer, p.Violations[0].Rule)
	})
}
