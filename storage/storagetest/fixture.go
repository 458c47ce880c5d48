package storagetest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/sqlstore"
)

// Database is one test's database, with a running Store and a direct connection. An error in a method fails that test.
type Database struct {
	testing.TB

	URL   string
	Store *sqlstore.Store
	Conn  *pgx.Conn
}

// NewDatabase returns a fresh database with the schema and the topology.
func NewDatabase(tb testing.TB, options ...Option) Database {
	tb.Helper()
	return OpenDatabase(tb, URL(tb), options...)
}

// OpenDatabase connects to an existing database.
func OpenDatabase(tb testing.TB, url string, options ...Option) Database {
	tb.Helper()
	return Database{tb, url, Open(tb, url, options...), Conn(tb, url)}
}

// Exec runs SQL that must succeed.
func (db Database) Exec(sql string, args ...any) { Exec(db, db.Conn, sql, args...) }

// Number runs a query that returns one number.
func (db Database) Number(sql string, args ...any) int { return int(Number(db, db.Conn, sql, args...)) }

// Write commits one write.
func (db Database) Write(video, user string, desired storage.Reaction) storage.Result {
	return Write(db, db.Store, video, user, desired)
}

// Drift returns the number of wrong counter shards: see [Drift].
func (db Database) Drift() int64 { return Drift(db, db.Conn) }

// AwaitSnapshot waits until snapshots see all commits so far: see [AwaitSnapshot].
func (db Database) AwaitSnapshot() { AwaitSnapshot(db, db.Store.DB) }

// SwitchOff disables guards until the test ends. The test must not be parallel.
func SwitchOff(tb testing.TB, guards ...*bool) {
	for _, guard := range guards {
		*guard = false
		tb.Cleanup(func() { *guard = true })
	}
}

// RequireGolden compares text with a file in testdata. LIKEWISE_GOLDEN=write regenerates the file.
func RequireGolden(tb testing.TB, file, text string) {
	tb.Helper()

	path := filepath.Join("testdata", file)
	if os.Getenv("LIKEWISE_GOLDEN") == "write" {
		require.NoError(tb, os.WriteFile(path, []byte(text), 0o600))
	}

	want, err := os.ReadFile(path)
	require.NoError(tb, err)
	require.Equal(tb, string(want), text, "review the difference, then regenerate %s with LIKEWISE_GOLDEN=write", path)
}
