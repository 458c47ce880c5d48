//go:build environments

package environments

import (
	"context"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/process"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// Each of these SQL statements takes a lock that blocks a node's write transaction. The constant's name says at which
// step the transaction blocks. A test uses the lock to freeze the node's process at that step.
const (
	afterFirstRoundTrip = "SELECT FROM slots FOR UPDATE"
	afterDescribe       = "LOCK TABLE changes" // pgx describes the statements of the second round trip before it sends them
)

const (
	// openWrite is a condition on pg_stat_activity. It matches a session whose write transaction holds locks and waits
	// for the node's next statement.
	openWrite = "application_name = 'likewise-write' AND state = 'idle in transaction' AND backend_xid IS NOT NULL"
	// poolerDetected is the message that a node logs once for each URL that leads to a pooler.
	poolerDetected = "connection pooler detected"
)

// R47: a node's process freezes while its transaction holds the lock on a slot. Even behind PgBouncer, PostgreSQL must
// end that transaction, so that another node can write to the slot.
func TestPgBouncerDoesNotLetFrozenNodeKeepDatabaseLocks(t *testing.T) {
	inEachPoolMode(t, func(t *testing.T, mode poolMode) {
		b := startPgBouncer(t, mode, storagetest.EmptyURL(t))
		cfg := cluster.Config{DatabaseURL: b.url.String()}
		other := startNode(t, cfg)
		for _, lock := range []string{afterFirstRoundTrip, afterDescribe} {
			b.freezeNodeInWrite(t, cfg, lock)
			began := time.Now()
			require.NoError(t, other.set(t.Context(), dislike), lock)
			t.Logf("the frozen node blocked the write for %s", time.Since(began))
		}
		verifyAll(t, other.cluster)
	})
}

// R47: behind PgBouncer, a node sets its timeouts and synchronous_commit in each transaction. This test shows that
// these settings are needed: it runs nodes that skip them. Commits must then be asynchronous, and a frozen node must
// keep its locks and block another node's write.
func TestWithoutPerTransactionSettingsPgBouncerIsUnsafe(t *testing.T) {
	t.Parallel()
	b := startPgBouncer(t, poolMode{"transaction", nodeParameters}, storagetest.EmptyURL(t))
	cfg := cluster.Config{Binary: testcluster.UnguardedBinary(t), Env: []string{"LIKEWISE_UNGUARDED=local-settings"}}
	b.commitEveryKind(t, cfg)
	require.Subset(t, b.writtenWith(t, "off"), auditTargets[1:]) // migrate runs without cfg.Env, so it keeps the guard

	cfg.DatabaseURL = b.url.String()
	cfg.Args = []string{"--deadline", "5s"} // ends the blocked write
	other := startNode(t, cfg)
	other.setVideoState(t, video, "enable")
	b.freezeNodeInWrite(t, cfg, afterFirstRoundTrip)
	require.Error(t, other.set(t.Context(), dislike))
	b.awaitSession(t, openWrite+" AND state_change < now() - INTERVAL '3 seconds'") // the guard ends such a session after 2 s
}

// freezeNodeInWrite starts a node, and stops the node's process while its transaction holds a slot's lock.
func (b *pgbouncer) freezeNodeInWrite(t *testing.T, cfg cluster.Config, lock string) {
	t.Helper()
	n := startNode(t, cfg)
	locker := storagetest.Conn(t, b.directURL)
	storagetest.Exec(t, locker, "BEGIN; "+lock)
	var call sync.WaitGroup
	t.Cleanup(call.Wait)
	call.Go(func() {
		for t.Context().Err() == nil { // a lock timeout can end a write before this test sees the write wait
			_ = n.set(t.Context(), like)
		}
	})
	const waiting = "application_name = 'likewise-write' AND wait_event_type = 'Lock'"
	b.awaitSession(t, waiting)
	require.NoError(t, n.Signal(syscall.SIGSTOP))
	require.NoError(t, process.AwaitStop(t.Context(), n.Pid()))
	storagetest.Exec(t, locker, "ROLLBACK")
	// The rollback lets the frozen node's transaction take the lock. Detect that by waiting until no write is blocked.
	// Polling for the transaction itself could miss it, because PostgreSQL ends an idle write transaction after 2 s.
	wait.Until(t, "the frozen node's statement gets the lock", func() bool {
		return len(column[int](t, b.direct, "SELECT pid"+otherSessions+" AND "+waiting)) == 0
	})
}

// auditSQL installs triggers that record the current value of synchronous_commit in the table audit.writes. The
// triggers fire on each DDL command, and on each INSERT or UPDATE of a table that is created after auditSQL ran.
const auditSQL = `
CREATE SCHEMA audit;
CREATE TABLE audit.writes (target TEXT, setting TEXT DEFAULT current_setting('synchronous_commit'), pid INT DEFAULT pg_backend_pid());
CREATE FUNCTION audit.on_write() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO audit.writes VALUES (TG_TABLE_NAME); RETURN NULL; END $$;
CREATE FUNCTION audit.on_ddl() RETURNS event_trigger LANGUAGE plpgsql AS $$
DECLARE created TEXT;
BEGIN
	INSERT INTO audit.writes VALUES (TG_TAG);
	FOR created IN SELECT object_identity FROM pg_event_trigger_ddl_commands() WHERE command_tag = 'CREATE TABLE' LOOP
		EXECUTE format('CREATE TRIGGER audit AFTER INSERT OR UPDATE ON %s EXECUTE FUNCTION audit.on_write()', created);
	END LOOP;
END $$;
CREATE EVENT TRIGGER audit ON ddl_command_end EXECUTE FUNCTION audit.on_ddl()`

// auditTargets lists what the triggers of [auditSQL] must record. Each entry shows that one kind of transaction ran:
//   - CREATE TABLE: a migration
//   - nodes: the start of a node
//   - heartbeat: a heartbeat
//   - videos: a change of a video's state
//   - reactions: a reaction write
//   - slots: a lookup of a write's outcome, which a node makes when it gets no reply to COMMIT
var auditTargets = []string{"CREATE TABLE", "nodes", "heartbeat", "videos", "reactions", "slots"}

// commitEveryKind installs [auditSQL], and makes nodes commit each kind of transaction that [auditTargets] lists. It
// stops the nodes before it returns.
func (b *pgbouncer) commitEveryKind(t *testing.T, cfg cluster.Config) {
	t.Helper()
	storagetest.Exec(t, b.direct, auditSQL)
	var proxy *pgproxy.Proxy
	proxy, cfg.DatabaseURL = b.startFaultProxy(t, nil)
	n := startNode(t, cfg)
	require.NoError(t, n.set(t.Context(), like))
	proxy.Arm(pgproxy.DropCommitReplyAfter())
	require.NoError(t, n.set(t.Context(), dislike))
	require.Positive(t, n.cluster.Metric(t, n.Node, "likewise_storage_lookups_total", "found=applied"))
	n.setVideoState(t, video, "disable")
	verifyAll(t, n.cluster)
	require.NoError(t, n.Terminate(t.Context()))
	require.Equal(t, 1, strings.Count(n.log(t), poolerDetected))

	cfg.Regions, cfg.NodesPerRegion = []string{"eu"}, 2 // only a node with peers writes to the table "nodes"
	for _, peer := range testcluster.Start(t, cfg).Nodes() {
		require.NoError(t, peer.Terminate(t.Context()))
	}
}

// writtenWith returns the writes that [auditSQL] recorded while synchronous_commit had the given value. Each result is
// a table's name or a DDL command such as "CREATE INDEX".
func (b *pgbouncer) writtenWith(t *testing.T, synchronousCommit string) []string {
	t.Helper()
	return column[string](t, b.direct, "SELECT DISTINCT target FROM audit.writes WHERE setting = '"+synchronousCommit+"'")
}

// R47
func TestPgBouncerCommitsAreSynchronousAndSessionsStayUnchanged(t *testing.T) {
	inEachPoolMode(t, func(t *testing.T, mode poolMode) {
		b := startPgBouncer(t, mode, storagetest.EmptyURL(t))
		// The query lists a session's settings and prepared statements, which a node must leave unchanged. It omits
		// settings that change for other reasons: PgBouncer sets application_name, and this test's triggers add
		// plpgsql.*.
		const sessionState = `SELECT name || '=' || setting FROM pg_settings WHERE name !~ '^(application_name|plpgsql)'
			UNION ALL SELECT statement FROM pg_prepared_statements ORDER BY 1`
		before := column[string](t, b.direct, sessionState)
		require.Contains(t, before, "synchronous_commit=off")
		b.commitEveryKind(t, cluster.Config{})
		require.Empty(t, b.writtenWith(t, "off"))
		require.Subset(t, b.writtenWith(t, "on"), auditTargets)

		nodeSessions, reused := column[int](t, b.direct, "SELECT DISTINCT pid FROM audit.writes"), false
		for range column[int](t, b.direct, "SELECT pid"+otherSessions) {
			application := storagetest.Conn(t, b.url.String())
			storagetest.Exec(t, application, "BEGIN") // keeps this server session, so the next client gets another session
			require.Equal(t, before, column[string](t, application, sessionState))
			reused = reused || slices.Contains(nodeSessions, column[int](t, application, "SELECT pg_backend_pid()")[0])
		}
		require.True(t, reused, "no client got a session that a node had used")
	})
}

// R47
func TestPgBouncerPointedAtStandbyOrOldPrimaryMakesNodeRefuseStrongReads(t *testing.T) {
	inEachPoolMode(t, func(t *testing.T, mode poolMode) {
		server := startPostgres(t, "")
		b := startPgBouncer(t, mode, server.URL(databaseName))
		n := startNode(t, cluster.Config{DatabaseURL: b.url.String()})
		requireReadsRefused := func(reason string) {
			for range 2 {
				_, err := n.get(t.Context())
				require.Equal(t, connect.CodeUnavailable, connect.CodeOf(err), err)
				_, err = n.counts(t.Context(), durationpb.New(0))
				require.Equal(t, connect.CodeUnavailable, connect.CodeOf(err), err)
			}
			require.Contains(t, n.log(t), reason)
		}
		require.NoError(t, n.set(t.Context(), like))
		standby, err := server.Standby(t.Context(), postgres.StandbyOptions{})
		require.NoError(t, err)
		b.switchTo(t, standby.URL(databaseName))
		requireReadsRefused("the server is a standby")

		_, err = standby.Promote(t.Context())
		require.NoError(t, err)
		wait.Until(t, "the node uses the new primary", func() bool {
			setErr := n.set(t.Context(), dislike)
			reaction, getErr := n.get(t.Context())
			return setErr == nil && getErr == nil && reaction == dislike
		})
		verifyAll(t, n.cluster)

		b.switchTo(t, server.URL(databaseName))
		requireReadsRefused("another server was promoted")
		require.Error(t, n.set(t.Context(), dislike))
	})
}

// R47
func TestPgBouncerGetsNoCancelRequestForAbandonedRead(t *testing.T) {
	inEachPoolMode(t, func(t *testing.T, mode poolMode) {
		b := startPgBouncer(t, mode, storagetest.EmptyURL(t))
		n := startNode(t, cluster.Config{DatabaseURL: b.url.String()})
		storagetest.Exec(t, storagetest.Conn(t, b.directURL), "BEGIN; LOCK TABLE reactions")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		readErr := make(chan error, 1)
		go func() {
			_, err := n.get(ctx)
			readErr <- err
		}()
		b.awaitSession(t, "application_name = 'likewise-read' AND wait_event_type = 'Lock'")
		cancel()
		require.Error(t, <-readErr)
		abandoned := regexp.MustCompile("cancel request|unclean server|server was not ready")
		wait.Until(t, "the node abandons the read", func() bool { return abandoned.MatchString(b.output(t)) })
		require.NotContains(t, b.output(t), "cancel request")
	})
}

// switchableDialer dials the address that was stored last.
type switchableDialer struct{ atomic.Pointer[string] }

func (d *switchableDialer) DialContext(ctx context.Context, network, _ string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, network, *d.Load())
}

