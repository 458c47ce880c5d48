//go:build environments

package pgbouncer

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/process"
	"likewise/e2e/environments/internal/nodetest"
	"likewise/e2e/harness/pgproxy"
)

// Each of these locks stops a node's first write at one step, so that the test can freeze the node there.
const (
	afterFirstRoundTrip = "SELECT FROM slots FOR UPDATE"
	afterDescribe       = "LOCK TABLE changes" // pgx describes the second round trip before it sends it
)

const maxBlocked = 3 * time.Second

// R47
func TestFrozenNodeBlocksOtherNodesAtMost3Seconds(t *testing.T) {
	inEachMode(t, func(t *testing.T, s *setup) {
		t.Helper()
		other := nodetest.Start(t, s.node)
		for _, lock := range []string{afterFirstRoundTrip, afterDescribe} {
			s.freezeNodeInWrite(t, lock)
			began := time.Now()
			other.Set(t, "DISLIKE")
			require.Less(t, time.Since(began), maxBlocked, lock)
		}
		other.Verify(t)
	})
}

// freezeNodeInWrite starts a node, and stops its process while its transaction holds a head.
func (s *setup) freezeNodeInWrite(t *testing.T, lock string) {
	t.Helper()
	awaitWriter := func(condition string) {
		nodetest.Until(t, condition, func() bool {
			return len(nodetest.Column[int](t, s.direct, "SELECT pid"+otherSessions+" AND application_name = 'likewise-write' AND "+condition)) > 0
		})
	}
	node := nodetest.Start(t, s.node)
	locker := nodetest.Connect(t, s.server.URL(nodetest.Database))
	nodetest.Exec(t, locker, "BEGIN; "+lock)
	var call sync.WaitGroup
	t.Cleanup(call.Wait)
	call.Go(func() { node.TrySet(t.Context(), "LIKE") })
	awaitWriter("wait_event_type = 'Lock'")
	require.NoError(t, node.Signal(syscall.SIGSTOP))
	require.NoError(t, process.AwaitStop(t.Context(), node.Pid()))
	nodetest.Exec(t, locker, "ROLLBACK")
	awaitWriter("state = 'idle in transaction' AND backend_xid IS NOT NULL")
}

// auditSQL records synchronous_commit for all DDL, and for every write to a table that is created later.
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

// auditTargets has an entry for migrate, incarnations, heartbeats, video states, writes and look-ups.
var auditTargets = []string{"CREATE TABLE", "nodes", "heartbeat", "videos", "reactions", "slots"}

// commitEveryKind runs a node that commits each kind of transaction, and stops the node.
func (s *setup) commitEveryKind(t *testing.T) {
	t.Helper()
	nodetest.Exec(t, s.direct, auditSQL)
	proxy, url := s.proxy(t, nil)
	cfg := s.node
	cfg.DatabaseURL = url
	node := nodetest.Start(t, cfg)
	node.Set(t, "LIKE")
	proxy.Arm(pgproxy.DropCommitReplyAfter())
	node.Set(t, "DISLIKE")
	require.Positive(t, node.Metric(t, `likewise_storage_lookups_total{found="applied"}`))
	node.SetVideoState(t, "disabled")
	node.Verify(t)
	require.NoError(t, node.Terminate(t.Context()))
	require.Equal(t, 1, strings.Count(node.Log(t), detected))

	cfg.Regions, cfg.NodesPerRegion = []string{"eu"}, 2 // only a node with peers draws an incarnation
	peers, err := cluster.Start(t.Context(), cfg)
	require.NoError(t, err)
	require.NoError(t, peers.Close(t.Context()))
}

const detected = "connection pooler detected"

func (s *setup) proxy(t *testing.T, dialer pgproxy.Dialer) (*pgproxy.Proxy, string) {
	t.Helper()
	proxy, err := pgproxy.NewAt(t.Context(), s.pooled.Host, pgproxy.Options{Dialer: dialer})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, proxy.Close()) })
	url, err := proxy.URL(s.pooled.String())
	require.NoError(t, err)
	return proxy, url
}

func (s *setup) writtenWith(t *testing.T, synchronousCommit string) []string {
	t.Helper()
	return nodetest.Column[string](t, s.direct, "SELECT DISTINCT target FROM audit.writes WHERE setting = '"+synchronousCommit+"'")
}

