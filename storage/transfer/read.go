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
	"iter"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// peekBytes is the longest first line from which an import detects the format of a file.
const peekBytes = 64 << 10

// line is one record of an imported file. If problem is not nil, the import rejects the record.
type line struct {
	number  int
	fields  fields
	problem error
	header  []string // the names of all the file's columns, or nil
}

// record is a line of a delimited file, before the import picks its columns. A NULL is an empty value.
type record struct {
	line
	values []string
}

// lines yields all records of a file from its start, or stops at an error.
func (f Format) lines(file io.ReaderAt, columns []column) iter.Seq2[line, error] {
	return func(yield func(line, error) bool) {
		next, err := f.newReader(io.NewSectionReader(file, 0, math.MaxInt64), columns)
		if err != nil {
			yield(line{}, err)
			return
		}

		for {
			l, err := next()
			if errors.Is(err, io.EOF) {
				return
			}
			if !yield(l, err) || err != nil {
				return
			}
		}
	}
}

// newReader returns a function that reads the given columns from the file's next record, or returns io.EOF.
func (f Format) newReader(file io.Reader, columns []column) (func() (line, error), error) {
	in := bufio.NewReaderSize(transform.NewReader(file, unicode.BOMOverride(transform.Nop)), peekBytes)
	peeked, err := in.Peek(peekBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}

	start := strings.TrimLeft(string(peeked), " \r\n")
	if cause := unreadable(start); cause != "" {
		return nil, fmt.Errorf("%w: %s", ErrFormat, cause)
	}
	if !strings.Contains(start, "\n") { // Excel for Mac ends lines with a carriage return alone
		in = bufio.NewReader(returnsAsNewlines{in})
		start = strings.ReplaceAll(start, "\r", "\n")
	}

	first, _, _ := strings.Cut(start, "\n")
	if regexp.MustCompile(`^\{\s*("|$)`).MatchString(first) { // a GUID also starts with a brace
		return f.jsonReader(in, start, columns)
	}

	f.Delimiter = cmp.Or(strings.ReplaceAll(f.Delimiter, `\t`, "\t"), detectDelimiter(first))
	if f.Quoting == "backslash" || f.Quoting == "none" || utf8.RuneCountInString(f.Delimiter) > 1 {
		return f.tableReader(f.unquotedRecords(in), columns)
	}
	return f.tableReader(f.csvRecords(in, first), columns)
}

// unreadable recognizes, by their start, the files that operators mistake for CSV. It returns advice, or "".
func unreadable(start string) string {
	for _, kind := range [][2]string{
		{`^$`, "it is empty"},
		{`^PK\x03\x04`, "it is a ZIP archive or a spreadsheet: unpack it, or save it as CSV"},
		{`^PGDMP`, "it is an archive of pg_dump: load it with pg_restore, and export the table with psql --csv"},
		{`^SQLite format`, "it is an SQLite database: export the table with sqlite3 -csv -header"},
		{`^.*\x00`, "it is compressed, binary, or UTF-16 without a byte order mark: unpack it, or export it as CSV in UTF-8"},
		{`^\[\s*[{\]]`, "it is a JSON array: convert it to JSON lines with jq -c '.[]'"},
		{`^<(\?xml|.*>\s*(\n|$))`, "it is XML or HTML: convert its rows to CSV, for example with xmlstarlet sel"},
		{`^COPY .* FROM stdin`, "it is a COPY block of pg_dump: load it with psql, and export the table with psql --csv"},
		{`^(--\s|/\*|((?i:INSERT INTO|CREATE TABLE)|PRAGMA|SET|CREATE|DROP) |BEGIN[ ;])`, "it is an SQL dump: load it, and export the table as CSV"},
		{`^(.*\n)?[-+ ]*---[-+ ]*\r?\n`, "it is a table padded for the screen: use psql --csv, mysql --batch or sqlite3 -csv"},
	} {
		if regexp.MustCompile(kind[0]).MatchString(start) {
			return kind[1]
		}
	}
	return ""
}

type returnsAsNewlines struct{ io.Reader }

func (r returnsAsNewlines) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	copy(p, bytes.ReplaceAll(p[:n], []byte("\r"), []byte("\n")))
	return n, err
}

