//go:build environments

// Package pgbouncer runs real nodes behind a real PgBouncer.
package pgbouncer

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/process"
	"likewise/e2e/environments/internal/nodetest"
	"likewise/e2e/program"
)

// nodeParameters are the start-up parameters of a node's direct connections.
const nodeParameters = "statement_timeout,lock_timeout,idle_in_transaction_session_timeout,default_transaction_read_only," +
	"tcp_user_timeout,tcp_keepalives_idle,tcp_keepalives_interval,tcp_keepalives_count," +
	"enable_seqscan,enable_bitmapscan,enable_hashjoin,enable_mergejoin,enable_material,plan_cache_mode"

// configuration has no server_reset_query, so that a changed session also shows in session mode.
const configuration = `[databases]
likes = host=127.0.0.1 port=%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = plain
auth_file = users
pool_mode = %s
ignore_startup_parameters = %s
default_pool_size = 50
server_reset_query =
`

// setup is a PostgreSQL server with a PgBouncer in front of it.
type setup struct {
	node          cluster.Config
	mode, ignored string

	server  *postgres.Server
	direct  *pgx.Conn
	pooled  *url.URL
	dir     string
	bouncer *process.Process
}

// inEachMode runs a test in both pool modes, with start-up parameters refused and ignored.
func inEachMode(t *testing.T, test func(*testing.T, *setup)) {
	t.Helper()
	binary, err := program.Shipped(t.Context(), t.TempDir())
	require.NoError(t, err)
	for _, mode := range []string{"session", "transaction"} {
		for name, ignored := range map[string]string{"refused": "", "ignored": nodeParameters} {
			t.Run(mode+"/"+name, func(t *testing.T) {
				t.Parallel()
				test(t, start(t, cluster.Config{Binary: binary}, mode, ignored))
			})
		}
	}
}

func start(t *testing.T, node cluster.Config, mode, ignored string) *setup {
	t.Helper()
	s := &setup{node: node, mode: mode, ignored: ignored, server: nodetest.StartPostgres(t, ""), dir: t.TempDir()}
	primary := s.server.URL(nodetest.Database)
	s.direct, s.pooled = nodetest.Connect(t, primary), parse(t, primary)
	s.pooled.Host = nodetest.FreeAddress(t)
	s.node.DatabaseURL = s.pooled.String()
	password, _ := s.pooled.User.Password()
	s.write(t, "users", fmt.Sprintf("%q %q\n", s.pooled.User.Username(), password))
	s.configure(t, primary)

	log, err := os.Create(filepath.Join(s.dir, "log"))
	require.NoError(t, err)
	defer log.Close()
	spec := process.Spec{Path: nodetest.Program(t, "pgbouncer"), Args: []string{"pgbouncer.ini"}, Dir: s.dir, Output: log}
	if os.Geteuid() == 0 { // PgBouncer refuses to run as root
		spec.User = &syscall.Credential{Uid: 65534, Gid: 65534}
		require.NoError(t, os.Chmod(filepath.Dir(s.dir), 0o755))
	}
	s.bouncer, err = process.Start(spec)
	require.NoError(t, err)
	t.Cleanup(func() {
		s.bouncer.Kill()
		if t.Failed() {
			t.Log(process.Tail(log.Name()))
		}
	})
	s.awaitServer(t, primary)
	return s
}

func parse(t *testing.T, text string) *url.URL {
	t.Helper()
	u, err := url.Parse(text)
	require.NoError(t, err)
	return u
}

func (s *setup) write(t *testing.T, name, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644))
}

func (s *setup) configure(t *testing.T, server string) {
	t.Helper()
	s.write(t, "pgbouncer.ini", fmt.Sprintf(configuration, parse(t, server).Port(), s.pooled.Port(), s.mode, s.ignored))
}

func (s *setup) awaitServer(t *testing.T, server string) {
	t.Helper()
	nodetest.Until(t, "PgBouncer leads to the server", func() bool {
		require.NoError(t, s.bouncer.Err())
		conn, err := pgx.Connect(t.Context(), s.pooled.String())
		if err != nil {
			return false
		}
		defer func() { _ = conn.Close(t.Context()) }()
		var port string
		err = conn.QueryRow(t.Context(), "SHOW port", pgx.QueryExecModeSimpleProtocol).Scan(&port)
		return err == nil && port == parse(t, server).Port()
	})
}

const otherSessions = " FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()"

// switchTo points PgBouncer at another server, and ends the sessions on the previous one.
// In transaction mode, the nodes' connections stay open.
func (s *setup) switchTo(t *testing.T, server string) {
	t.Helper()
	s.configure(t, server)
	require.NoError(t, s.bouncer.Signal(syscall.SIGHUP))
	s.awaitServer(t, server)
	s.endSessions(t)
	require.NoError(t, s.direct.Close(t.Context()))
	s.direct = nodetest.Connect(t, server)
}

func (s *setup) endSessions(t *testing.T) {
	t.Helper()
	pids := nodetest.Column[int](t, s.direct, "SELECT pid"+otherSessions)
	nodetest.Exec(t, s.direct, "SELECT pg_terminate_backend(pid)"+otherSessions)
	require.NoError(t, process.AwaitEnd(t.Context(), pids...))
}
