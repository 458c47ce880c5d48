package sqlstore_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

// lastHeartbeat returns the time of the last heartbeat, or the Unix epoch if there is none.
func lastHeartbeat(t *testing.T, conn *pgx.Conn) (beat time.Time) {
	t.Helper()
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT coalesce(max(beat_at), 'epoch') FROM heartbeat WHERE name = 'primary'").Scan(&beat))
	return beat
}

// Two sessions update the heartbeat row at once. After waiting for the row lock, the second UPDATE must see that the
// first has just stored a fresh time, and must skip its own write.
func TestConcurrentHeartbeatUpdateIsSkipped(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "there is no heartbeat on CockroachDB")
	texts, err := sqldb.Scope{Dialect: sqldb.PostgreSQL.Traits()}.Statements()
	require.NoError(t, err)
	url := storagetest.URL(t)
	first, second, observer := storagetest.Conn(t, url), storagetest.Conn(t, url), storagetest.Conn(t, url)
	storagetest.Exec(t, observer, "INSERT INTO heartbeat (name, beat_at) VALUES ('primary', now() - INTERVAL '1 hour')")

	late, err := second.Begin(t.Context())
	require.NoError(t, err)
	var now time.Time
	require.NoError(t, late.QueryRow(t.Context(), "SELECT now()").Scan(&now))
	written := now.Add(-100 * time.Millisecond)
	tx, err := first.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "UPDATE heartbeat SET beat_at = $1", written)
	require.NoError(t, err)
	waited := make(chan error, 1)
	go func() {
		_, err := late.Exec(t.Context(), texts["beat_heartbeat"])
		waited <- err
	}()
	awaitLockWaits(t, url, 1)
	require.NoError(t, tx.Commit(t.Context()))
	require.NoError(t, <-waited)
	require.NoError(t, late.Commit(t.Context()))
	require.Equal(t, written.UTC(), lastHeartbeat(t, observer).UTC())

	storagetest.Exec(t, observer, "UPDATE heartbeat SET beat_at = beat_at - INTERVAL '400 milliseconds'")
	storagetest.Exec(t, second, texts["beat_heartbeat"])
	require.True(t, lastHeartbeat(t, observer).After(written), "an old heartbeat is updated")
}

// Blocked admin calls that use up the admin pool do not stop the heartbeat.
func TestBlockedAdminCallsDoNotStopHeartbeat(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "there is no heartbeat on CockroachDB")
	url := storagetest.URL(t)
	store := storagetest.Open(t, url)
	release := holdHead(t, url, 0)
	ended := make(chan error, 6)
	for range cap(ended) {
		go func() {
			_, err := store.SetVideoState(t.Context(), "cat", storage.VideoDisabled)
			ended <- err
		}()
	}
	awaitLockWaits(t, url, int(store.DB.Admin.Config().MaxConns))
	watcher := storagetest.Conn(t, url)
	storagetest.Exec(t, watcher, "DELETE FROM heartbeat")
	wait.Until(t, "the node writes a new heartbeat", func() bool { return storagetest.Number(t, watcher, "SELECT count(*) FROM heartbeat") > 0 })
	release()
	for range cap(ended) {
		require.NoError(t, <-ended)
	}
}