// detectDelimiter returns the most frequent delimiter outside quotes. A tab always wins, because values rarely contain one.
func detectDelimiter(first string) string {
	first = regexp.MustCompile(`"[^"]*"`).ReplaceAllString(first, "")
	if strings.Contains(first, "\t") {
		return "\t"
	}
	return slices.MaxFunc([]string{";", ",", "|", "::"}, func(a, b string) int { return strings.Count(first, a) - strings.Count(first, b) })
}

// isNull reports whether an unquoted value is the NULL of a database's export.
func isNull(value string) bool { return value == `\N` || value == "NULL" }

func (f Format) csvRecords(file io.Reader, first string) func() (record, error) {
	// Keep the raw input to tell NULL from "NULL": encoding/csv does not report whether a value was quoted.
	var unread bytes.Buffer
	in := csv.NewReader(io.TeeReader(file, &unread))
	in.Comma, _ = utf8.DecodeRuneInString(f.Delimiter)
	in.FieldsPerRecord = -1
	in.ReuseRecord = true
	// Leading spaces can be part of an id. So trim them only if the first line has a space after every delimiter, as
	// in "a, b, c".
	in.TrimLeadingSpace = f.Delimiter != "\t" && strings.Contains(first, f.Delimiter) &&
		strings.Count(first, f.Delimiter) == strings.Count(first, f.Delimiter+" ")

	return func() (r record, err error) {
		offset := in.InputOffset()
		r.values, err = in.Read()
		text := unread.Next(int(in.InputOffset() - offset))

		if broken, ok := errors.AsType[*csv.ParseError](err); ok {
			r.number = broken.StartLine
			r.problem = fmt.Errorf("%w; see --quoting", broken.Err)
			if broken.Line > broken.StartLine {
				r.problem = fmt.Errorf("want a closing quote, have none up to line %d; all these lines are rejected", broken.Line)
			}
			return r, nil
		}
		if err != nil {
			return r, err
		}

		r.number, _ = in.FieldPos(0)
		for i, value := range r.values {
			if isNull(value) && !bytes.Contains(text, []byte(`"`+value+`"`)) {
				r.values[i] = ""
			}
		}
		return r, nil
	}
}

