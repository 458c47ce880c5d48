package sqlstore_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/jobtest"
)

// R44: a starting node opens its connections before the first request, and writes no rows.
func TestPrewarmOpensConnectionsWithoutWriting(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it counts sessions in pg_stat_activity")
	url := storagetest.URL(t)
	s := storagetest.Open(t, url, func(c *sqlstore.Config) { c.Committer.Workers = 3 })
	conn, prewarmed := storagetest.Conn(t, url), make(chan error, 1)
	jobtest.Exec(t, conn, "BEGIN; SELECT 1 FROM slots FOR UPDATE") // the lock makes the transactions slow, as a distant database does
	go func() { prewarmed <- s.Prewarm(t.Context()) }()
	jobtest.Until(t, "three transactions wait", func() bool {
		return count(t, url, "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'") >= 3
	})
	jobtest.Exec(t, conn, "ROLLBACK")
	require.NoError(t, <-prewarmed)
	const loggedIn = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = "
	require.GreaterOrEqual(t, count(t, url, loggedIn+"'likewise-write'"), int64(3), "one for each worker")
	require.Positive(t, count(t, url, loggedIn+"'likewise-read'"))
	for _, table := range []string{"reactions", "changes", "counter_shards", "idempotency"} {
		require.Zero(t, count(t, url, "SELECT count(*) FROM "+table), table)
	}
	require.Empty(t, anomalies(t, url))
}
