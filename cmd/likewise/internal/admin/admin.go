// Package admin holds the commands that work directly on the database: verify, reconcile, repairs, import, export,
// restore, user erase and sql.
//
// A long command prints its totals also when it is interrupted, and then exits with [cli.StatusFailed].
package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"text/tabwriter"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage"
)

var errInterrupted = errors.New("interrupted")

// explain prepares the error of a long command for the operator. It returns nil if err is nil.
func explain(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return errInterrupted
	}
	return cli.ExplainDatabase("database-url", err)
}

func newTable(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 0, 0, 2, ' ', 0) }

// checkVideoIDs returns an error for the first invalid id.
func checkVideoIDs(videos ...storage.VideoID) error {
	for _, video := range videos {
		if !video.Valid() {
			return fmt.Errorf("<video>: want %s, have %.40q", storage.VideoIDRule, video)
		}
	}
	return nil
}

// openInput opens a file, or standard input for "-".
func openInput(name string) (*os.File, error) {
	if name == "-" {
		return os.Stdin, nil
	}
	return os.Open(name)
}

// shellQuote quotes a word if a shell would interpret one of its characters.
func shellQuote(word string) string {
	if regexp.MustCompile(`^[\w.:@+,-]+$`).MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
