package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// Change is one entry of the change log.
type Change struct {
	Slot           storage.Slot
	Offset         int64
	Key            workload.Key
	Previous, Next storage.Reaction
	Version        int64
	CounterSlot    storage.Slot
	Began          int64 // the start of the change's transaction, in microseconds since 1970
}

// Row is one reaction row or tombstone.
type Row struct {
	Slot        storage.Slot
	Key         workload.Key
	Reaction    storage.Reaction
	Version     int64
	CounterSlot storage.Slot
}

// String formats the row for a violation's detail.
func (r Row) String() string {
	return fmt.Sprintf("%s at version %d in slot %d, counted in shard %d", r.Reaction, r.Version, r.Slot, r.CounterSlot)
}

// ShardKey identifies one counter shard.
type ShardKey struct {
	Video storage.VideoID
	Slot  storage.Slot
}

// Snapshot is the content of a database at one point in time.
type Snapshot struct {
	// Changes is the change log. [Log] needs every change since the database was created.
	Changes []Change
	Rows    []Row
	Shards  map[ShardKey]storage.Tally
	// Repaired lists the counter shards that the reconciliation job found wrong and corrected. The checker reports each
	// entry as a violation, because counts must be right without such a correction.
	Repaired []ShardKey
	// Heads holds, for each slot, the offset that the slot's next change log entry will get.
	Heads map[storage.Slot]int64
}

// Log checks a complete change log with both [Gaps] and [Replay].
func Log(s Snapshot) []Violation { return append(Gaps(s, nil), Replay(s)...) }

// Gaps checks that no entry is missing from the change log. Each slot's offsets must be consecutive, and must end just
// before the slot's head, which is the next offset to be assigned. They must begin at firstOffsets[slot], or at 1 if
// the map has no entry for the slot.
func Gaps(s Snapshot, firstOffsets map[storage.Slot]int64) []Violation {
	var violations []Violation
	report := func(slot storage.Slot, format string, args ...any) {
		violations = append(violations, Violation{Rule: LogGap, Subject: fmt.Sprintf("slot %d", slot), Detail: fmt.Sprintf(format, args...)})
	}

	nextOffsets := map[storage.Slot]int64{}
	maps.Copy(nextOffsets, firstOffsets)
	for slot := range s.Heads {
		nextOffsets[slot] = max(firstOffsets[slot], 1)
	}

	for _, c := range sortedByOffset(s.Changes) {
		if want := max(nextOffsets[c.Slot], 1); c.Offset != want {
			report(c.Slot, "found offset %d, want %d", c.Offset, want)
		}
		nextOffsets[c.Slot] = c.Offset + 1
	}

	for _, slot := range slices.Sorted(maps.Keys(nextOffsets)) {
		if s.Heads[slot] != nextOffsets[slot] {
			report(slot, "the head is %d, but the log's next offset is %d", s.Heads[slot], nextOffsets[slot])
		}
	}
	return violations
}

// sortedByOffset returns a copy of changes, sorted by slot and then by offset.
func sortedByOffset(changes []Change) []Change {
	return slices.SortedFunc(slices.Values(changes), func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.Offset, b.Offset))
	})
}

// Replay applies the change log to an empty state. It checks that each change is a valid transition, and that the
// result equals the stored rows and counter shards. It tolerates tombstones and empty counter shards that are missing
// from the database. Replay does not check that log offsets are consecutive, so the snapshot can be limited to some of
// the videos.
func Replay(s Snapshot) []Violation {
	r := replayer{rows: map[workload.Key]Row{}, shards: map[ShardKey]storage.Tally{}}
	for _, c := range sortedByOffset(s.Changes) {
		r.checkTransition(c)
		r.apply(c)
	}

	r.compareRows(s.Rows)
	for _, shard := range s.Repaired {
		r.report(Drift, string(shard.Video), "reconcile repaired shard %d", shard.Slot)
	}
	r.compareShards(s.Shards)
	return r.violations
}

// replayer holds the rows and counter shards that result from the changes applied so far.
type replayer struct {
	rows       map[workload.Key]Row
	shards     map[ShardKey]storage.Tally
	violations []Violation
}

