package sqlstore_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/pgproxy"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// lastHeartbeat returns the time of the last heartbeat, or the Unix epoch if there is none.
func lastHeartbeat(t *testing.T, conn *pgx.Conn) (beat time.Time) {
	t.Helper()
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT coalesce(max(beat_at), 'epoch') FROM heartbeat WHERE name = 'primary'").Scan(&beat))
	return beat
}

// A heartbeat update that waited for a concurrent update checks the newly committed heartbeat,
// not the older one in its snapshot. It therefore writes nothing.
func TestConcurrentHeartbeatUpdateIsSkipped(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "there is no heartbeat on CockroachDB")
	texts, err := sqlstore.Statements()
	require.NoError(t, err)
	url := storagetest.URL(t)
	first, second, observer := storagetest.Conn(t, url), storagetest.Conn(t, url), storagetest.Conn(t, url)
	_, err = observer.Exec(t.Context(), "INSERT INTO heartbeat (name, beat_at) VALUES ('primary', now() - INTERVAL '1 hour')")
	require.NoError(t, err)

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
	until(t, func() bool { return waitsForLock(t, url) }, "the second update waits for the first")
	require.NoError(t, tx.Commit(t.Context()))
	require.NoError(t, <-waited)
	require.NoError(t, late.Commit(t.Context()))
	require.Equal(t, written.UTC(), lastHeartbeat(t, observer).UTC())

	_, err = observer.Exec(t.Context(), "UPDATE heartbeat SET beat_at = beat_at - INTERVAL '400 milliseconds'")
	require.NoError(t, err)
	_, err = second.Exec(t.Context(), texts["beat_heartbeat"])
	require.NoError(t, err)
	require.True(t, lastHeartbeat(t, observer).After(written), "an old heartbeat is updated")
}

// Ten concurrent admin calls that are all blocked do not stop the heartbeat.
func TestBlockedAdminCallsDoNotStopHeartbeat(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "there is no heartbeat on CockroachDB")
	url := storagetest.URL(t)
	registry := prometheus.NewRegistry()
	store := storagetest.Open(t, url, func(c *sqlstore.Config) { c.Registerer = registry })
	release := holdHead(t, url, 0)
	ended := make(chan error, 10)
	for range cap(ended) {
		go func() {
			_, err := store.SetVideoState(t.Context(), "cat", storage.VideoDisabled)
			ended <- err
		}()
	}
	watcher := storagetest.Conn(t, url)
	waiting := "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'likewise-admin' AND wait_event_type = 'Lock'"
	until(t, func() bool {
		var n int
		require.NoError(t, watcher.QueryRow(t.Context(), waiting).Scan(&n))
		return n == 5 // the size of the admin pool
	}, "every admin connection waits for a lock")
	last := lastHeartbeat(t, watcher)
	for beats := 0; beats < 5; {
		until(t, func() bool { return lastHeartbeat(t, watcher).After(last) }, "the heartbeat advances")
		last = lastHeartbeat(t, watcher)
		beats++
	}
	release()
	for range cap(ended) {
		require.NoError(t, <-ended)
	}
}

// A standby may come up while the primary is down. The node then verifies the standby with the
// database id that it read from the primary earlier.
func TestStandbyIsUsedIfItStartsWhilePrimaryIsDown(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	replica, replicaURL := startProxy(t, storagetest.Replica(t, url))
	primary, primaryURL := startProxy(t, url)
	replicaDown := replica.Arm(pgproxy.Refuse())
	s := openWithReplica(t, primaryURL, replicaURL)
	result, err := s.Set(t.Context(), set("cat", "ann", storage.Like))
	require.NoError(t, err)
	direct := storagetest.Conn(t, storagetest.Replica(t, url))
	until(t, func() bool {
		var beat time.Time
		err := direct.QueryRow(t.Context(), "SELECT beat_at FROM heartbeat").Scan(&beat)
		return err == nil && beat.After(result.CommittedAt)
	}, "the write is replayed")

	primaryDown := primary.Arm(pgproxy.Refuse())
	t.Cleanup(primaryDown.Heal)
	primary.ResetAll()
	replicaDown.Heal()
	got := awaitFollowerCount(t, s, "cat", result.CommittedAt)
	require.Equal(t, storage.Follower, got.Source)
	require.Equal(t, storage.Tally{Likes: 1}, sum(got))
}
