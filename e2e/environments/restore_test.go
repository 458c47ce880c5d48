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

// R46: after a failover to a standby that lacks four likes, no node may show these likes.
// The other standby, from which the region us reads, still has them.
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

// R46: the test restores a backup that was taken before the server's promotion, so the server has an older timeline.
// Running nodes mistake the server for a primary that a failover replaced. They must refuse writes and count reads with
// maxStaleness=0s until they restart.
// Each start of a node gets an incarnation number from the database. The number must exceed the node's earlier numbers,
// even if the restore has lost the latest one.
func TestRestoreFromBeforePromotionIsRefusedUntilNodesRestart(t *testing.T) {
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

	// At each start, a node gets an incarnation number that is at least the current Unix time in seconds. So once the
	// clock passes the number that the restore lost, the next start must get a higher number.
	wait.Until(t, "the clock passes the lost incarnation number", func() bool {
		return queryValue[bool](t, s.url, "SELECT extract(epoch FROM now())::INT8 > $1", lostIncarnation)
	})
	require.Greater(t, restart(s.nodes[0]), lostIncarnation)
	restart(s.nodes[1])
	s.requireRecovery(3)
}