// unquotedRecords reads lines in which a quote is an ordinary character.
func (f Format) unquotedRecords(in *bufio.Reader) func() (record, error) {
	unescape := strings.NewReplacer(`\\`, `\`, `\t`, "\t", `\n`, "\n", `\r`, "\r", `\b`, "\b", `\f`, "\f", `\v`, "\v", `\0`, "\x00", `\`, "")
	endsInEscape := func(text string) bool {
		return f.Quoting == "backslash" && (len(text)-len(strings.TrimRight(text, `\`)))%2 == 1
	}
	next := textLines(in)

	return func() (r record, err error) {
		var text string
		r.number, text, err = next()
		for err == nil && endsInEscape(text) { // MySQL puts a backslash before a value's line ends and delimiters
			var more string
			_, more, err = next()
			if errors.Is(err, io.EOF) {
				r.problem = errors.New("the file ends after a backslash")
				return r, nil
			}
			text += "\n" + more
		}

		value := ""
		for part := range strings.SplitSeq(text, f.Delimiter) {
			value += part
			switch {
			case endsInEscape(value):
				value += f.Delimiter
				continue
			case isNull(value):
				value = ""
			case f.Quoting == "backslash":
				value = unescape.Replace(value)
			}

			r.values = append(r.values, value)
			value = ""
		}
		return r, err
	}
}

// textLines returns a function that reads the next line that is not blank, without its line end.
func textLines(in *bufio.Reader) func() (number int, text string, err error) {
	number := 0
	return func() (int, string, error) {
		for {
			text, err := in.ReadString('\n')
			number++

			if strings.TrimSpace(text) != "" && (err == nil || errors.Is(err, io.EOF)) {
				return number, strings.TrimRight(text, "\r\n"), nil
			}
			if err != nil {
				return 0, "", err
			}
		}
	}
}

// tableReader picks columns from the records of a delimited file.
func (f Format) tableReader(next func() (record, error), columns []column) (func() (line, error), error) {
	first, err := next()
	if err = cmp.Or(err, first.problem); err != nil {
		return nil, fmt.Errorf("%w: the first line: %w", ErrFormat, err)
	}

	positions, err := f.locate(first.values, columns)
	if err != nil {
		return nil, err
	}

	firstIsRead, err := f.isHeader(first.values, columns)
	if err != nil {
		return nil, err
	}

	var header []string // kept to skip repeated header lines, as in concatenated files
	if firstIsRead {
		header = slices.Clone(first.values)
	}
	footer := regexp.MustCompile(`^\(\d+ rows?\)$`) // psql ends its output with a line such as "(3 rows)"
	holdsNoData := func(values []string) bool {
		return !slices.ContainsFunc(values, isSet) || slices.Equal(values, header) || len(values) == 1 && footer.MatchString(values[0])
	}

	return func() (line, error) {
		if !firstIsRead {
			firstIsRead = true
			return f.pick(first, columns, positions), nil
		}

		r, err := next()
		for err == nil && r.problem == nil && holdsNoData(r.values) {
			r, err = next()
		}
		r.header = header

		if len(r.values) != len(first.values) && r.problem == nil {
			r.problem = fmt.Errorf("want %d columns as in the first line, have %d", len(first.values), len(r.values))
		}
		if err != nil || r.problem != nil {
			return r.line, err
		}
		return f.pick(r, columns, positions), nil
	}, nil
}

func isSet(value string) bool { return value != "" }

func (f Format) pick(r record, columns []column, positions []int) line {
	for i, position := range positions {
		r.fields[i] = columns[i].absent
		if position >= 0 {
			r.fields[i] = r.values[position]
		}

		// A backslash may be an escape or a literal character. Reject the line, because a wrong guess would change
		// an id.
		if f.Delimiter == "\t" && f.Quoting == "" && strings.Contains(r.fields[i], `\`) {
			r.problem = errors.New("a backslash is ambiguous: add --quoting backslash for PostgreSQL and MySQL, or --quoting csv for a spreadsheet")
		}
	}
	return r.line
}

// jsonReader returns a function that reads the next JSON line. start is the beginning of the file. The keys of the
// first valid object in start serve as the column names.
func (f Format) jsonReader(in *bufio.Reader, start string, columns []column) (func() (line, error), error) {
	var keys []string
	for text := range strings.Lines(start) {
		if object, _ := parseObject(text); len(object) > 0 { // a crash can cut the first line of a backup short
			keys = slices.Sorted(maps.Keys(object))
			break
		}
	}
	if keys == nil {
		return nil, fmt.Errorf("%w: want each JSON object on one line, in UTF-8: convert it with jq -c", ErrFormat)
	}

	positions, err := f.locate(keys, columns)
	if err != nil {
		return nil, err
	}

	next := textLines(in)
	return func() (line, error) {
		number, text, err := next()
		if err != nil {
			return line{}, err
		}

		object, problem := parseObject(text)
		l := line{number: number, problem: problem, header: keys}

		var added []string // later objects may have keys that the first one omits
		for key := range object {
			if !slices.Contains(keys, key) {
				added = append(added, key)
			}
		}
		slices.Sort(added)

		for i, c := range columns {
			names := keys
			position := positions[i]
			if _, dropped := f.Columns[c.names[0]]; position < 0 && !dropped && added != nil {
				names = added
				position = indexOfName(added, c.names...)
			}
			if position < 0 {
				l.fields[i] = c.absent
				continue
			}

			l.fields[i], problem = jsonText(object[names[position]])
			if problem != nil {
				l.problem = fmt.Errorf("%s: %w", c.names[0], problem)
			}
		}
		return l, nil
	}, nil
}

func parseObject(text string) (object map[string]json.RawMessage, err error) {
	if json.Unmarshal([]byte(text), &object) != nil || !utf8.ValidString(text) {
		return nil, errors.New("want one JSON object in UTF-8")
	}
	return object, nil
}

// jsonText returns a JSON value as text. A number keeps its exact digits, and null is empty.
func jsonText(value json.RawMessage) (text string, err error) {
	switch {
	case value == nil:
		return "", nil
	case value[0] == '{' || value[0] == '[':
		return "", errors.New("want a string, a number or a boolean")
	case value[0] != '"' && value[0] != 'n':
		return string(value), nil
	}

	err = json.Unmarshal(value, &text)
	if hasLoneSurrogate(value, text) {
		return "", errors.New("want valid Unicode, have half of a surrogate pair")
	}
	return text, err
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
