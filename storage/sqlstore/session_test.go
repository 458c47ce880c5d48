package sqlstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage/internal/pgsession"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// show returns the value of a setting in a session of the pool.
func show(t *testing.T, pool *pgsession.Pool, setting string) (value string) {
	t.Helper()
	require.NoError(t, pool.QueryRow(t.Context(), "SHOW "+setting).Scan(&value))
	return value
}

// R43: a node without configured timeouts lets the database end its stalled transactions within seconds.
func TestDefaultTimeoutsReachSessions(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "write sessions on CockroachDB have another lock timeout")
	url := storagetest.URL(t)
	s := storagetest.Open(t, url, func(c *sqlstore.Config) {
		long := c.Timeouts
		c.Timeouts = sqldb.DefaultTimeouts()
		c.Timeouts.Connect, c.Timeouts.Ping = long.Connect, long.Ping
	})
	require.Equal(t, "2s", show(t, s.DB.Writes, "idle_in_transaction_session_timeout"))
	require.Equal(t, "4s", show(t, s.DB.Writes, "statement_timeout"))
	require.Equal(t, "1500ms", show(t, s.DB.Writes, "lock_timeout"))
	// Read reset_val instead of using SHOW, which returns 0 for tcp_user_timeout if PostgreSQL was built without that
	// socket option.
	var sent string
	require.NoError(t, s.DB.Writes.QueryRow(t.Context(), "SELECT reset_val FROM pg_settings WHERE name = 'tcp_user_timeout'").Scan(&sent))
	require.Equal(t, "3000", sent)
	require.Equal(t, "3s", show(t, s.DB.Admin, "lock_timeout"))
	require.Equal(t, "4s", show(t, s.DB.Reads, "statement_timeout"))
	require.Equal(t, sqldb.DefaultTimeouts(), sqlstore.WithDefaults(sqlstore.Config{}).Timeouts)
}

// An operator may configure a database to acknowledge commits before they are on disk. Write
// sessions override that setting, but keep a stricter one.
func TestWriteSessionsForceSynchronousCommit(t *testing.T) {
	t.Parallel()
	for configured, want := range map[string]string{"off": "on", "remote_apply": "remote_apply"} {
		t.Run(configured, func(t *testing.T) {
			t.Parallel()
			url := storagetest.URL(t)
			conn := storagetest.Conn(t, url)
			storagetest.Exec(t, conn, "ALTER DATABASE "+conn.Config().Database+" SET synchronous_commit = "+configured)
			require.Equal(t, want, show(t, open(t, url).DB.Writes, "synchronous_commit"))
		})
	}
}

// R44: a starting node opens its connections before the first request, and writes no rows.
func TestPrewarmOpensConnectionsWithoutWriting(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it counts sessions in pg_stat_activity")
	url := storagetest.URL(t)
	s := storagetest.Open(t, url, func(c *sqlstore.Config) { c.Committer.Workers = 3 })
	conn, prewarmed := storagetest.Conn(t, url), make(chan error, 1)
	storagetest.Exec(t, conn, "BEGIN; SELECT 1 FROM slots FOR UPDATE") // the lock makes the transactions slow, as a distant database does
	go func() { prewarmed <- s.Prewarm(t.Context()) }()
	awaitLockWaits(t, url, 3)
	storagetest.Exec(t, conn, "ROLLBACK")
	require.NoError(t, <-prewarmed)
	const loggedIn = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = "
	require.GreaterOrEqual(t, storagetest.Number(t, conn, loggedIn+"'likewise-write'"), int64(3), "one for each worker")
	require.Positive(t, storagetest.Number(t, conn, loggedIn+"'likewise-read'"))
	for _, table := range []string{"reactions", "changes", "counter_shards", "idempotency"} {
		require.Zero(t, storagetest.Number(t, conn, "SELECT count(*) FROM "+table), table)
	}
	storagetest.Audit(t, url)
}

func TestConfigRejectsPartlyFilledTimeouts(t *testing.T) {
	t.Parallel()
	cfg := sqlstore.Config{URL: "postgres://db/likewise", Timeouts: sqldb.Timeouts{Read: time.Second}}
	require.ErrorContains(t, cfg.Validate(), "Timeouts")
}
