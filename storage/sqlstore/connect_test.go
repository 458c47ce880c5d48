package sqlstore_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/pgproxy"
	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

const password = "pa55-w0rd"

// openError requires that opening a Store fails, and returns the ConnectError.
func openError(t *testing.T, text string, options ...storagetest.Option) *sqldb.ConnectError {
	t.Helper()
	store, err := sqlstore.Open(t.Context(), storagetest.Config(text, options...))
	if err == nil {
		store.Close()
	}
	return requireConnectError(t, err)
}

func requireConnectError(t *testing.T, err error) *sqldb.ConnectError {
	t.Helper()
	var refused *sqldb.ConnectError
	require.ErrorAs(t, err, &refused)
	require.NotContains(t, err.Error(), "\n")
	require.NotContains(t, err.Error(), password)
	require.Contains(t, err.Error(), refused.Address)
	return refused
}

// modifyURL replaces a URL's user, database and settings (name-value pairs). An empty user or
// database leaves that part unchanged.
func modifyURL(t *testing.T, text, user, database string, settings ...string) string {
	t.Helper()
	u, err := url.Parse(text)
	require.NoError(t, err)
	if user != "" {
		u.User = url.UserPassword(user, password)
	}
	if database != "" {
		u.Path = "/" + database
	}
	query := u.Query()
	for i := 0; i < len(settings); i += 2 {
		query.Set(settings[i], settings[i+1])
	}
	u.RawQuery = query.Encode()
	return u.String()
}

// grantAll gives rights in one database only. A member of the superuser would cause warnings in other tests' databases.
const grantAll = "GRANT USAGE ON SCHEMA likewise TO $ROLE; GRANT ALL ON ALL TABLES IN SCHEMA likewise TO $ROLE WITH GRANT OPTION"

// createTestRole creates a database user and runs the grants, with $ROLE replaced by the
// user's name. The name needs quoting in SQL.
func createTestRole(t *testing.T, text string, grants ...string) (name string) {
	t.Helper()
	storagetest.NeedsPostgreSQL(t, "it makes roles with passwords")
	name = `Odd  "role's"; ` + rand.Text()[:8]
	conn := storagetest.Conn(t, text)
	run := func(ctx context.Context, statement string) {
		_, err := conn.Exec(ctx, strings.ReplaceAll(statement, "$ROLE", pgx.Identifier{name}.Sanitize()))
		require.NoError(t, err, statement)
	}
	run(t.Context(), "CREATE ROLE $ROLE LOGIN PASSWORD '"+password+"'")
	for _, grant := range grants {
		run(t.Context(), grant)
	}
	t.Cleanup(func() { run(context.WithoutCancel(t.Context()), "DROP OWNED BY $ROLE; DROP ROLE $ROLE") })
	return name
}

func TestOpenReportsConnectReason(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it tests PostgreSQL's connection errors")
	migrated := storagetest.URL(t)

	t.Run("unknown user or wrong password", func(t *testing.T) {
		t.Parallel()
		refused := openError(t, modifyURL(t, migrated, "no_such_user", ""))
		require.Equal(t, sqldb.ReasonWrongPassword, refused.Reason)
		require.Equal(t, "no_such_user", refused.User)
		user := createTestRole(t, migrated, "ALTER ROLE $ROLE PASSWORD 'another'")
		require.Equal(t, sqldb.ReasonWrongPassword, openError(t, modifyURL(t, migrated, user, "")).Reason)
	})
	t.Run("no such database", func(t *testing.T) {
		t.Parallel()
		refused := openError(t, modifyURL(t, migrated, "", "no_such_database"))
		require.Equal(t, sqldb.ReasonNoDatabase, refused.Reason)
		require.Equal(t, "no_such_database", refused.Database)
	})
	t.Run("no connection left", func(t *testing.T) {
		t.Parallel()
		user := createTestRole(t, migrated, "ALTER ROLE $ROLE CONNECTION LIMIT 0")
		refused := openError(t, modifyURL(t, migrated, user, ""), func(c *sqlstore.Config) { c.Timeouts = sqldb.DefaultTimeouts() })
		require.Equal(t, sqldb.ReasonTooManyConnections, refused.Reason)
	})
	t.Run("a read-only session, as on a standby", func(t *testing.T) {
		t.Parallel()
		user := createTestRole(t, migrated, "GRANT USAGE ON SCHEMA likewise TO $ROLE; ALTER ROLE $ROLE SET default_transaction_read_only = on")
		require.Equal(t, sqldb.ReasonReadOnly, openError(t, modifyURL(t, migrated, user, "")).Reason)
	})
	t.Run("a server without TLS, where TLS is demanded", func(t *testing.T) {
		t.Parallel()
		for _, mode := range []string{"require", "verify-full"} {
			require.Equal(t, sqldb.ReasonTLS, openError(t, modifyURL(t, migrated, "", "", "sslmode", mode)).Reason)
		}
	})
	t.Run("unreachable server", func(t *testing.T) {
		t.Parallel()
		const addr = "127.0.0.1:1"
		refused := openError(t, "postgres://ann:"+password+"@"+addr+"/likewise")
		require.Equal(t, sqldb.ReasonUnreachable, refused.Reason)
		require.Equal(t, addr, refused.Address)
	})
	t.Run("a canceled context is not a ConnectError", func(t *testing.T) {
		t.Parallel()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := sqlstore.Open(ctx, storagetest.Config(migrated))
		require.ErrorIs(t, err, context.Canceled)
		var refused *sqldb.ConnectError
		require.NotErrorAs(t, err, &refused)
	})
}