// R47: a node must log "connection pooler detected" once for each of its two database URLs. The follower's URL leads to
// PgBouncer from the start. The test redirects the primary's URL to PgBouncer while the node runs.
func TestPgBouncerIsDetectedAtEachURLEvenIfAddedAfterNodeStarts(t *testing.T) {
	inEachPoolMode(t, func(t *testing.T, mode poolMode) {
		b := startPgBouncer(t, mode, storagetest.EmptyURL(t))
		storagetest.Exec(t, b.direct, auditSQL)
		var dialer switchableDialer
		dialer.Store(&parseURL(t, b.directURL).Host)
		proxy, proxyURL := b.startFaultProxy(t, &dialer)
		n := startNode(t, cluster.Config{
			DatabaseURL: proxyURL,
			Args:        []string{"--follower-url", b.url.String() + "&connect_timeout=3"},
		})
		detections := func() int { return strings.Count(n.log(t), poolerDetected) }
		require.NoError(t, n.set(t.Context(), like))
		wait.Until(t, "the node detects PgBouncer at the follower's URL", func() bool { return detections() >= 1 })
		require.Equal(t, 1, detections())

		dialer.Store(&b.url.Host)
		proxy.ResetAll()
		require.NoError(t, n.set(t.Context(), dislike))
		wait.Until(t, "the node has replaced its reset read connections", func() bool {
			_, err := n.counts(t.Context(), durationpb.New(0))
			return err == nil
		})
		verifyAll(t, n.cluster)
		require.Equal(t, 2, detections())
		require.Empty(t, b.writtenWith(t, "off"))
	})
}
