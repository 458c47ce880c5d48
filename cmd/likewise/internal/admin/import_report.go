package admin

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage"
	"likewise/storage/transfer"
)

// shownLines is the number of lines that an import shows as examples.
const shownLines = 10

// importReport collects what a dry run shows, and the first lines that lost against a stored reaction.
type importReport struct {
	first, lost              firstLines
	desired                  [storage.Dislike + 1]int // the number of lines with each reaction
	added, switched, removed int
}

// firstLines holds the writes with the lowest line numbers, sorted.
type firstLines []transfer.Write

func (f firstLines) with(write transfer.Write) firstLines {
	i, _ := slices.BinarySearchFunc(f, write.Line, func(kept transfer.Write, line int) int { return kept.Line - line })
	return slices.Insert(f, i, write)[:min(len(f)+1, shownLines)]
}

func (r *importReport) add(write transfer.Write) {
	r.first = r.first.with(write)
	r.desired[write.Set.Desired]++

	switch {
	case write.Lost():
		r.lost = r.lost.with(write)
	case write.Previous == write.Stored:
	case write.Previous == storage.None:
		r.added++
	case write.Stored == storage.None:
		r.removed++
	default:
		r.switched++
	}
}

func (c *Import) printReport(std cli.Streams, report *importReport, summary transfer.Summary) {
	if c.DryRun && c.JSON {
		report.printPreview(std.Err)
	} else if c.DryRun {
		report.printPreview(std.Out)
	}

	if summary.Lost == 0 {
		return
	}

	for _, write := range report.lost {
		fmt.Fprintf(std.Err, "line %d: the file has %s, but the stored %s stays\n", write.Line, write.Set.Desired, write.Stored)
	}

	reason := "a different stored reaction that is as new or newer; --overwrite lets the file win"
	if c.Overwrite {
		reason = "a reaction from after the import's first start"
	}
	fmt.Fprintf(std.Err, "%s lost against %s\n", cli.Plural(summary.Lost, "line"), reason)
}

func (r *importReport) printPreview(w io.Writer) {
	if len(r.first) == 0 {
		return
	}

	table := newTable(w)
	fmt.Fprintln(table, "LINE\tUSER\tVIDEO\tREACTION\tTIME\tSTORED\tAFTERWARDS")
	for _, write := range r.first {
		at := "-"
		if write.Set.ImportedTime.Unix() > 0 {
			at = write.Set.ImportedTime.UTC().Format(time.RFC3339)
		}

		fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n",
			write.Line, cli.FormatID(storage.DecodeUserID(write.Set.User)), cli.FormatID(write.Set.Video),
			write.Set.Desired, at, write.Previous, write.Stored)
	}
	_ = table.Flush() // a failed write to a terminal cannot be reported

	fmt.Fprintf(w, "\nread: %d LIKE, %d DISLIKE, %d NONE\n", r.desired[storage.Like], r.desired[storage.Dislike], r.desired[storage.None])
	fmt.Fprintf(w, "dry run, nothing was stored: the import would add %d, switch %d and remove %d reactions\n", r.added, r.switched, r.removed)
}

// examplesPerProblem is the number of lines that an import prints for each kind of problem.
const examplesPerProblem = 5

// lineProblems prints the first lines with each kind of problem, and counts the other lines.
// A problem's kind is its text without the line's own values, which follow ", have ".
type lineProblems struct {
	out    io.Writer
	counts map[string]int
}

func (p lineProblems) add(line int, problem error) {
	kind, _, _ := strings.Cut(problem.Error(), ", have ")
	p.counts[kind]++
	if p.counts[kind] <= examplesPerProblem {
		fmt.Fprintf(p.out, "line %d: %v\n", line, problem)
	}
}

func (p lineProblems) printSums() {
	for _, kind := range slices.Sorted(maps.Keys(p.counts)) {
		if more := p.counts[kind] - examplesPerProblem; more > 0 {
			fmt.Fprintf(p.out, "%s: %s\n", cli.Plural(more, "more line"), kind)
		}
	}
}
