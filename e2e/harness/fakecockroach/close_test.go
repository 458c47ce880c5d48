package fakecockroach_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// Close does not wait for pending replies from PostgreSQL.
func TestCloseInterruptsBlockedStatements(t *testing.T) {
	t.Parallel()
	s, url := gateway(t)
	conn := connect(t, url)
	exec(t, conn, slotsTable)
	exec(t, conn, "INSERT INTO slots (slot) VALUES (1)")
	holder, err := connect(t, upstream.URL(conn.Config().Database)).Begin(t.Context()) // bypasses the gateway
	require.NoError(t, err)
	_, err = holder.Exec(t.Context(), "SELECT slot FROM slots WHERE slot = 1 FOR UPDATE")
	require.NoError(t, err)

	waiter := connect(t, url)
	pid := value[int64](t, waiter, "SELECT pg_backend_pid()::INT8")
	failed := make(chan error, 1)
	go func() {
		_, err := waiter.Exec(t.Context(), "SELECT slot FROM slots WHERE slot = 1 FOR UPDATE", pgx.QueryExecModeSimpleProtocol)
		failed <- err
	}()
	watcher := connect(t, upstream.URL("postgres"))
	require.Eventually(t, func() (waits bool) {
		err := watcher.QueryRow(t.Context(), "SELECT EXISTS (SELECT FROM pg_locks WHERE pid = $1 AND NOT granted)", pid).Scan(&waits)
		return err == nil && waits
	}, 20*time.Second, 5*time.Millisecond)

	closed := make(chan error, 1)
	go func() { closed <- s.Close() }()
	select {
	case err := <-closed:
		require.NoError(t, err)
	case <-time.After(10 * time.Second):
		t.Fatal("Close is blocked by the lock")
	}
	require.Error(t, <-failed)
}
