package admin

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"likewise/cmd/likewise/internal/cli"
)

// FormatFlags are the fields of transfer.Format as flags.
type FormatFlags struct {
	Columns   map[string]string `mapsep:"," placeholder:"FIELD=COLUMN,..." help:"Choose columns by name or by position from 1, as in user_id=voter,video_id=2."`
	Like      []string          `placeholder:"VALUE" help:"Read only these values as likes. Unlisted values then mean NONE, or are rejected if --none is set."`
	Dislike   []string          `placeholder:"VALUE" help:"Read these values as dislikes."`
	None      []string          `placeholder:"VALUE" help:"Read these values as no reaction."`
	Delimiter string            `placeholder:"TEXT" group:"Format:" help:"Split lines at this text. Default: a tab, comma, semicolon, | or ::, as in the first line."`
	Quoting   string            `enum:",csv,backslash,none" default:"" placeholder:"STYLE" group:"Format:" help:"Read special characters as csv, with backslash escapes, or with none."`
	FirstLine string            `enum:",header,data" default:"" placeholder:"KIND" group:"Format:" help:"Read the first line as a header or as data."`
	DateOrder string            `enum:",dmy,mdy" default:"" placeholder:"ORDER" group:"Format:" help:"Read a date such as 5/1/2024 as dmy or mdy."`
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
	if p.counts[kind]++; p.counts[kind] <= examplesPerProblem {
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
