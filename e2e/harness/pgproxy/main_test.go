//go:build faults

package pgproxy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/wait"
)

// databaseURL is the URL of the PostgreSQL server that all tests share.
var databaseURL string

func TestMain(m *testing.M) {
	options := postgres.FromEnvironment()
	options.Durability = postgres.Volatile
	server, err := postgres.Start(context.Background(), options)
	if err == nil {
		databaseURL = server.URL("postgres")
		m.Run()
		err = errors.Join(server.Close(context.Background()), goleak.Find())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// fixture is a proxy and a table for one test.
type fixture struct {
	*Proxy
	url    string    // leads through the proxy
	direct *pgx.Conn // bypasses the proxy
	table  string
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	target, err := Target(databaseURL)
	require.NoError(t, err)
	proxy, err := New(t.Context(), target)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, proxy.Close()) })

	f := &fixture{Proxy: proxy, direct: connect(t, databaseURL), table: "t" + rand.Text()}
	f.url, err = proxy.URL(databaseURL)
	require.NoError(t, err)
	_, err = f.direct.Exec(t.Context(), "CREATE TABLE "+f.table+" (id INT8)")
	require.NoError(t, err)
	return f
}

func connect(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = conn.Close(context.WithoutCancel(t.Context())) // a fault may have broken the connection
		<-conn.PgConn().CleanupDone()
	})
	return conn
}

// connect connects through the proxy. Each setting has the form "name=value".
func (f *fixture) connect(t *testing.T, settings ...string) *pgx.Conn {
	t.Helper()
	url := f.url
	for _, setting := range settings {
		url += "&" + setting
	}
	conn := connect(t, url)
	t.Cleanup(f.ResetAll) // otherwise pgx waits 15 s for a stalled connection to close
	return conn
}

// insert sends BEGIN, the INSERT of one row, and COMMIT in a single pipeline.
func (f *fixture) insert(ctx context.Context, conn *pgx.Conn) error {
	return pipeline(ctx, conn, "BEGIN", "INSERT INTO "+f.table+" VALUES (1)", "COMMIT")
}

func pipeline(ctx context.Context, conn *pgx.Conn, statements ...string) error {
	batch := &pgx.Batch{}
	for _, sql := range statements {
		batch.Queue(sql)
	}
	return conn.SendBatch(ctx, batch).Close()
}

// count returns the number of committed rows in a table or view.
func (f *fixture) count(t *testing.T, from string, args ...any) (n int) {
	t.Helper()
	require.NoError(t, f.direct.QueryRow(t.Context(), "SELECT count(*) FROM "+from, args...).Scan(&n))
	return n
}

func (f *fixture) awaitBackendExit(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	wait.Until(t, "the server ends the session", func() bool {
		return f.count(t, "pg_stat_activity WHERE pid = $1", conn.PgConn().PID()) == 0
	})
}

func awaitOutcome(t *testing.T, a *ArmedFault) Outcome {
	t.Helper()
	wait.Until(t, "the COMMIT has an outcome", func() bool { return isClosed(a.Done()) })
	return a.Outcome()
}
