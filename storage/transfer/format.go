// Package transfer imports and exports reactions as CSV or JSON lines.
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

func fieldNames() []string { return []string{"user_id", "video_id", "reaction", "created_at"} }

// Format says how to read an imported file. The zero value reads an export, and detects the delimiter.
type Format struct {
	// Columns maps a field, such as user_id, to the name of its column, to a position from 1, or to "" for no column.
	Columns map[string]string
	// Like, Dislike and None list the values of the reaction column that mean each reaction. Setting Like turns off
	// all default values, such as "1" and "-1". If Like is set and None is not, every unlisted value means NONE.
	Like, Dislike, None []string
	// Delimiter separates the columns.
	Delimiter string
	// Quoting says how the file escapes special characters: "csv", "backslash" or "none". Empty is like "csv",
	// except that a tab-separated line with a backslash is rejected, because the backslash may or may not be an
	// escape.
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

// check verifies that the file has at least one valid line. If it has none, the format options are probably wrong,
// and check returns ErrFormat with the first line's error.
func (f Format) check(file io.ReaderAt) error {
	// This is only a rough limit on future timestamps. The import itself checks them against the database's clock.
	latest := time.Now().Add(time.Hour)
	var first error

	for l, err := range f.lines(file, reactionColumns()) {
		if err != nil {
			return err
		}
		if _, isState := l.toState(); isState {
			return nil
		}

		_, invalid := f.toSet(l.fields, latest)
		if _, known := f.reaction(l.fields[2]); !known && invalid == nil && len(f.Like) > 0 {
			invalid = fmt.Errorf("reaction: want a value of --like or --dislike, have %.20q", l.fields[2])
		}
		invalid = cmp.Or(l.problem, invalid)
		if invalid == nil {
			return nil
		}

		if first == nil {
			first = fmt.Errorf("no line is valid; line %d: %w", l.number, invalid)
		}
	}

	return fmt.Errorf("%w: %w", ErrFormat, cmp.Or(first, errors.New("it has only a header")))
}

// Export writes the reactions of all pages in the format "csv" or "jsonl".
func Export(file io.Writer, format string, nextPage func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error)) error {
	w := newLineWriter(file, format, fieldNames()...)
	return cmp.Or(w.writeReactions(nextPage, func() {}), w.out.Flush())
}

// ExportAll is like Export, but writes all reactions, and then a line for each disabled or deleted video.
// It calls progress for each reaction.
func ExportAll(ctx context.Context, store *sqlstore.Store, file io.Writer, format string, progress func()) error {
	w := newLineWriter(file, format, fieldNames()...)
	err := w.writeReactions(func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error) { return store.ListAll(ctx, after) }, progress)
	if err == nil {
		err = w.writeStates(ctx, store)
	}

	return cmp.Or(err, w.out.Flush())
}

// lineWriter writes CSV or JSON lines. The caller must flush out.
type lineWriter struct {
	out   *bufio.Writer
	table *csv.Writer // uses out as its buffer; nil for JSON lines
}

func newLineWriter(file io.Writer, format string, header ...string) lineWriter {
	w := lineWriter{out: bufio.NewWriter(file)}
	if format == "csv" {
		w.table = csv.NewWriter(w.out)
		_ = w.table.Write(header) // Flush returns the error
	}
	return w
}

// write writes object as JSON, or values as CSV. In CSV an id such as NULL needs quotes, or an import would
// read it as no value. Package csv cannot add these quotes.
func (w lineWriter) write(object any, values ...string) error {
	if w.table == nil {
		return json.NewEncoder(w.out).Encode(object)
	}
	if !slices.ContainsFunc(values, isNull) {
		return w.table.Write(values)
	}

	for i, value := range values {
		values[i] = `"` + strings.ReplaceAll(value, `"`, `""`) + `"`
	}
	_, err := fmt.Fprintln(w.out, strings.Join(values, ","))
	return err
}

// exportedReaction is one JSON line of an export.
type exportedReaction struct {
	Time     string `json:"created_at"`
	Reaction string `json:"reaction"`
	User     string `json:"user_id"`
	Video    string `json:"video_id"`
}

func (w lineWriter) writeReaction(user string, video storage.VideoID, reaction string, at time.Time) error {
	r := exportedReaction{at.UTC().Format(time.RFC3339Nano), reaction, user, string(video)}
	return w.write(r, r.User, r.Video, r.Reaction, r.Time)
}

func (w lineWriter) writeReactions(nextPage func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error), progress func()) error {
	return sqlstore.WalkPages(nextPage, func(e sqlstore.ListEntry) error {
		if e.Reaction == storage.None {
			return nil
		}
		progress()
		return w.writeReaction(storage.DecodeUserID(e.User), e.Video, e.Reaction.String(), e.UpdatedAt)
	})
}
