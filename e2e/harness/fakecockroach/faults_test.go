package fakecockroach_test

import (
	"context"
	"errors"
	"io"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
)

// write runs a transaction in one pipeline.
func write(ctx context.Context, conn *pgx.Conn) error {
	batch := &pgx.Batch{}
	batch.Queue("BEGIN")
	batch.Queue("UPDATE slots SET next_offset = next_offset + 1 WHERE slot = $1", int64(1))
	batch.Queue("COMMIT")
	batch.Queue("SHOW COMMIT TIMESTAMP")
	return conn.SendBatch(ctx, batch).Close()
}

// For each fault, the test checks the client's error and the database's contents.
func TestScripts(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		rule    fakecockroach.Rule
		check   func(*testing.T, error)
		applied bool
		alive   bool // the connection stays usable
	}{
		"an error at COMMIT rolls back":         {fakecockroach.Rule{On: "^COMMIT$", Do: fakecockroach.Fail("40001")}, state("40001"), false, true},
		"an error after COMMIT keeps the write": {fakecockroach.Rule{On: "^COMMIT$", Do: fakecockroach.Fail("40003"), Applied: true}, state("40003"), true, true},
		"an error at a write aborts":            {fakecockroach.Rule{On: "^UPDATE", Do: fakecockroach.Fail("40001")}, state("40001"), false, true},
		"an error after a write aborts":         {fakecockroach.Rule{On: "^UPDATE", Do: fakecockroach.Fail("40001"), Applied: true}, state("40001"), false, true},
		"an error at SHOW keeps the write":      {fakecockroach.Rule{On: "^SHOW", Do: fakecockroach.Fail("XXUUU")}, state("XXUUU"), true, true},
		"a node shutdown":                       {fakecockroach.Rule{On: "^UPDATE", Do: fakecockroach.FailAndClose("57P01")}, state("57P01"), false, false},
		"a node shutdown at COMMIT":             {fakecockroach.Rule{On: "^COMMIT$", Do: fakecockroach.FailAndClose("57P01")}, state("57P01"), false, false},
		"a closed connection":                   {fakecockroach.Rule{On: "^COMMIT$", Do: fakecockroach.Close()}, broken(io.EOF, io.ErrUnexpectedEOF), false, false},
		"a closed connection after COMMIT":      {fakecockroach.Rule{On: "^COMMIT$", Do: fakecockroach.Close(), Applied: true}, broken(io.EOF, io.ErrUnexpectedEOF), true, false},
		"a reset connection":                    {fakecockroach.Rule{On: "^UPDATE", Do: fakecockroach.Reset()}, broken(syscall.ECONNRESET), false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, url := gateway(t)
			conn, other := connect(t, url), connect(t, url)
			exec(t, other, slotsTable)
			exec(t, other, "INSERT INTO slots (slot) VALUES (1)")
			require.NoError(t, write(t.Context(), conn))
			script := s.Inject(test.rule)

			test.check(t, write(t.Context(), conn))
			require.Equal(t, 1, script.Hits())
			want := int64(2)
			if test.applied {
				want++
			}
			require.Equal(t, want, value[int64](t, other, "SELECT next_offset FROM slots WHERE slot = 1"))
			require.Equal(t, !test.alive, conn.IsClosed())
			if test.alive {
				exec(t, conn, "ROLLBACK") // only warns if the transaction has already ended
				require.NoError(t, write(t.Context(), conn))
			}
			require.Empty(t, s.Refusals(), "scripted faults are not recorded as refusals")
		})
	}
}

func state(code string) func(*testing.T, error) {
	return func(t *testing.T, err error) {
		t.Helper()
		requireState(t, code, err)
	}
}

func broken(causes ...error) func(*testing.T, error) {
	return func(t *testing.T, err error) {
		t.Helper()
		var pgErr *pgconn.PgError
		require.Error(t, err)
		require.NotErrorAs(t, err, &pgErr)
		for _, cause := range causes {
			if errors.Is(err, cause) {
				return
			}
		}
		require.Fail(t, "unexpected error", "%v is none of %v", err, causes)
	}
}

