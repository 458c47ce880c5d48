package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage/storagetest"
)

// interruptingWriter records a command's output, and interrupts the command at its first write.
type interruptingWriter struct {
	text      strings.Builder
	interrupt context.CancelFunc
}

func (w *interruptingWriter) Write(p []byte) (int, error) {
	w.interrupt()
	return w.text.Write(p)
}

func TestInterruptedCommandsPrintTotals(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "on CockroachDB, snapshots lag behind the writes of this test")
	url, dir := storagetest.URL(t), t.TempDir()
	writeCSV := func(name, lines string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte("user_id,video_id,reaction,created_at\n"+lines), 0o600))
		return path
	}
	var likes strings.Builder
	for length := 1; length <= 128; length++ { // enough to fill the buffer of an export
		likes.WriteString("ann," + strings.Repeat("v", length) + ",LIKE,2024-05-01\n")
	}
	status, _, stderr := invoke(t, "import", writeCSV("good.csv", likes.String()), "--database-url", url)
	require.Equal(t, cli.StatusOK, status, stderr)
	storagetest.Exec(t, storagetest.Conn(t, url), "UPDATE counter_shards SET likes = 2 WHERE video_id = 'vv'")

	for want, args := range map[string][]string{
		`0 videos checked, 0 differ\nlikewise: interrupted\n$`:                          {"verify", "--all"},
		`2 videos checked, 1 wrong\nlikewise: interrupted; continue with --after=vv\n$`: {"reconcile", "--all", "--dry-run"},
		`\n\d+ reactions exported\nlikewise: interrupted\n$`:                            {"export"},
		`1 rejected, .* s\nlikewise: interrupted; repeat the command`:                   {"import", writeCSV("bad.csv", "bob,v,LOVE,\nbob,v,LIKE,\n")},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		out := &interruptingWriter{interrupt: cancel}
		require.Equal(t, cli.StatusFailed, run(ctx, append(args, "--database-url", url), cli.Streams{Out: out, Err: out}), args)
		require.Regexp(t, want, out.text.String())
	}
}
