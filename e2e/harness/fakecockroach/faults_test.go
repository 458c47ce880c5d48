//go:build environments

package fakecockroach

import (
	"fmt"
	"io"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
)

func TestFaultRuleMakesMatchingStatementFail(t *testing.T) {
	t.Parallel()
	s, url := startGateway(t, Options{})
	for slot, test := range []struct {
		name      string
		rule      Rule
		wantCode  string
		wantErr   error // if wantCode is empty
		committed bool
		closed    bool
	}{
		{name: "Fail at a write", rule: Rule{On: "^UPDATE", Do: Fail("40001")}, wantCode: "40001"},
		{name: "Fail before COMMIT", rule: Rule{On: "^COMMIT$", Do: Fail("40001")}, wantCode: "40001"},
		{name: "Fail after COMMIT", rule: Rule{On: "^COMMIT$", Do: Fail("40003"), Applied: true}, wantCode: "40003", committed: true},
		{name: "FailAndClose", rule: Rule{On: "^COMMIT$", Do: FailAndClose("57P01")}, wantCode: "57P01", closed: true},
		{name: "Close after COMMIT", rule: Rule{On: "^COMMIT$", Do: Close(), Applied: true}, wantErr: io.ErrUnexpectedEOF, committed: true, closed: true},
		{name: "Reset", rule: Rule{On: "^UPDATE", Do: Reset()}, wantErr: syscall.ECONNRESET, closed: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			conn, where := dial(t, url), fmt.Sprintf(" WHERE slot = %d", slot)
			s.Inject(test.rule)
			err := pipeline(t, conn, "BEGIN", "UPDATE slots SET next_offset = 2"+where, "COMMIT")
			if test.wantCode != "" {
				requireSQLState(t, test.wantCode, err)
			} else {
				require.ErrorIs(t, err, test.wantErr)
			}
			require.Equal(t, test.closed, conn.IsClosed())
			require.Equal(t, test.committed, queryValue[bool](t, dial(t, url), "SELECT next_offset = 2 FROM slots"+where))
			require.Empty(t, s.Refusals(), "an injected fault is not a refusal")
		})
	}
}

func TestFaultRuleHonorsItsSkipAndTimesFields(t *testing.T) {
	t.Parallel()
	s, url := startGateway(t, Options{})
	conn := dial(t, url)
	rule := s.Inject(Rule{On: "^SELECT 1$", Skip: 1, Times: 2, Do: Fail("40001")})
	exec(t, conn, "SELECT 1", "SELECT 2")
	requireSQLState(t, "40001", tryExec(t, conn, "SELECT 1"))
	requireSQLState(t, "40001", tryExec(t, conn, "-- comment\nSELECT   1;"))
	exec(t, conn, "SELECT 1")
	require.Equal(t, 2, rule.Hits())
}

func TestStalledStatementEndsWhenHealedOrTimedOut(t *testing.T) {
	t.Parallel()
	s, url := startGateway(t, Options{})
	conn := dial(t, url)
	rule := s.Inject(Rule{On: "^SELECT 1$", Do: Stall(), Times: Always})
	done := make(chan error, 1)
	go func() { done <- tryExec(t, conn, "SELECT 1") }()
	<-rule.Triggered()
	requireSQLState(t, "57014", tryExec(t, dial(t, url+"&statement_timeout=50"), "SELECT 1"))
	require.Empty(t, done)
	rule.Heal()
	require.NoError(t, <-done)
}

func TestDrainEndsSessionsAfterTheirTransaction(t *testing.T) {
	t.Parallel()
	s, url := startGateway(t, Options{})
	conn := dial(t, url)
	exec(t, conn, "BEGIN")
	s.Drain()
	exec(t, conn, "SELECT 1", "COMMIT")
	requireSQLState(t, "57P01", tryExec(t, conn, "SELECT 1"))
	_, err := pgx.Connect(t.Context(), url)
	requireSQLState(t, "57P01", err)
}

func TestFrozenReplicaBlocksReadsOfNewerTimestamps(t *testing.T) {
	t.Parallel()
	s, url := startGateway(t, Options{})
	const read = "SELECT 1 FROM slots AS OF SYSTEM TIME "
	conn, hourAgo := dial(t, url), time.Now().Add(-time.Hour).Format("'2006-01-02 15:04:05-07:00'")
	s.Freeze()
	exec(t, conn, read+hourAgo)
	done := make(chan error, 1)
	go func() { done <- tryExec(t, conn, read+"follower_read_timestamp()") }()
	requireSQLState(t, "57014", tryExec(t, dial(t, url+"&statement_timeout=50"), read+"follower_read_timestamp()"))
	require.Empty(t, done)
	s.Thaw()
	require.NoError(t, <-done)
}

func TestServerCloseInterruptsARunningStatement(t *testing.T) {
	t.Parallel()
	s, url := startGateway(t, Options{})
	conn, direct := dial(t, url), dial(t, upstream.URL("postgres"))
	done := make(chan error, 1)
	go func() { done <- tryExec(t, conn, "SELECT pg_sleep(3600)") }()
	wait.Until(t, "PostgreSQL runs the statement", func() bool {
		return queryValue[bool](t, direct, "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep')")
	})
	require.NoError(t, s.Close())
	require.Error(t, <-done)
}