func (r *replayer) report(rule Rule, subject, format string, args ...any) {
	r.violations = append(r.violations, Violation{Rule: rule, Subject: subject, Detail: fmt.Sprintf(format, args...)})
}

func (r *replayer) apply(c Change) {
	r.rows[c.Key] = Row{c.Slot, c.Key, c.Next, c.Version, c.CounterSlot}
	shard := ShardKey{c.Key.Video, c.CounterSlot}
	r.shards[shard] = addReactions(addReactions(r.shards[shard], c.Previous, -1), c.Next, 1)
}

func addReactions(t storage.Tally, reaction storage.Reaction, n int64) storage.Tally {
	switch reaction {
	case storage.Like:
		t.Likes += n
	case storage.Dislike:
		t.Dislikes += n
	}
	return t
}

// checkTransition checks a change against the row that the key's earlier changes produced.
func (r *replayer) checkTransition(c Change) {
	report := func(format string, args ...any) {
		r.report(BadChange, c.Key.String(), "slot %d, offset %d: %s", c.Slot, c.Offset, fmt.Sprintf(format, args...))
	}

	row, exists := r.rows[c.Key]
	if exists && row.Slot != c.Slot {
		report("the key also has changes in slot %d", row.Slot)
	}
	if c.Previous != row.Reaction {
		report("the change starts from %s, but the reaction was %s", c.Previous, row.Reaction)
	}
	if c.Previous == c.Next {
		report("the change goes from %s to the same reaction", c.Next)
	}
	if !hasValidVersion(c, row) {
		report("version %d follows version %d", c.Version, row.Version)
	}
	if c.Previous != storage.None && c.CounterSlot != row.CounterSlot {
		report("the change updates shard %d, but the reaction was counted in shard %d", c.CounterSlot, row.CounterSlot)
	}
}

// hasValidVersion reports whether a change has the right version, given the key's row before the change.
// An update increments the row's version. An insert uses the start of its transaction as the version.
func hasValidVersion(c Change, before Row) bool {
	isUpdate := before.Version > 0 && c.Version == before.Version+1
	isInsert := before.Reaction == storage.None && c.Version == c.Began && c.Version > before.Version
	return isUpdate || isInsert
}

func (r *replayer) compareRows(stored []Row) {
	seen := map[workload.Key]bool{}
	for _, row := range stored {
		want, inLog := r.rows[row.Key]
		if row.Reaction == storage.None {
			want.CounterSlot = row.CounterSlot // a tombstone is not counted, so its counter shard does not matter
		}

		switch {
		case seen[row.Key]:
			r.report(RowsDiffer, row.Key.String(), "the key has a second row: %s", row)
		case !inLog:
			r.report(RowsDiffer, row.Key.String(), "the row is %s, but the log has no change for the key", row)
		case row != want:
			r.report(RowsDiffer, row.Key.String(), "the row is %s, but the log yields %s", row, r.rows[row.Key])
		}
		seen[row.Key] = true
	}

	for _, key := range slices.SortedFunc(maps.Keys(r.rows), workload.Key.Compare) {
		if want := r.rows[key]; !seen[key] && want.Reaction != storage.None {
			r.report(RowsDiffer, key.String(), "the key has no row, but the log yields %s", want)
		}
	}
}

func (r *replayer) compareShards(stored map[ShardKey]storage.Tally) {
	all := maps.Clone(r.shards)
	maps.Copy(all, stored)
	keys := slices.SortedFunc(maps.Keys(all), func(a, b ShardKey) int {
		return cmp.Or(cmp.Compare(a.Video, b.Video), cmp.Compare(a.Slot, b.Slot))
	})

	for _, key := range keys {
		subject := fmt.Sprintf("%s, shard %d", key.Video, key.Slot)
		got := stored[key]
		want := r.shards[key]

		if got != want {
			r.report(ShardsDiffer, subject, "the shard holds %s, but the log yields %s", formatTally(got), formatTally(want))
		}
		if got.Likes < 0 || got.Dislikes < 0 {
			r.report(NegativeCount, subject, "the shard holds %s", formatTally(got))
		}
	}
}
