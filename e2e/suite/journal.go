package suite

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"likewise/e2e/check"
	"likewise/e2e/check/stored"
	"likewise/storage"
)

// Journal reads a database's change log once, part by part, and checks each part
// with the rows that it leads to. It is for one user at a time.
//
// A part belongs to one run of a scenario, whose videos are those whose names
// begin as the run is called, and a dash. Since they are no other run's, the part
// leads from nothing to all that the database holds of them, and is as long as the run
// was, however long the log has become.
type Journal struct {
	url string
	// next is the offset of each slot at which the next part begins.
	next map[storage.Slot]int64
	runs []string // that were checked
}

// Part is what a journal finds in one part of the log.
type Part struct {
	Changes int64
	// Videos are those of the run that the part changes, in order.
	Videos     []string
	Violations []check.Violation
}

// NewJournal begins at the beginning of the log of the database at url.
func NewJournal(url string) *Journal {
	return &Journal{url: url, next: map[storage.Slot]int64{}}
}

// Check reads the log from where it stopped the last time, and what the database
// holds of a run's videos, in one snapshot. It checks that the part has no gap,
// changes no video of an earlier run, follows the log's rules, and leads to exactly
// the run's rows and counter shards.
func (j *Journal) Check(ctx context.Context, run string) (Part, error) {
	read, err := stored.SnapshotSince(ctx, j.url, j.next, prefix(run))
	if err != nil {
		return Part{}, err
	}
	part := j.judge(read, run)
	j.next, j.runs = read.Heads, append(j.runs, run)
	return part, nil
}

// prefix is how the names of a run's videos begin.
func prefix(run string) string { return run + "-" }

func (j *Journal) judge(read check.Snapshot, run string) Part {
	part := Part{Changes: int64(len(read.Changes)), Violations: check.Gaps(read, j.next)}
	own := read
	own.Changes = nil
	videos := map[string]bool{}
	for _, c := range read.Changes {
		switch video := string(c.Key.Video); {
		case strings.HasPrefix(video, prefix(run)):
			videos[video] = true
			own.Changes = append(own.Changes, c)
		case j.isOver(video):
			part.Violations = append(part.Violations, check.Violation{
				Rule: check.BadChange, Subject: c.Key.String(),
				Detail: fmt.Sprintf("slot %d, offset %d: it took effect when all was quiet and judged", c.Slot, c.Offset),
			})
		}
	}
	part.Violations = append(part.Violations, check.Replay(own)...)
	part.Videos = slices.Sorted(maps.Keys(videos))
	return part
}

// isOver reports whether a video belongs to a run that was judged before.
func (j *Journal) isOver(video string) bool {
	return slices.ContainsFunc(j.runs, func(run string) bool { return strings.HasPrefix(video, prefix(run)) })
}
