package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// PrintJSON prints v as indented JSON. It prints a protobuf message as the API does, zero values included.
func PrintJSON(w io.Writer, v any) error {
	if message, ok := v.(proto.Message); ok {
		raw, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(message)
		if err != nil {
			return fmt.Errorf("encode the reply: %w", err)
		}
		v = json.RawMessage(raw)
	}

	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)

	return encoder.Encode(v)
}

// Plural returns a number and a noun, such as "1 like" or "2 likes".
func Plural[N int | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// WithCommas formats a number with thousands separators.
func WithCommas[T ~int | ~int64](n T) string {
	text := strconv.FormatInt(int64(n), 10)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}

	return text
}

// FormatID returns a video id for a terminal. It quotes an id that has a space, a quotation mark or an invisible
// character. Users choose ids, and a character such as U+202E would reverse the rest of the line.
func FormatID[ID ~string](id ID) string {
	if strings.ContainsFunc(string(id), func(r rune) bool { return r == ' ' || r == '"' || !strconv.IsPrint(r) }) {
		return strconv.Quote(string(id))
	}
	return string(id)
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// Progress is a progress bar on standard error. It draws only on a terminal.
type Progress struct{ bar *progressbar.ProgressBar }

// NewProgress draws the progress bar of a task at once, because the first step can take seconds.
// A total of -1 means that the total is unknown.
func NewProgress(std Streams, task string, total int64) Progress {
	p := Progress{progressbar.NewOptions64(total,
		progressbar.OptionSetWriter(std.Err),
		progressbar.OptionSetVisibility(IsTerminal(std.Err)),
		progressbar.OptionSetDescription(task),
		progressbar.OptionShowCount(),
		progressbar.OptionClearOnFinish(),
		progressbar.OptionThrottle(100*time.Millisecond),
		progressbar.OptionSetSpinnerChangeInterval(0),
	)}
	p.Set(0)

	return p
}

// Add adds n to the finished work.
func (p Progress) Add(n int) { _ = p.bar.Add(n) }

// Set sets the amount of finished work.
func (p Progress) Set(n int64) { _ = p.bar.Set64(n) }

// Clear erases the bar, so that the caller can print a line. The next Add or Set draws the bar again.
func (p Progress) Clear() { _ = p.bar.Clear() }
