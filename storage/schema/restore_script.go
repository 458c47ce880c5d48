package schema

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// copyBatchBytes is the size at which copyRows sends the rows that it has read.
const copyBatchBytes = 4 << 20

var (
	// ignoredLinePattern matches an empty line, a comment, and the two commands that pg_restore adds for psql.
	ignoredLinePattern = regexp.MustCompile(`^(\n|--|\\(un)?restrict )`)

	// copyPattern matches a COPY whose rows follow in the script. It admits no program, no file and no second statement.
	copyPattern = regexp.MustCompile(`^COPY [\w."]+ \([^;()]+\) FROM stdin;\n$`)

	// statementPattern is the allowlist for a backup's statements other than COPY: what pg_restore writes for
	// tables, views and indexes. It keeps a tampered backup from committing early, or from planting a function or
	// trigger for a privileged role to run.
	statementPattern = regexp.MustCompile(
		`^(SET \w+ = |SELECT pg_catalog\.set_config\(|(CREATE|ALTER) (UNIQUE |UNLOGGED )?(TABLE|VIEW|INDEX) |INSERT INTO )`)
)

// runScript sends the SQL that pg_restore printed to the server. It does not use psql, because psql would execute
// shell commands (\!) that an attacker has inserted into the backup.
func runScript(ctx context.Context, conn *pgconn.PgConn, script *bufio.Reader) error {
	for {
		statement, err := readStatement(script)
		if errors.Is(err, io.EOF) && statement == "" {
			return nil
		}
		if err != nil {
			return err
		}

		switch {
		case copyPattern.MatchString(statement):
			err = copyRows(ctx, conn, statement, script)
		case statementPattern.MatchString(statement):
			// ExecParams uses the extended protocol, in which the server refuses a second statement in the same text.
			_, err = conn.ExecParams(ctx, statement, nil, nil, nil, nil).Close()
		default:
			err = errors.New("unexpected statement: the backup may have been edited")
		}
		if err != nil {
			return fmt.Errorf("%.60q: %w", firstLine(statement), err)
		}
	}
}

// readStatement reads up to the next line that ends with a semicolon.
func readStatement(script *bufio.Reader) (string, error) {
	var statement string
	for {
		line, err := script.ReadString('\n')
		if statement != "" || !ignoredLinePattern.MatchString(line) {
			statement += line
		}
		if err != nil || strings.HasSuffix(statement, ";\n") {
			return statement, err
		}
	}
}

// copyRows reads the rows that follow a COPY statement, and runs the statement once for each batch of rows.
func copyRows(ctx context.Context, conn *pgconn.PgConn, statement string, script *bufio.Reader) error {
	var batch bytes.Buffer
	for {
		line, err := script.ReadString('\n')
		if err != nil {
			return err
		}

		isEnd := line == "\\.\n"
		if isEnd || batch.Len() >= copyBatchBytes {
			_, err = conn.CopyFrom(ctx, &batch, statement) // empties the batch
		}
		if isEnd || err != nil {
			return err
		}

		batch.WriteString(line)
	}
}
