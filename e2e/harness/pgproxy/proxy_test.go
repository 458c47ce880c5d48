//go:build faults

package pgproxy

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
)

func TestCommitFaultGivesClientAnErrorAndReportsWhetherServerCommitted(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		fault Fault
		held  bool // the COMMIT reaches the server only after Heal
		want  Outcome
		rows  int
	}{
		{DropCommitBefore(), false, NotCommitted, 1},
		{DropCommitReplyAfter(), false, Committed, 2},
		{StallCommitReply(), false, Committed, 2},
		{HoldCommit(), true, Committed, 2},
		{StallCommit(), true, Committed, 2},
		{HoldFlush(), true, Committed, 2},
	} {
		// These pgx modes send COMMIT as a prepared statement, an unnamed statement and a simple query, respectively.
		for _, mode := range []string{"cache_statement", "exec", "simple_protocol"} {
			t.Run(test.fault.Name+"/"+mode, func(t *testing.T) {
				t.Parallel()
				f := newFixture(t)
				conn := f.connect(t, "default_query_exec_mode="+mode)
				armed := f.Arm(test.fault.OnNth(2))
				require.NoError(t, f.insert(t.Context(), conn))

				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				failed := make(chan error, 1)
				go func() { failed <- f.insert(ctx, conn) }()
				wait.Until(t, "the fault triggers", func() bool { return isClosed(armed.Triggered()) })
				if test.fault.stallClient {
					cancel()
					require.ErrorIs(t, <-failed, context.Canceled)
				} else {
					require.Error(t, <-failed)
				}
				if test.held {
					require.Equal(t, 1, f.count(t, f.table))
					armed.Heal()
				}
				require.Equal(t, test.want, awaitOutcome(t, armed))
				if test.fault.stallClient {
					f.ResetAll() // a stalled connection stays open until the client closes it
				}
				f.awaitBackendExit(t, conn)
				require.Equal(t, test.rows, f.count(t, f.table))
			})
		}
	}
}

// A COMMIT that [HoldCommit] delays must succeed despite two events that could abort its transaction:
//
//   - pgx sends a cancel request when it loses its connection. The proxy must drop that request.
//   - The delay exceeds idle_in_transaction_session_timeout, which PostgreSQL does not apply in mid-pipeline.
func TestDelayedCommitSurvivesCancelRequestAndIdleTimeout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	conn := f.connect(t, "default_query_exec_mode=exec", "idle_in_transaction_session_timeout=50")
	armed := f.Arm(HoldCommit().HealAfter(400 * time.Millisecond))
	require.Error(t, pipeline(t.Context(), conn, "BEGIN", "INSERT INTO "+f.table+" SELECT 1 FROM pg_sleep(0.2)", "COMMIT"))
	require.Equal(t, Committed, awaitOutcome(t, armed))
	require.Equal(t, 1, f.count(t, f.table))
}

func TestDelayedCommitFailsIfServerHasEndedTheSession(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	conn := f.connect(t)
	armed := f.Arm(HoldFlush())
	require.NoError(t, pipeline(t.Context(), conn, "BEGIN"))
	require.Error(t, pipeline(t.Context(), conn, "COMMIT"))
	_, err := f.direct.Exec(t.Context(), "SELECT pg_terminate_backend($1)", conn.PgConn().PID())
	require.NoError(t, err)
	f.awaitBackendExit(t, conn)
	armed.Heal()
	require.Equal(t, NotCommitted, awaitOutcome(t, armed))
}

func TestFaultIgnoresBackgroundSessionsByDefault(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	job := f.connect(t, "application_name=likewise-admin")
	f.Arm(DropCommitBefore())
	require.NoError(t, f.insert(t.Context(), job))
	f.Arm(DropCommitBefore().InAnySession())
	require.Error(t, f.insert(t.Context(), job))
}

func TestBlackHoleHoldsTrafficUntilHealed(t *testing.T) {
	t.Parallel()
	for _, fault := range []Fault{BlackHole(), BlackHoleInTransaction()} {
		t.Run(fault.Name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			conn, other := f.connect(t, "default_query_exec_mode=exec"), f.connect(t)
			const duration = 100 * time.Millisecond
			start := time.Now()
			f.Arm(fault.HealAfter(duration))
			require.NoError(t, pipeline(t.Context(), conn, "BEGIN"))
			require.NoError(t, other.Ping(t.Context()))
			require.GreaterOrEqual(t, time.Since(start), duration)
		})
	}
}

func TestDelayAppliesInBothDirections(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	conn := f.connect(t)
	armed := f.Arm(Delay(50 * time.Millisecond))
	start := time.Now()
	require.NoError(t, conn.Ping(t.Context()))
	require.GreaterOrEqual(t, time.Since(start), 100*time.Millisecond)
	require.True(t, isClosed(armed.Triggered()))
}

func TestRefusingConnectionsKeepsExistingOnesOpen(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	conn := f.connect(t)
	armed := f.Arm(Refuse())
	_, err := pgx.Connect(t.Context(), f.url)
	require.Error(t, err)
	require.NoError(t, conn.Ping(t.Context()))
	armed.Heal()
	f.connect(t)
}

func TestConnectionResetDisconnectsClientAndServer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	conn := f.connect(t)
	f.ResetAll()
	require.Error(t, conn.Ping(t.Context()))
	f.awaitBackendExit(t, conn)
}

func TestCommitDetectionIgnoresCommentsAndQuotes(t *testing.T) {
	t.Parallel()
	for sql, want := range map[string]bool{
		" Commit work ; ":                 true,
		"-- why\n/* why; */ commit":       true,
		"insert into t values ('x'); end": true,
		"/* ; commit":                     false,
		"commit prepared 'x'":             false,
		`select "; commit; " from t`:      false,
		"select 'it''s; commit;'":         false,
	} {
		require.Equal(t, want, slices.ContainsFunc(splitStatements(sql), isCommit), "%q", sql)
	}
}