// R47
func TestCommitsAreSynchronousAndSharedSessionsStayUnchanged(t *testing.T) {
	inEachMode(t, func(t *testing.T, s *setup) {
		t.Helper()
		// PgBouncer itself sets application_name. The audit triggers load the settings of plpgsql.
		const state = `SELECT name || '=' || setting FROM pg_settings WHERE name !~ '^(application_name|plpgsql)'
			UNION ALL SELECT statement FROM pg_prepared_statements ORDER BY 1`
		before := nodetest.Column[string](t, s.direct, state)
		require.Contains(t, before, "synchronous_commit=off")
		s.commitEveryKind(t)
		// A concurrent index build has no transaction for settings. The migration's last commit flushes it.
		require.Subset(t, []string{"CREATE INDEX"}, s.writtenWith(t, "off"))
		require.Subset(t, s.writtenWith(t, "on"), auditTargets)

		writers, reused := nodetest.Column[int](t, s.direct, "SELECT DISTINCT pid FROM audit.writes"), false
		for range nodetest.Column[int](t, s.direct, "SELECT pid"+otherSessions) {
			application := nodetest.Connect(t, s.pooled.String())
			nodetest.Exec(t, application, "BEGIN") // keeps this server session, so the next client gets another
			require.Equal(t, before, nodetest.Column[string](t, application, state))
			reused = reused || slices.Contains(writers, nodetest.Column[int](t, application, "SELECT pg_backend_pid()")[0])
		}
		require.True(t, reused, "no client got a session of the node")
	})
}

// R47
func TestSwitchoverServesNoStrongReadFromStandbyOrOldPrimary(t *testing.T) {
	inEachMode(t, func(t *testing.T, s *setup) {
		t.Helper()
		node := nodetest.Start(t, s.node)
		requireRefused := func(reason string) {
			for _, resource := range slices.Repeat([]string{"reaction", "reaction-counts?maxStaleness=0s"}, 2) {
				reply, ok := node.Get(t.Context(), resource)
				require.False(t, ok, reply)
				require.Contains(t, reply, "unavailable")
			}
			require.Contains(t, node.Log(t), reason)
		}
		node.Set(t, "LIKE")
		standby, err := s.server.Standby(t.Context(), postgres.StandbyOptions{})
		require.NoError(t, err)
		s.switchTo(t, standby.URL(nodetest.Database))
		requireRefused("the server is a standby")

		_, err = standby.Promote(t.Context())
		require.NoError(t, err)
		nodetest.Until(t, "the node uses the new primary", func() bool {
			_, written := node.TrySet(t.Context(), "DISLIKE")
			reply, read := node.Get(t.Context(), "reaction")
			return written && read && strings.Contains(reply, "DISLIKE")
		})
		node.Verify(t)

		s.switchTo(t, s.server.URL(nodetest.Database))
		requireRefused("another server was promoted")
		reply, ok := node.TrySet(t.Context(), "DISLIKE")
		require.False(t, ok, reply)
	})
}

// R47
func TestAbandonedReadSendsNoCancelRequest(t *testing.T) {
	inEachMode(t, func(t *testing.T, s *setup) {
		t.Helper()
		node := nodetest.Start(t, s.node)
		nodetest.Exec(t, nodetest.Connect(t, s.server.URL(nodetest.Database)), "BEGIN; LOCK TABLE reactions")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		reply, ok := node.Get(ctx, "reaction")
		require.False(t, ok, reply)
		var log []byte
		nodetest.Until(t, "the node abandons the read", func() bool {
			log, _ = os.ReadFile(filepath.Join(s.dir, "log"))
			return regexp.MustCompile("cancel request|unclean server|server was not ready").Match(log)
		})
		require.NotContains(t, string(log), "cancel request")
	})
}

// movingAddress dials the address that was stored last.
type movingAddress struct{ atomic.Pointer[string] }

func (m *movingAddress) DialContext(ctx context.Context, network, _ string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, network, *m.Load())
}

// R47
func TestPoolerIsDetectedForEachURLAndAfterStart(t *testing.T) {
	inEachMode(t, func(t *testing.T, s *setup) {
		t.Helper()
		nodetest.Exec(t, s.direct, auditSQL)
		var address movingAddress
		address.Store(&parse(t, s.server.URL(nodetest.Database)).Host)
		proxy, url := s.proxy(t, &address)
		s.node.DatabaseURL = url
		s.node.Args = []string{"--read-url", s.pooled.String(), "--replica-url", s.pooled.String() + "&connect_timeout=3"}
		node := nodetest.Start(t, s.node)
		node.Set(t, "LIKE")
		nodetest.Until(t, "both URLs are probed", func() bool { return strings.Count(node.Log(t), detected) >= 2 })
		require.Equal(t, 2, strings.Count(node.Log(t), detected))

		address.Store(&s.pooled.Host)
		proxy.ResetAll()
		node.Set(t, "DISLIKE")
		node.Verify(t)
		require.Equal(t, 3, strings.Count(node.Log(t), detected))
		require.Empty(t, s.writtenWith(t, "off"))
	})
}