func TestRuleSkipTimesAndHits(t *testing.T) {
	t.Parallel()
	s, url := gateway(t)
	conn := connect(t, url)
	script := s.Inject(fakecockroach.Rule{On: "^SELECT 1$", Skip: 1, Times: 2, Do: fakecockroach.Fail("40001")})
	exec(t, conn, "SELECT 1")
	refused(t, conn, "40001", "SELECT 1")
	exec(t, conn, "SELECT 2")
	refused(t, conn, "40001", "-- by any name\nSELECT   1;")
	exec(t, conn, "SELECT 1")
	require.Equal(t, 2, script.Hits())

	always := s.Inject(fakecockroach.Rule{On: "^SELECT 1$", Times: fakecockroach.Always, Do: fakecockroach.Fail("40001")})
	refused(t, conn, "40001", "SELECT 1")
	<-always.Triggered()
	always.Heal()
	exec(t, conn, "SELECT 1")
	require.Contains(t, s.Sent(), "SELECT 2")
}

func TestStallEndsOnHealTimeoutOrDisconnect(t *testing.T) {
	t.Parallel()
	s, url := gateway(t)
	t.Run("Heal", func(t *testing.T) {
		t.Parallel()
		conn := connect(t, url)
		script := s.Inject(fakecockroach.Rule{On: "^SELECT 11$", Do: fakecockroach.Stall()})
		done := make(chan error, 1)
		go func() {
			_, err := conn.Exec(t.Context(), "SELECT 11")
			done <- err
		}()
		<-script.Triggered()
		script.Heal()
		require.NoError(t, <-done)
	})
	t.Run("statement timeout", func(t *testing.T) {
		t.Parallel()
		conn := connect(t, url, "statement_timeout=100")
		s.Inject(fakecockroach.Rule{On: "^SELECT 12$", Do: fakecockroach.Stall(), Times: 2})
		refused(t, conn, "57014", "SELECT 12")
		other := connect(t, url)
		exec(t, other, "SET statement_timeout = 50")
		refused(t, other, "57014", "SELECT 12")
		require.Eventually(t, func() bool { // PostgreSQL enforces the timeout too, and may be slow
			_, err := other.Exec(t.Context(), "SELECT 12")
			return err == nil
		}, 10*time.Second, time.Millisecond)
	})
	t.Run("client disconnect", func(t *testing.T) {
		t.Parallel()
		conn := connect(t, url)
		script := s.Inject(fakecockroach.Rule{On: "^SELECT 13$", Do: fakecockroach.Stall()})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { <-script.Triggered(); cancel() }()
		_, err := conn.Exec(ctx, "SELECT 13")
		require.ErrorIs(t, err, context.Canceled)
	})
}

func TestDrainClosesSessionsAndRefusesConnections(t *testing.T) {
	t.Parallel()
	s, url := gateway(t)
	conn := connect(t, url)
	exec(t, conn, "BEGIN")
	s.Drain()
	exec(t, conn, "SELECT 1") // an open transaction may finish
	exec(t, conn, "COMMIT")
	refused(t, conn, "57P01", "SELECT 1")
	require.True(t, conn.IsClosed())
	_, err := pgx.Connect(t.Context(), url)
	requireState(t, "57P01", err)
}

// A partitioned region serves reads only up to its last closed timestamp.
func TestFreezeBlocksReadsAfterClosedTimestamp(t *testing.T) {
	t.Parallel()
	s, url := gateway(t, func(o *fakecockroach.Options) { o.Staleness = 50 * time.Millisecond })
	conn, impatient := connect(t, url), connect(t, url, "statement_timeout=300")
	newest := "SELECT 1 FROM (SELECT 1) AS one AS OF SYSTEM TIME follower_read_timestamp()"
	exec(t, conn, newest)
	s.Freeze()
	s.Freeze() // Freeze is idempotent
	old := time.Now().Add(-time.Second).UTC().Format("2006-01-02 15:04:05.999999-07:00")
	require.Eventually(t, func() bool {
		_, err := impatient.Exec(t.Context(), newest)
		var pgErr *pgconn.PgError
		return errors.As(err, &pgErr) && pgErr.Code == "57014"
	}, 5*time.Second, time.Millisecond)
	exec(t, conn, "SELECT 1 FROM (SELECT 1) AS one AS OF SYSTEM TIME '"+old+"'", pgx.QueryExecModeExec)

	waiting, second := make(chan error, 1), connect(t, url)
	go func() {
		_, err := second.Exec(t.Context(), newest)
		waiting <- err
	}()
	s.Thaw()
	s.Thaw()
	require.NoError(t, <-waiting)
	exec(t, conn, newest)
}
