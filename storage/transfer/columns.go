package transfer

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// column describes a field that an import reads from each line.
type column struct {
	names    []string // accepted column names: the field's own name, then common aliases
	optional bool
	absent   string // the field's value in a file without this column
}

// reactionColumns returns the columns of a file of reactions, in the order of fields.
func reactionColumns() []column {
	return []column{
		{names: []string{"user_id"}},
		{names: []string{"video_id", "item_id"}},
		{names: []string{"reaction", "value", "rating", "vote"}, optional: true, absent: "LIKE"},
		{names: []string{"created_at", "updated_at", "timestamp"}, optional: true},
	}
}

// indexOfName tries the names in order, and returns the index of the first match in header, or -1. It prefers an
// exact match, but also accepts other spellings, such as userId or "User ID" for user_id.
func indexOfName(header []string, names ...string) int {
	plain := strings.NewReplacer("_", "", " ", "").Replace
	for _, name := range names {
		if i := slices.Index(header, name); i >= 0 {
			return i
		}
		if i := slices.IndexFunc(header, func(have string) bool { return strings.EqualFold(plain(have), plain(name)) }); i >= 0 {
			return i
		}
	}
	return -1
}

// locate returns the position of each column in the file's first line, or -1 for an absent column.
func (f Format) locate(first []string, columns []column) ([]int, error) {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = c.names[0]
	}

	for _, name := range slices.Sorted(maps.Keys(f.Columns)) {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("%w: --columns: want the fields %s, have %q", ErrFormat, strings.Join(names, ", "), name)
		}
	}
	if names[0] == "user_id" && f.Columns["user_id"] == "" && indexOfName(first, "user_id") < 0 && indexOfName(first, "likes") >= 0 {
		return nil, f.columnError(first, "no column for user_id: add --totals for a file of counts")
	}

	positions := make([]int, len(columns))
	for i, c := range columns {
		source, given := f.Columns[names[i]]
		switch position, err := strconv.Atoi(source); {
		case !given:
			positions[i] = indexOfName(first, c.names...)
		case err == nil && position >= 1 && position <= len(first):
			positions[i] = position - 1
		case source == "":
			positions[i] = -1
		default:
			positions[i] = indexOfName(first, source)
		}

		if positions[i] < 0 && (!c.optional || source != "") {
			return nil, f.columnError(first, "no column for %[1]s: choose one with --columns %[1]s=NAME or %[1]s=POSITION", names[i])
		}
		if other := slices.Index(positions[:i], positions[i]); other >= 0 && positions[i] >= 0 {
			return nil, f.columnError(first, "%s and %s have the same column: correct --columns", names[other], names[i])
		}
	}

	switch i := slices.Index(names, "reaction"); {
	case i >= 0 && positions[i] < 0:
		return positions, f.checkOnlyLikes(first, positions)
	case i >= 0 && len(f.Like) == 0 && positions[i] == indexOfName(first, "rating", "stars"):
		return nil, f.columnError(first, "1 may be the worst rating: name the likes, as in --like 4,5")
	}

	if i := slices.Index(names, "dislikes"); i >= 0 && positions[i] < 0 {
		return positions, f.checkNoDislikes(first)
	}

	return positions, nil
}

// checkNoDislikes is for a file of counts in which no dislikes column was found. It fails if a column's name
// suggests dislikes, because the import would otherwise ignore that column and store 0 dislikes.
func (f Format) checkNoDislikes(first []string) error {
	i := slices.IndexFunc(first, regexp.MustCompile(`(?i)dislike|down($|[^l])`).MatchString)
	if _, confirmed := f.Columns["dislikes"]; confirmed || i < 0 {
		return nil
	}
	return f.columnError(first, "column %d may hold the dislikes: add --columns dislikes=%[1]d, or --columns dislikes= to store none", i+1)
}

