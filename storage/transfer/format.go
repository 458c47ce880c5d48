// Package transfer imports and exports reactions as CSV or JSON lines. It also clears and merges users' reactions.
//
// Each line has the fields user_id, video_id, reaction and created_at. An import is a
// series of ordinary writes, so nodes keep serving, and counts are right at every moment.
package transfer

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"likewise/storage"
	"likewise/storage/sqlstore"
)

// fields holds one reaction of an imported or exported file as text: user id, video id, reaction and time.
type fields [4]string

func fieldNames() fields { return fields{"user_id", "video_id", "reaction", "created_at"} }

// otherNames returns alternative column names that an import accepts, because sites' own tables often
// use them.
func otherNames() fields { return fields{"user_id", "item_id", "value", "created_at"} }

// Format says how to read an imported file. The zero value reads an export, and detects the delimiter.
type Format struct {
	// Columns maps a field, such as user_id, to the name of its column or to a position from 1.
	Columns map[string]string
	// Like, Dislike and None list the values of the reaction column.
	Like, Dislike, None []string
	// Delimiter separates the columns.
	Delimiter string
}

// noTime returns the time of a line that has none. It is older than every erasure and every stored reaction.
// An export writes it as 1970-01-01T00:00:00Z, so it survives another import.
func noTime() time.Time { return time.Unix(0, 0) }

// ErrFormat means that a file cannot be read at all.
var ErrFormat = errors.New("want JSON lines, or CSV with the header user_id,video_id,reaction,created_at")

// line is one CSV or JSON record of an imported file. If problem is not nil, the import rejects the
// record.
type line struct {
	number  int
	fields  fields
	problem error
}

// newReader returns a function that reads the next record of a CSV or JSON lines file, or returns
// io.EOF.
func newReader(file io.Reader) (func() (line, error), error) {
	const byteOrderMark = "\uFEFF"
	in := bufio.NewReader(file)
	start, _ := in.Peek(512) // the next read reports any error
	if rest, found := bytes.CutPrefix(start, []byte(byteOrderMark)); found {
		start = rest
		_, _ = in.Discard(len(byteOrderMark))
	}
	if bytes.HasPrefix(bytes.TrimSpace(start), []byte("{")) {
		return jsonReader(in), nil
	}
	return csvReader(csv.NewReader(in))
}

func csvReader(in *csv.Reader) (func() (line, error), error) {
	header, err := in.Read()
	if err != nil {
		return nil, fmt.Errorf("%w: the header cannot be read: %w", ErrFormat, err)
	}
	var columns [len(fields{})]int
	for i, name := range fieldNames() {
		if columns[i] = cmp.Or(slices.Index(header, name)+1, slices.Index(header, otherNames()[i])+1) - 1; columns[i] < 0 {
			return nil, fmt.Errorf("%w: the first line lacks %s", ErrFormat, name)
		}
	}
	return func() (l line, err error) {
		record, err := in.Read()
		if broken, ok := errors.AsType[*csv.ParseError](err); ok {
			if broken.Line > broken.StartLine {
				broken.Err = fmt.Errorf("%w; all lines up to %d are rejected with it", broken.Err, broken.Line)
			}
			return line{number: broken.StartLine, problem: broken.Err}, nil
		}
		if err != nil {
			return l, err
		}
		l.number, _ = in.FieldPos(0)
		for i, column := range columns {
			l.fields[i] = record[column]
		}
		return l, nil
	}, nil
}

func jsonReader(in *bufio.Reader) func() (line, error) {
	number := 0
	return func() (line, error) {
		for {
			text, err := in.ReadBytes('\n')
			if number++; len(bytes.TrimSpace(text)) > 0 && (err == nil || errors.Is(err, io.EOF)) {
				f, problem := parseJSON(text)
				return line{number, f, problem}, nil
			}
			if err != nil {
				return line{}, err
			}
		}
	}
}

