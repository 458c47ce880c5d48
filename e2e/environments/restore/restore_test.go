//go:build environments

package restore

import (
	"fmt"
	"os"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/deploy/local/cluster"
)

// R46
func TestNodesContinueAfterPgRestore(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"plain": nil, "single transaction": {"--single-transaction"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startPrimary(t)
			s := startService(t, p.URL(databaseName), p.startStandby())
			s.likeUpTo(3)
			archive, err := p.Dump(t.Context(), databaseName)
			require.NoError(t, err)
			s.command("topology", "apply", "--serve", "us=0-63", "--yes")
			s.awaitEpoch(2)
			s.likeUpTo(7)

			require.NoError(t, p.Restore(t.Context(), databaseName, archive, flags...))

			s.awaitStandby(3)
			s.requireRecovery(3)
		})
	}
}

// R46: the standby keeps the lost likes, and the node must not show them.
func TestNodesContinueOnARestoredDataFolder(t *testing.T) {
	t.Parallel()
	p := startPrimary(t)
	standby := p.startStandby()
	s := startService(t, p.URL(databaseName), standby)
	s.likeUpTo(3)
	p.copyFolder()
	s.likeUpTo(7)
	s.awaitStandby(7)
	require.NoError(t, standby.PauseReplay(t.Context()))

	p.restoreFolder()

	s.requireRecovery(3)
	require.Equal(t, 7, query[int](t, standby.URL(databaseName), countLikes, video))
}

// R46
func TestNodesContinueAfterPointInTimeRecovery(t *testing.T) {
	t.Parallel()
	p := startPrimary(t)
	p.copyFolder()
	s := startService(t, p.URL(databaseName), p.startStandby())
	s.likeUpTo(3)
	target := query[string](t, s.url, "SELECT now()::TEXT")
	s.likeUpTo(7)
	s.awaitStandby(7)

	// The replaced folder's WAL serves as the archive.
	settings := fmt.Sprintf("restore_command = 'cp ../lost/pg_wal/%%f %%p'\nrecovery_target_time = '%s'\nrecovery_target_action = promote\n", target)
	require.NoError(t, os.WriteFile(p.path("backup/postgresql.auto.conf"), []byte(settings), 0o600))
	p.run("touch", "backup/recovery.signal")
	p.restoreFolder()

	s.requireRecovery(3)
	require.Equal(t, 2, p.timeline())
}

// R46: the promoted standby lacks four likes. The standby in us has them.
func TestNodesContinueAfterAsynchronousFailover(t *testing.T) {
	t.Parallel()
	p := startPrimary(t)
	successor := p.startStandby()
	both := parseURL(t, p.URL(databaseName)+"&target_session_attrs=read-write")
	both.Host += "," + parseURL(t, successor.URL(databaseName)).Host
	s := startService(t, both.String(), p.startStandby())
	s.likeUpTo(3)
	require.Eventually(t, func() bool { return query[int](t, successor.URL(databaseName), countLikes, video) == 3 }, timeout, pollInterval)
	require.NoError(t, successor.Crash(t.Context()))
	s.likeUpTo(7)
	s.awaitStandby(7)

	p.stop()
	require.NoError(t, successor.Restart(t.Context()))
	_, err := successor.Promote(t.Context())
	require.NoError(t, err)

	s.requireRecovery(3)
}

// R46: the upgraded server has a lower timeline and another system identifier.
func TestNodesContinueAfterPgUpgrade(t *testing.T) {
	t.Parallel()
	newBin := os.Getenv("LIKEWISE_POSTGRES_18_BIN")
	require.NotEmpty(t, newBin, "set LIKEWISE_POSTGRES_18_BIN to the folder of PostgreSQL 18's programs")
	p := startPrimary(t)
	p.promote()
	s := startService(t, p.URL(databaseName), nil)
	s.likeUpTo(7)

	p.upgrade(newBin)

	require.Contains(t, p.Describe(), "PostgreSQL 18")
	require.Equal(t, 1, p.timeline())
	s.requireRecovery(7)
}

// R46: such a copy looks like a replaced primary. It also lacks a node's last
// incarnation, and the next incarnation must still be higher.
func TestCopyFromBeforeAPromotionIsRefusedUntilNodesRestart(t *testing.T) {
	t.Parallel()
	p := startPrimary(t)
	s := startService(t, p.URL(databaseName), nil)
	s.likeUpTo(3)
	p.copyFolder()
	p.promote()
	restart := func(n *cluster.Node) int64 {
		n.Kill()
		require.NoError(t, n.Restart(t.Context()))
		return query[int64](t, s.url, "SELECT incarnation FROM nodes WHERE name = $1", n.Name())
	}
	lostIncarnation := restart(s.nodes[0])
	s.likeUpTo(7)

	p.restoreFolder()

	const countChanges = "SELECT count(*) FROM changes"
	changes := query[int](t, s.url, countChanges)
	s.awaitNodes(func(c *assert.CollectT, n *cluster.Node) { require.Contains(c, n.LogTail(), "promoted") })
	for _, n := range s.nodes {
		require.Equal(t, connect.CodeUnavailable, connect.CodeOf(s.like(n)))
		_, err := s.counts(n, durationpb.New(0))
		require.Equal(t, connect.CodeUnavailable, connect.CodeOf(err))
	}
	require.Equal(t, changes, query[int](t, s.url, countChanges))

	require.Eventually(t, func() bool {
		return query[bool](t, s.url, "SELECT extract(epoch FROM now())::INT8 > $1", lostIncarnation)
	}, time.Minute, 100*time.Millisecond, "incarnations count whole seconds")
	require.Greater(t, restart(s.nodes[0]), lostIncarnation)
	restart(s.nodes[1])
	s.requireRecovery(3)
}