// serveTCP calls answer for every connection until the test ends. It returns the listener's
// address.
func serveTCP(t *testing.T, answer func(net.Conn)) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				answer(conn)
				_ = conn.Close()
			})
		}
	})
	t.Cleanup(func() {
		require.NoError(t, ln.Close())
		serving.Wait()
	})
	return ln.Addr().String()
}

func TestOpenMapsSQLStateToConnectReason(t *testing.T) {
	t.Parallel()
	for state, want := range map[string]sqldb.ConnectReason{
		"28000": sqldb.ReasonWrongPassword,
		"57P03": sqldb.ReasonStarting,
		"25006": sqldb.ReasonReadOnly,
		"XX000": sqldb.ReasonOther,
	} {
		addr := serveTCP(t, func(conn net.Conn) {
			server := pgproto3.NewBackend(conn, conn)
			if _, err := server.ReceiveStartupMessage(); err != nil {
				return
			}
			server.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: state, Message: "the password is wrong,\n and this text is ignored"})
			_ = server.Flush()
		})
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			refused := openError(t, "postgres://ann:"+password+"@"+addr+"/likewise?sslmode=disable")
			require.Equal(t, want, refused.Reason)
			require.Contains(t, refused.Error(), "(SQLSTATE "+state+")")
		})
	}
}

func TestOpenReportsReasonForNonDatabaseServer(t *testing.T) {
	t.Parallel()
	selfSigned := httptest.NewTLSServer(nil)
	selfSigned.Close() // the test needs only the certificate

	for name, c := range map[string]struct {
		answer func(net.Conn)
		mode   string
		want   sqldb.ConnectReason
	}{
		"a web server": {func(conn net.Conn) {
			_, _ = io.ReadFull(conn, make([]byte, 8))
			_, _ = io.WriteString(conn, "HTTP/1.1 400 Bad Request\r\n\r\n")
		}, "disable", sqldb.ReasonUnreachable},
		"a server that disconnects": {func(net.Conn) {}, "disable", sqldb.ReasonUnreachable},
		"a self-signed certificate": {func(conn net.Conn) {
			_, _ = io.ReadFull(conn, make([]byte, 8))
			_ = binary.Write(conn, binary.BigEndian, uint8('S'))
			_ = tls.Server(conn, selfSigned.TLS).Handshake()
		}, "verify-full", sqldb.ReasonTLS},
	} {
		addr := serveTCP(t, c.answer)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			refused := openError(t, "postgres://ann:"+password+"@"+addr+"/likewise?sslmode="+c.mode)
			require.Equal(t, c.want, refused.Reason, refused)
		})
	}
}

// If a node's maximum number of connections changes, update deploy/docs/postgresql.md. Operators size max_connections
// by it.
func TestMaxConnectionsPerNodeOnPostgreSQL(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "a node opens more connections to CockroachDB")
	for limit, want := range map[int]int{0: 20, 4: 4, 30: 30} {
		store := storagetest.Store(t, func(c *sqlstore.Config) { c.MaxConnections = limit })
		require.Equal(t, want, sqlstore.Connections(store))
	}
}

// R47: the write loses its connection at COMMIT, so the look-up must take a connection from the reads.
func TestLookUpGetsAConnectionWhileReadsHaveAllOthers(t *testing.T) {
	t.Parallel()
	text := storagetest.URL(t)
	user := createTestRole(t, text, grantAll)
	proxy, proxied := startProxy(t, modifyURL(t, text, user, ""))
	store := storagetest.Open(t, proxied)

	reads := make([]*pgxpool.Conn, 4)
	for i := range reads {
		conn, err := store.DB.Reads.Acquire(t.Context())
		require.NoError(t, err)
		reads[i] = conn
	}
	for _, conn := range reads {
		conn.Release()
	}

	storagetest.Exec(t, storagetest.Conn(t, text), "ALTER ROLE "+pgx.Identifier{user}.Sanitize()+" CONNECTION LIMIT 4")
	proxy.Arm(pgproxy.DropCommitReplyAfter())
	require.True(t, storagetest.Write(t, store, "cat", "ann", storage.Like).Changed)
}

func TestMalformedURLIsRejectedWithoutLeakingPassword(t *testing.T) {
	t.Parallel()
	for _, bad := range []string{
		// With an unescaped slash in the password, a URL parser reads "ann:12" as host and port.
		"postgres://ann:12/" + password + "@db/likewise",
		"postgres://ann:pa/" + password + "@db/likewise",
		"postgres://ann:" + password + "@db:port/likewise",
		"http://ann:" + password + "@db/likewise",
		"",
	} {
		_, err := sqlstore.Open(t.Context(), sqlstore.Config{URL: bad})
		require.ErrorContains(t, err, "URL: want postgres://", bad)
		require.NotContains(t, err.Error(), password)
	}
	require.NoError(t, sqlstore.Config{URL: "postgres://ann:12%2Fx%40y@db/likewise?sslmode=disable"}.Validate())
	require.NoError(t, sqlstore.Config{URL: "host=/run/postgresql user=ann dbname=likewise"}.Validate())
}

// R47
func TestOpenRefusesPostgreSQLOlderThan12(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it replaces version()")
	text := storagetest.URL(t)
	conn := storagetest.Conn(t, text)
	storagetest.Exec(t, conn, `CREATE FUNCTION version() RETURNS TEXT LANGUAGE sql AS $$ SELECT 'PostgreSQL 11.22 on x86_64'::TEXT $$;
		ALTER DATABASE `+conn.Config().Database+` SET search_path = likewise, pg_catalog`)
	_, err := sqlstore.Open(t.Context(), storagetest.Config(text))
	require.ErrorContains(t, err, "PostgreSQL 11 is too old: upgrade to 12 or newer")
}
