//go:build faults

package sqlstore_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/internal/counts"
	"likewise/storage/storagetest"
)

// R46
func TestStandbyOfOldIdentityIsRefused(t *testing.T) {
	t.Parallel()
	require.Empty(t, standbyAfterDataLoss(t))
}

// standbyAfterDataLoss removes a like on the primary while a paused standby still has it.
func standbyAfterDataLoss(t *testing.T) []string {
	server, here := dedicatedServer(t)
	standby, err := server.Standby(t.Context(), postgres.StandbyOptions{})
	require.NoError(t, err)
	s := openWithStandby(t, here, standby.URL("likewise"))
	written := storagetest.Write(t, s, "cat", "ann", storage.Like)
	require.Equal(t, written.Identity, awaitFollowerCount(t, s, "cat", written.CommittedAt).Identity)

	require.NoError(t, standby.PauseReplay(t.Context()))
	storagetest.Exec(t, storagetest.Conn(t, here), "TRUNCATE counter_shards")
	strong := readCounts(t, s, storage.Primary, "cat")
	require.Equal(t, s.Identity(), strong.Identity)
	var f findings
	// Retry after other errors, such as a timeout: they do not show whether the store has noticed the data loss.
	wait.Until(t, "the standby answers, or is refused for its identity", func() bool {
		stale, err := s.CountShards(t.Context(), storage.Follower, "cat")
		if err == nil {
			f.add("the standby shows %v, which the primary has lost", sum(stale))
			return true
		}
		var refused *counts.FollowerError
		require.ErrorAs(t, err, &refused)
		return refused.State == counts.FollowerWrongDatabase
	})

	require.NoError(t, standby.ResumeReplay(t.Context()))
	require.Zero(t, sum(awaitFollowerCount(t, s, "cat", strong.AsOf)))
	return f
}

// R46: managed servers may forbid reading the WAL timeline, which reveals a failover or a restore. A restart must still
// change Store.Identity, the value that signals that writes may be lost.
func TestIdentityChangesAtRestartWithoutTimeline(t *testing.T) {
	t.Parallel()
	server, here := dedicatedServer(t)
	storagetest.Exec(t, storagetest.Conn(t, here), `CREATE ROLE app LOGIN PASSWORD 'app'; GRANT USAGE ON SCHEMA likewise TO app;
		GRANT ALL ON ALL TABLES IN SCHEMA likewise TO app; REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn FROM PUBLIC`)
	limited, err := url.Parse(here)
	require.NoError(t, err)
	limited.User = url.UserPassword("app", "app")
	s := storagetest.Open(t, limited.String())
	before := s.Identity()
	require.NotEmpty(t, before)

	require.NoError(t, server.Crash(t.Context()))
	require.NoError(t, server.Restart(t.Context()))
	wait.Until(t, "the heartbeat notices the restart", func() bool { return s.Identity() != before })
	storagetest.Write(t, s, "cat", "ann", storage.Like)
}