// checkOnlyLikes refuses a file in which no reaction column was found, if an unused column could hold the reactions.
// The import would store that file's dislikes as likes.
func (f Format) checkOnlyLikes(first []string, positions []int) error {
	if len(f.Like)+len(f.Dislike)+len(f.None) > 0 {
		return f.columnError(first, "--like, --dislike and --none need a column: choose it with --columns reaction=NAME")
	}

	_, confirmed := f.Columns["reaction"]
	idOrTime := regexp.MustCompile(`(?i:^id|[_ ]id|[_ ]at)$|[a-z](Id|ID|At)$`)
	meaningful := regexp.MustCompile(`(?i)reaction|type|kind|dislik|unlik|down|delet|remov`) // such as VoteTypeId or deleted_at

	for i, name := range first {
		if !confirmed && !slices.Contains(positions, i) && (!idOrTime.MatchString(name) || meaningful.MatchString(name)) {
			return f.columnError(first,
				"column %d may hold the reactions: add --columns reaction=%[1]d, or --columns reaction= if each line is a like", i+1)
		}
	}
	return nil
}

// DateWarnings describes the unused columns that seem to hold dates. If the import reads times from the file, only
// dates of deletions get a warning. DateWarnings tries each of the first columns as created_at, on the first lines.
func (f Format) DateWarnings(file io.ReaderAt) (warnings []string) {
	const maxColumns, maxLines = 40, 100

	deletion := regexp.MustCompile(`(?i)delet|remov|unlik`)
	date := regexp.MustCompile(`^\d+[-/. ](\d\d?|\pL{3})[-/. ]\d+($|[ T])` + // 2024-01-05, 05-JAN-24
		`|^\pL{3,9} +\d\d?,? \d{4}|^20\d\d[01]\d[0-3]\d($|[ T])` + // Jan 5 2024, 20240105
		`|^1\d{9}(\d{3})*($|\.)`) // Unix time
	findDate := func(format Format) (header []string, found bool) {
		for l, err := range format.lines(file, reactionColumns()) {
			if err != nil || l.number > maxLines {
				break
			}
			if date.MatchString(l.fields[3]) {
				return l.header, true
			}
		}
		return nil, false
	}

	_, chosen := f.Columns["created_at"]
	_, used := findDate(f)

	for i := range maxColumns {
		name := strconv.Itoa(i + 1)
		trial := f
		trial.Columns = map[string]string{}
		maps.Copy(trial.Columns, f.Columns)
		trial.Columns["created_at"] = name

		header, found := findDate(trial)
		if i < len(header) {
			name = header[i]
		}

		if found && deletion.MatchString(name) {
			warnings = append(warnings, fmt.Sprintf("column %q seems to date deletions, but only the reaction NONE undoes a like", name))
		} else if found && !chosen && !used {
			warnings = append(warnings, fmt.Sprintf("column %q seems to hold dates, but is unused: add --columns created_at=%[1]q", name))
		}
	}
	return warnings
}

// isHeader reports whether the file's first line holds column names. It fails if that is unclear, because a wrong
// guess would skip a reaction, or import the header as a reaction.
func (f Format) isHeader(first []string, columns []column) (bool, error) {
	if f.FirstLine != "" {
		return f.FirstLine == "header", nil
	}

	for _, c := range columns {
		source := f.Columns[c.names[0]]
		if _, err := strconv.Atoi(source); (err != nil && source != "") || indexOfName(first, c.names...) >= 0 {
			return true, nil
		}
	}

	if slices.ContainsFunc(first, regexp.MustCompile(`^-?\d`).MatchString) {
		return false, nil
	}
	return false, f.columnError(first, "add --first-line header or --first-line data")
}

func (f Format) columnError(first []string, format string, args ...any) error {
	advice := ""
	if len(first) == 1 && f.Delimiter != "" {
		advice = ". If that is more than one column, set --delimiter"
	}
	return fmt.Errorf("%w: %s. The first line has %.40q%s", ErrFormat, fmt.Sprintf(format, args...), first[:min(len(first), 20)], advice)
}