// parseJSON reads one imported reaction from a JSON object. Values may be strings or numbers. A number
// keeps its exact digits.
func parseJSON(text []byte) (f fields, err error) {
	var object map[string]json.RawMessage
	if json.Unmarshal(text, &object) != nil || !utf8.Valid(text) {
		return f, errors.New("want one JSON object in UTF-8")
	}
	for i, name := range fieldNames() {
		value, ok := object[name]
		if !ok {
			value = object[otherNames()[i]]
		}
		if json.Unmarshal(value, &f[i]) != nil && json.Unmarshal(value, (*json.Number)(&f[i])) != nil {
			return f, fmt.Errorf("%s: want a string or a number", name)
		}
		if hasLoneSurrogate(value, f[i]) {
			return f, fmt.Errorf("%s: want valid Unicode, have half of a surrogate pair", name)
		}
	}
	return f, nil
}

// hasLoneSurrogate reports whether a JSON string has an escape such as \ud800 without its second half. Package json
// decodes such an escape as U+FFFD, so different ids would become equal.
func hasLoneSurrogate(encoded []byte, decoded string) bool {
	replacements := strings.Count(decoded, "\uFFFD")
	if replacements == 0 {
		return false
	}
	text := strings.ToLower(strings.ReplaceAll(string(encoded), `\\`, "")) // an escaped backslash starts no escape
	return replacements > strings.Count(text, "\uFFFD")+strings.Count(text, `\ufffd`)
}

// toSet validates an imported line and converts it to a write. The caller must fill in the slot.
func (f fields) toSet(now time.Time) (set storage.Set, err error) {
	var ok bool
	if set.User, ok = storage.EncodeUserID(f[0]); !ok {
		return set, errors.New("user_id: want 1 to 255 bytes of UTF-8")
	}
	if set.Video = storage.VideoID(f[1]); !set.Video.Valid() {
		return set, errors.New("video_id: want " + storage.VideoIDRule)
	}
	switch strings.ToUpper(f[2]) {
	case "LIKE", "1":
		set.Desired = storage.Like
	case "DISLIKE", "-1":
		set.Desired = storage.Dislike
	case "NONE":
		set.Desired = storage.None
	default:
		return set, fmt.Errorf("reaction: want LIKE, DISLIKE, 1 or -1, have %.20q", f[2])
	}
	set.Cause = storage.CauseImport
	set.ImportedTime, err = parseTime(f[3], now)
	return set, err
}

// parseTime reads RFC 3339, and the forms that PostgreSQL and MySQL print. Without a zone, the time is in UTC.
func parseTime(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return noTime(), nil
	}
	var layout string // chosen first, because a failed parse costs several successful ones
	switch zone := strings.LastIndexAny(text, "Z+-"); {
	case len(text) <= len(time.DateOnly):
		layout = time.DateOnly
	case zone < len(time.DateOnly):
		layout = "2006-01-02T15:04:05"
	case strings.Contains(text[zone:], ":"):
		layout = time.RFC3339
	case len(text[zone:]) == len("+0200"):
		layout = "2006-01-02T15:04:05Z0700"
	default:
		layout = "2006-01-02T15:04:05Z07"
	}
	t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1))
	if err != nil {
		return t, fmt.Errorf("created_at: want a time such as 2024-05-01T12:00:00Z, have %.40q", text)
	}
	if t.Unix() < 0 || t.After(now) {
		return t, fmt.Errorf("created_at: want a time between 1970 and now, have %.40q", text)
	}
	return t.Truncate(time.Microsecond), nil // as stored, so that a second import finds the same time
}

// Export writes the reactions of all pages in the format "csv" or "jsonl". It calls progress for each reaction.
func Export(file io.Writer, format string, nextPage func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error), progress func()) error {
	out, names := bufio.NewWriter(file), fieldNames()
	table, objects := csv.NewWriter(out), json.NewEncoder(out)
	if format == "csv" {
		_ = table.Write(names[:]) // Flush returns the error
	}
	err := sqlstore.WalkPages(nextPage, func(e sqlstore.ListEntry) error {
		if e.Reaction == storage.None {
			return nil
		}
		progress()
		f := fields{storage.DecodeUserID(e.User), string(e.Video), e.Reaction.String(), e.UpdatedAt.UTC().Format(time.RFC3339Nano)}
		if format == "csv" {
			return table.Write(f[:])
		}
		return objects.Encode(map[string]string{names[0]: f[0], names[1]: f[1], names[2]: f[2], names[3]: f[3]})
	})
	table.Flush()
	return cmp.Or(err, out.Flush())
}
