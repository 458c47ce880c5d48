// Package transfer imports and exports reactions as CSV or JSON lines. It also clears and merges users' reactions.
//
// Each line has the fields user_id, video_id, reaction and created_at. An import is a
// series of ordinary writes, so nodes keep serving, and counts are right at every moment.
package transfer

import (
	"bufio"
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"likewise/storage"
	"likewise/storage/sqlstore"
)

// fields holds one reaction of an imported or exported file as text: user id, video id, reaction and time.
type fields [4]string

func fieldNames() fields { return fields{"user_id", "video_id", "reaction", "created_at"} }

// Format says how to read an imported file. The zero value reads an export, and detects the delimiter.
type Format struct {
	// Columns maps a field, such as user_id, to the name of its column, to a position from 1, or to "" for no column.
	Columns map[string]string
	// Like, Dislike and None list values of the reaction column. Like replaces all built-in values.
	// With Like and without None, each unlisted value means NONE.
	Like, Dislike, None []string
	// Delimiter separates the columns.
	Delimiter string
	// Quoting is "csv", "backslash" or "none". The default is "csv", but rejects a backslash in a tab-separated file.
	Quoting string
	// FirstLine is "header" or "data". The default detects a header.
	FirstLine string
	// DateOrder is "dmy" or "mdy". A date such as 5/1/2024 needs it.
	DateOrder string
}

// ErrFormat means that a file cannot be read at all.
var ErrFormat = errors.New("cannot import the file")

// Validate refuses a delimiter that cannot separate columns, and a value with two meanings.
func (f Format) Validate() error {
	if strings.ContainsAny(f.Delimiter, "\"\r\n\uFFFD") {
		return errors.New("--delimiter: want UTF-8 without quotes and line ends")
	}
	for meaning, values := range map[storage.Reaction][]string{storage.Dislike: f.Dislike, storage.None: f.None} {
		for _, value := range values {
			if first, _ := f.reaction(value); first != meaning {
				return fmt.Errorf("%q is in more than one of --like, --dislike and --none", value)
			}
		}
	}
	return nil
}

// check reads up to the first line that holds a known reaction or a state. If the file has no such line, the flags
// are probably wrong, and check returns ErrFormat with the problem of the first line.
func (f Format) check(file *io.SectionReader) error {
	next, err := f.newReader(io.NewSectionReader(file, 0, file.Size()), reactionColumns())
	if err != nil {
		return err
	}
	latest := time.Now().Add(time.Hour) // the database's clock decides later
	var first error
	for {
		l, err := next()
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("%w: %w", ErrFormat, cmp.Or(first, errors.New("it has only a header")))
		}
		if _, isState := l.toState(); isState {
			return nil
		}
		_, invalid := f.toSet(l.fields, latest)
		if _, known := f.reaction(l.fields[2]); !known && invalid == nil && len(f.Like) > 0 {
			invalid = fmt.Errorf("reaction: want a value of --like or --dislike, have %.20q", l.fields[2])
		}
		if invalid = cmp.Or(l.problem, invalid); err != nil || invalid == nil {
			return err
		}
		if first == nil {
			first = fmt.Errorf("no line is valid; line %d: %w", l.number, invalid)
		}
	}
}

// Export writes the reactions of all pages in the format "csv" or "jsonl". It calls progress for each reaction.
func Export(file io.Writer, format string, nextPage func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error), progress func()) error {
	return writeLines(file, format, func(write func(fields) error) error { return exportReactions(nextPage, progress, write) })
}

// ExportAll is like Export, but writes all reactions, and then a line for each disabled or deleted video.
func ExportAll(ctx context.Context, store *sqlstore.Store, file io.Writer, format string, progress func()) error {
	nextPage := func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error) { return store.ListAll(ctx, after) }
	return writeLines(file, format, func(write func(fields) error) error {
		if err := exportReactions(nextPage, progress, write); err != nil {
			return err
		}
		return exportStates(ctx, store, write)
	})
}

func exportReactions(nextPage func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error), progress func(), write func(fields) error) error {
	return sqlstore.WalkPages(nextPage, func(e sqlstore.ListEntry) error {
		if e.Reaction == storage.None {
			return nil
		}
		progress()
		return write(fields{storage.DecodeUserID(e.User), string(e.Video), e.Reaction.String(), e.UpdatedAt.UTC().Format(time.RFC3339Nano)})
	})
}

// writeLines runs produce, and writes each line that produce passes to write.
func writeLines(file io.Writer, format string, produce func(write func(fields) error) error) error {
	out, names := bufio.NewWriter(file), fieldNames()
	table, objects := csv.NewWriter(out), json.NewEncoder(out)
	if format == "csv" {
		_ = table.Write(names[:]) // Flush returns the error
	}
	err := produce(func(f fields) error {
		if format == "csv" {
			return writeCSV(out, table, f[:])
		}
		return objects.Encode(map[string]string{names[0]: f[0], names[1]: f[1], names[2]: f[2], names[3]: f[3]})
	})
	table.Flush()
	return cmp.Or(err, out.Flush())
}

// writeCSV writes a record to table, whose buffer must be out. An id such as NULL needs quotes, or an
// import would read it as no value. Package csv cannot add these quotes.
func writeCSV(out *bufio.Writer, table *csv.Writer, values []string) error {
	if !slices.ContainsFunc(values, isNull) {
		return table.Write(values)
	}
	quoted := make([]string, len(values))
	for i, value := range values {
		quoted[i] = `"` + strings.ReplaceAll(value, `"`, `""`) + `"`
	}
	_, err := fmt.Fprintln(out, strings.Join(quoted, ","))
	return err
}
