package storagetest

import (
	"context"
	"os"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/process"
	"likewise/e2e/harness/wait"
	"likewise/storage/sqlstore"
)

const jobDatabaseVariable = "LIKEWISE_JOB_DATABASE_URL"

// MainWithJob is a package's TestMain. In a process that StartJob created, it runs job instead of the tests.
func MainWithJob(m *testing.M, job func(context.Context, *sqlstore.Store)) {
	url := os.Getenv(jobDatabaseVariable)
	if url == "" {
		Main(m)
		return
	}

	ctx := context.Background()
	store, err := sqlstore.Open(ctx, sqlstore.Config{URL: url})
	if err != nil {
		panic(err) //nolint:forbidigo // the parent test has just opened this database
	}
	job(ctx, store)
}

// StartJob runs the background job under test in a child process, so that the test can stop or kill the job.
func StartJob(tb testing.TB, url string) *process.Process {
	tb.Helper()
	self, err := os.Executable()
	require.NoError(tb, err)

	child, err := process.Start(process.Spec{Path: self, Env: append(os.Environ(), jobDatabaseVariable+"="+url), Output: os.Stderr})
	require.NoError(tb, err)
	tb.Cleanup(child.Kill)
	return child
}

// StopInTransaction starts the background job under test in a child process, and sends it SIGSTOP in
// the middle of a transaction. To catch that moment, it runs the SQL in lock, waits until the job
// blocks on the locked rows, and unlocks them after the signal. No other job may wait for these rows.
func StopInTransaction(tb testing.TB, url, lock string) *process.Process {
	tb.Helper()
	return signalInTransaction(tb, url, lock, syscall.SIGSTOP)
}

// KillInTransaction starts the background job under test in a child process, and kills it in the middle of a
// transaction. lock is SQL that locks rows which the job needs; the job is killed while it waits for these rows.
func KillInTransaction(tb testing.TB, url, lock string) *process.Process {
	tb.Helper()
	return signalInTransaction(tb, url, lock, syscall.SIGKILL)
}

func signalInTransaction(tb testing.TB, url, lock string, signal syscall.Signal) *process.Process {
	tb.Helper()
	NeedsPostgreSQL(tb, "it reads lock waits from pg_locks")
	conn := Conn(tb, url)
	Exec(tb, conn, "BEGIN; "+lock)
	child := StartJob(tb, url)
	UntilBlocking(tb, conn)
	require.NoError(tb, child.Signal(signal))
	if signal == syscall.SIGSTOP { // SIGSTOP is asynchronous, so wait until all threads of the child have stopped
		require.NoError(tb, process.AwaitStop(tb.Context(), child.Pid()))
	}
	Exec(tb, conn, "ROLLBACK")
	return child
}

// UntilBlocking waits until another session waits for a lock that conn holds.
func UntilBlocking(tb testing.TB, conn *pgx.Conn) {
	tb.Helper()
	wait.Until(tb, "the job waits for the lock", func() bool {
		return Number(tb, conn, "SELECT count(*) FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))") > 0
	})
}

// Number runs a query that returns one number.
func Number(tb testing.TB, conn *pgx.Conn, sql string, args ...any) (n int64) {
	tb.Helper()
	require.NoError(tb, conn.QueryRow(tb.Context(), sql, args...).Scan(&n))
	return n
}

// Backlog returns how many change log entries are not yet added to the counts.
func Backlog(tb testing.TB, conn *pgx.Conn) int64 {
	tb.Helper()
	return Number(tb, conn, `SELECT coalesce(sum(s.next_offset - c.next_offset), 0)::INT8
		FROM slots AS s JOIN cursors AS c USING (slot) WHERE c.name = 'counts' AND s.counts_async`)
}

// Drift waits until all logged changes are counted. It returns how many counter shards then differ
// from their reaction rows. Writes must have stopped.
func Drift(tb testing.TB, conn *pgx.Conn) int64 {
	tb.Helper()
	wait.Within(tb, JobTimeout(), "the projection has caught up", func() bool { return Backlog(tb, conn) == 0 })
	return Number(tb, conn, `SELECT count(*) FROM (SELECT 1 FROM (
			SELECT video_id, counter_slot, likes, dislikes FROM counter_shards
			UNION ALL SELECT video_id, counter_slot, -(reaction = 1)::INT4, -(reaction = 2)::INT4 FROM reactions) AS parts
		GROUP BY video_id, counter_slot HAVING sum(likes) <> 0 OR sum(dislikes) <> 0) AS wrong`)
}
