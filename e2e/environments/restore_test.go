//go:build environments

package environments

import (
	"fmt"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/e2e/harness/wait"
)

// R46: after pg_restore of an older dump, running nodes must show the restored counts and accept writes.
func TestRestoreWithPgRestore(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"plain": nil, "single transaction": {"--single-transaction"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startPrimary(t)
			s := startService(t, p.URL(databaseName), p.startStandby())
			s.likeUpTo(3)
			archive, err := p.Dump(t.Context(), databaseName)
			require.NoError(t, err)
			s.Command(t, "topology", "apply", "--serve", "us=0-63", "--yes", "--database-url", s.url)
			s.awaitEpoch(2)
			s.likeUpTo(7)

			require.NoError(t, p.Restore(t.Context(), databaseName, archive, flags...))

			s.awaitStandby(3)
			s.requireRecovery(3)
		})
	}
}

// R46: restoring the primary's data folder loses four likes. The standby still has them, but no node may show them.
func TestRestoreOfDataFolder(t *testing.T) {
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
	require.Equal(t, 7, queryValue[int](t, standby.URL(databaseName), countLikes, video))
}

// R46
func TestRestoreToPointInTime(t *testing.T) {
	t.Parallel()
	p := startPrimary(t)
	p.copyFolder()
	s := startService(t, p.URL(databaseName), p.startStandby())
	s.likeUpTo(3)
	target := queryValue[string](t, s.url, "SELECT now()::TEXT")
	s.likeUpTo(7)
	s.awaitStandby(7)

	// Point-in-time recovery needs the WAL that was written after the backup. The test has no WAL archive, so recovery
	// reads the WAL from the old data folder, which restoreFolder renames to "lost".
	settings := fmt.Sprintf("restore_command = 'cp ../lost/pg_wal/%%f %%p'\nrecovery_target_time = '%s'\nrecovery_target_action = promote\n", target)
	writeFile(t, p.path("backup"), "postgresql.auto.conf", settings)
	p.run("touch", "backup/recovery.signal")
	p.restoreFolder()

	s.requireRecovery(3)
	require.Equal(t, 2, p.timeline())
}

// R46: a failover promotes a standby that lacks the last four likes. Afterwards no node may count these likes, although
// the node in the region "us" reads from a second standby that still has them.
func TestFailoverToStandbyThatLacksWrites(t *testing.T) {
	t.Parallel()
	p := startPrimary(t)
	successor := p.startStandby()
	both := parseURL(t, p.URL(databaseName)+"&target_session_attrs=read-write")
	both.Host += "," + parseURL(t, successor.URL(databaseName)).Host
	s := startService(t, both.String(), p.startStandby())
	s.likeUpTo(3)
	wait.Until(t, "the successor has three likes", func() bool {
		return queryValue[int](t, successor.URL(databaseName), countLikes, video) == 3
	})
	require.NoError(t, successor.Crash(t.Context()))
	s.likeUpTo(7)
	s.awaitStandby(7)

	p.stop()
	require.NoError(t, successor.Restart(t.Context()))
	_, err := successor.Promote(t.Context())
	require.NoError(t, err)

	s.requireRecovery(3)
}

// R46: running nodes must keep working after pg_upgrade, although the new server
// has a lower timeline and another system identifier.
func TestUpgradeWithPgUpgrade(t *testing.T) {
	t.Parallel()
	p := startPrimary(t)
	p.promote()
	s := startService(t, p.URL(databaseName), nil)
	s.likeUpTo(7)

	p.upgrade(postgresBin(t, "18"))

	require.Contains(t, p.Describe(), "PostgreSQL 18")
	require.Equal(t, 1, p.timeline())
	s.requireRecovery(7)
}

// R46: a promotion increases a PostgreSQL server's timeline number, and restoring an earlier backup lowers the number
// again. To running nodes, the restored server looks like an old primary after a failover. So until they restart, the
// nodes must refuse both writes and fresh count reads (maxStaleness=0s).
//
// The test also checks that a node's incarnation number, which must grow with each start, still grows after the
// restore.
func TestRestoreToOlderTimelineMakesNodesRefuseWritesUntilTheyRestart(t *testing.T) {
	t.Parallel()
	p := startPrimary(t)
	s := startService(t, p.URL(databaseName), nil)
	s.likeUpTo(3)
	p.copyFolder()
	p.promote()
	restart := func(n node) int64 {
		n.Kill()
		require.NoError(t, n.Restart(t.Context()))
		return queryValue[int64](t, s.url, "SELECT incarnation FROM nodes WHERE name = $1", n.Name())
	}
	lostIncarnation := restart(s.nodes[0])
	s.likeUpTo(7)

	p.restoreFolder()

	const countChanges = "SELECT count(*) FROM changes"
	changes := queryValue[int](t, s.url, countChanges)
	for _, n := range s.nodes {
		wait.Until(t, n.Name()+" detects the older timeline", func() bool { return strings.Contains(n.log(t), "promoted") })
		require.Equal(t, connect.CodeUnavailable, connect.CodeOf(s.like(n)))
		_, err := n.counts(t.Context(), durationpb.New(0))
		require.Equal(t, connect.CodeUnavailable, connect.CodeOf(err))
	}
	require.Equal(t, changes, queryValue[int](t, s.url, countChanges))

	// The restarted node must get a higher incarnation number than the one that the restore erased. A new number is at
	// least the current Unix time in seconds, so wait until that time exceeds the erased number.
	wait.Until(t, "the clock passes the lost incarnation number", func() bool {
		return queryValue[bool](t, s.url, "SELECT extract(epoch FROM now())::INT8 > $1", lostIncarnation)
	})
	require.Greater(t, restart(s.nodes[0]), lostIncarnation)
	restart(s.nodes[1])
	s.requireRecovery(3)
}
