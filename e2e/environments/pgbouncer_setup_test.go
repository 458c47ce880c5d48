//go:build environments

package environments

import (
	"fmt"
	"net/url"
	"os"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/process"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// nodeParameters lists the PostgreSQL settings that a node sends as start-up parameters when it connects without a
// pooler.
const nodeParameters = "statement_timeout,lock_timeout,idle_in_transaction_session_timeout,default_transaction_read_only," +
	"tcp_user_timeout,tcp_keepalives_idle,tcp_keepalives_interval,tcp_keepalives_count," +
	"enable_seqscan,enable_bitmapscan,enable_hashjoin,enable_mergejoin,enable_material,plan_cache_mode"

// pgbouncerINI is the template of PgBouncer's configuration. Tests check that a node leaves no settings behind in a
// PostgreSQL session. server_reset_query is empty so that PgBouncer does not erase such settings before the check.
const pgbouncerINI = `[databases]
%s = host=%s port=%s
[pgbouncer]
listen_addr = %s
listen_port = %s
unix_socket_dir =
auth_type = plain
auth_file = users
pool_mode = %s
ignore_startup_parameters = %s
default_pool_size = 50
server_reset_query =
`

// otherSessions is the FROM and WHERE part of a query for the database's client sessions, except the querying session.
const otherSessions = " FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()"

// poolMode is the part of PgBouncer's configuration that differs between tests.
type poolMode struct{ name, ignoredParameters string }

// inEachPoolMode runs a test four times: with PgBouncer in session and in transaction mode,
// and with PgBouncer either refusing or ignoring the node's start-up parameters. With -short, it runs each mode once.
func inEachPoolMode(t *testing.T, test func(*testing.T, poolMode)) {
	t.Helper()
	t.Parallel()
	for _, mode := range []string{"session", "transaction"} {
		for name, ignored := range map[string]string{"refused": "", "ignored": nodeParameters} {
			if testing.Short() && (mode == "session") != (name == "refused") {
				continue
			}
			t.Run(mode+"/"+name, func(t *testing.T) {
				t.Parallel()
				test(t, poolMode{mode, ignored})
			})
		}
	}
}

// pgbouncer is a running PgBouncer in front of one database.
type pgbouncer struct {
	daemon
	mode      poolMode
	dir       string
	url       *url.URL  // of the database, through PgBouncer
	directURL string    // of the database, without PgBouncer
	direct    *pgx.Conn // a connection to directURL
}

func startPgBouncer(t *testing.T, mode poolMode, databaseURL string) *pgbouncer {
	t.Helper()
	b := &pgbouncer{mode: mode, dir: publicTempDir(t), url: parseURL(t, databaseURL)}
	b.url.Host = testcluster.FreeAddr(t)
	password, _ := b.url.User.Password()
	writeFile(t, b.dir, "users", fmt.Sprintf("%q %q\n", b.url.User.Username(), password))
	b.configure(t, databaseURL)
	spec := process.Spec{Path: lookPath(t, "pgbouncer"), Args: []string{"pgbouncer.ini"}, Dir: b.dir}
	if os.Geteuid() == 0 { // PgBouncer refuses to run as root
		spec.User = &syscall.Credential{Uid: 65534, Gid: 65534}
	}
	b.daemon = startDaemon(t, spec)
	t.Cleanup(b.Kill) // after SIGTERM, newer versions wait for their clients
	b.awaitServer(t)
	return b
}

func (b *pgbouncer) configure(t *testing.T, databaseURL string) {
	t.Helper()
	b.directURL, b.direct = databaseURL, storagetest.Conn(t, databaseURL)
	server := parseURL(t, databaseURL)
	writeFile(t, b.dir, "pgbouncer.ini", fmt.Sprintf(pgbouncerINI,
		b.direct.Config().Database, server.Hostname(), server.Port(), b.url.Hostname(), b.url.Port(), b.mode.name, b.mode.ignoredParameters))
}

func (b *pgbouncer) awaitServer(t *testing.T) {
	t.Helper()
	b.await(t, "PgBouncer connects to the configured server", func() bool {
		conn, err := pgx.Connect(t.Context(), b.url.String())
		if err != nil {
			return false
		}
		defer func() { _ = conn.Close(t.Context()) }()
		var server string
		err = conn.QueryRow(t.Context(), "SELECT host(inet_server_addr()) || ':' || inet_server_port()", pgx.QueryExecModeSimpleProtocol).Scan(&server)
		return err == nil && server == parseURL(t, b.directURL).Host
	})
}

// switchTo points PgBouncer at another server, and ends the sessions on the previous server.
// In transaction mode, the nodes' connections to PgBouncer stay open.
func (b *pgbouncer) switchTo(t *testing.T, databaseURL string) {
	t.Helper()
	previous := b.direct
	b.configure(t, databaseURL)
	require.NoError(t, b.Signal(syscall.SIGHUP))
	b.awaitServer(t)
	pids := column[int](t, previous, "SELECT pid"+otherSessions)
	storagetest.Exec(t, previous, "SELECT pg_terminate_backend(pid)"+otherSessions)
	require.NoError(t, process.AwaitEnd(t.Context(), pids...))
	require.NoError(t, previous.Close(t.Context()))
}

// awaitSession waits until a row of pg_stat_activity matches an SQL condition.
func (b *pgbouncer) awaitSession(t *testing.T, condition string) {
	t.Helper()
	wait.Until(t, "a session has "+condition, func() bool {
		return len(column[int](t, b.direct, "SELECT pid"+otherSessions+" AND "+condition)) > 0
	})
}

// startFaultProxy starts a proxy that can inject connection faults between a node and PgBouncer. It returns the proxy
// and a database URL that points to the proxy.
func (b *pgbouncer) startFaultProxy(t *testing.T, dialer pgproxy.Dialer) (*pgproxy.Proxy, string) {
	t.Helper()
	proxy, err := pgproxy.NewAt(t.Context(), b.url.Host, pgproxy.Options{Dialer: dialer})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, proxy.Close()) })
	proxyURL, err := proxy.URL(b.url.String())
	require.NoError(t, err)
	return proxy, proxyURL
}
