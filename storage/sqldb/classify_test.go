package sqldb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"likewise/storage"
	"likewise/storage/failurelog"
)

func TestClassifySQLStates(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		state              string
		what               string
		before, in, commit Class // by the phase in which the error occurred
	}{
		{"40001", "serialization failure; on CockroachDB a deadlock, too", Restart, Restart, Restart},
		{"40P01", "deadlock", Restart, Restart, Restart},
		{"40003", "CockroachDB does not know the result", Outage, Unknown, Unknown},

		{"55P03", "lock_timeout", Outage, Outage, Unknown},
		{"25001", "BEGIN inside an abandoned transaction", Outage, Outage, Unknown},
		{"25006", "read-only: a standby, or a full disk", Outage, Outage, Unknown},
		{"25P02", "an earlier error of the transaction", Outage, Outage, Unknown},
		{"25P03", "idle_in_transaction_session_timeout", Outage, Outage, Unknown},
		{"25P04", "transaction_timeout", Outage, Outage, Unknown},
		{"57014", "statement_timeout, or cancelled by an operator", Outage, Outage, Unknown},
		{"57P01", "shutdown; on CockroachDB a node that drains", Outage, Outage, Unknown},
		{"57P02", "crash of another session", Outage, Outage, Unknown},
		{"57P03", "not yet up", Outage, Outage, Unknown},
		{"57P05", "idle_session_timeout", Outage, Outage, Unknown},
		{"53100", "disk full", Outage, Outage, Unknown},
		{"53200", "out of memory", Outage, Outage, Unknown},
		{"53300", "too many connections", Outage, Outage, Unknown},
		{"58000", "system error", Outage, Outage, Unknown},
		{"58030", "I/O error", Outage, Outage, Unknown},
		{"58C00", "CockroachDB's range has no quorum", Outage, Outage, Unknown},
		{"58C01", "CockroachDB's nodes do not reach each other", Outage, Outage, Unknown},
		{"XXC01", "CockroachDB's licence is missing", Outage, Outage, Unknown},
		{"XXC02", "CockroachDB's licence limits open transactions", Outage, Outage, Unknown},
		{"XXUUU", "CockroachDB's uncategorised error", Outage, Outage, Unknown},

		{"08000", "a proxy lost the database behind it", Outage, Unknown, Unknown},
		{"08003", "the connection does not exist", Outage, Unknown, Unknown},
		{"08006", "connection failure", Outage, Unknown, Unknown},
		{"08007", "transaction resolution unknown", Outage, Unknown, Unknown},
		{"08P01", "protocol violation", Outage, Unknown, Unknown},
		{"", "no state", Outage, Unknown, Unknown},
		{"5", "malformed state", Broken, Unknown, Unknown},

		{"23502", "a head that moved, or an unexpired idempotency key", Broken, Broken, Broken},
		{"23505", "a duplicate offset or row", Broken, Broken, Broken},
		{"23514", "a count below zero", Broken, Broken, Broken},
		{"21000", "a row twice in one statement", Broken, Broken, Unknown},
		{"22P02", "a version that moved, a counter shard that is missing", Broken, Broken, Unknown},
		{"22023", "a value that is refused", Broken, Broken, Unknown},
		{"0A000", "not implemented", Broken, Broken, Unknown},
		{"42501", "a right is missing", Outage, Outage, Unknown},
		{"42703", "a column is missing", Broken, Broken, Unknown},
		{"42P01", "a table is missing", Outage, Outage, Unknown},
		{"42P10", "a primary key is missing", Outage, Outage, Unknown},
		{"3F000", "the schema is missing", Outage, Outage, Unknown},
		{"53400", "a configured limit on a transaction", Broken, Broken, Unknown},
		{"54000", "a limit of the program", Broken, Broken, Unknown},
		{"XX000", "internal error", Broken, Broken, Unknown},
		{"XXA00", "CockroachDB committed, and a change of its schema failed", Broken, Broken, Unknown},
		{"XCUBS", "CockroachDB cannot keep a bound on staleness", Broken, Broken, Unknown},
	} {
		t.Run(c.state+" "+c.what, func(t *testing.T) {
			t.Parallel()
			err := fmt.Errorf("wrapped: %w", &pgconn.PgError{Code: c.state})
			require.Equal(t, c.before, Classify(err, BeforeCommit), "before COMMIT was sent")
			require.Equal(t, c.in, Classify(err, CommitSent), "in response to a statement pipelined before COMMIT")
			require.Equal(t, c.commit, Classify(err, AtCommit), "in answer to COMMIT")
			require.Equal(t, Unknown, Classify(err, Committed), "after COMMIT was answered")
			require.Equal(t, c.state == "42703", IsStalePlacement(err))
			require.Equal(t, c.state == "57P01", IsShutdown(err))
			require.Equal(t, c.state == "55P03", IsLockTimeout(err))
		})
	}
}

func TestClassifyStaleMap(t *testing.T) {
	t.Parallel()
	err := fmt.Errorf("lock and read: %w", storage.ErrStaleMap)
	require.Equal(t, Broken, Classify(err, BeforeCommit), "a plain retry will not find the heads")
	require.True(t, IsStalePlacement(err), "a retry that names no region may find the heads")
	require.False(t, IsStalePlacement(io.EOF))
	require.False(t, IsStalePlacement(nil))
	require.False(t, IsShutdown(io.EOF))
}

// A connection is closed only after errors that a new connection could avoid.
func TestClassifyErrorsThatEndSession(t *testing.T) {
	t.Parallel()
	for state, ends := range map[string]bool{
		"55P03": false, "57014": false, "XXC01": false, "XXC02": false, "XXUUU": false, "53200": false, "58C00": false,
		"25006": true, "25P02": true, "25P03": true, "57P01": true, "57P03": true, "08006": true, "": true,
	} {
		err := fmt.Errorf("wrapped: %w", &pgconn.PgError{Code: state})
		require.Equal(t, ends, EndsSession(err), state)
		require.Equal(t, state == "XXC02", IsThrottled(err), state)
		require.Equal(t, state != "55P03" && state != "57014" && state != "", IsRejection(err), state)
	}
	require.True(t, EndsSession(io.EOF))
	require.False(t, IsThrottled(io.EOF))
}

func TestClassifyClientSideErrors(t *testing.T) {
	t.Parallel()
	for _, err := range []error{
		io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, os.ErrDeadlineExceeded,
		syscall.ECONNRESET, syscall.EPIPE, syscall.ETIMEDOUT, syscall.EHOSTUNREACH,
		&net.OpError{Op: "read", Net: "tcp", Err: syscall.ECONNRESET},
		context.DeadlineExceeded, context.Canceled,
		errors.New("COMMIT was answered with something else"),
	} {
		t.Run(err.Error(), func(t *testing.T) {
			t.Parallel()
			require.Equal(t, Outage, Classify(err, BeforeCommit))
			require.Equal(t, Unknown, Classify(err, CommitSent))
			require.Equal(t, Unknown, Classify(err, AtCommit))
			require.Equal(t, Unknown, Classify(err, Committed))
		})
	}
}

// Each case breaks a real connection, so the classified errors come from pgx itself.
func TestClassifyBrokenConnections(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		// serve acts as the server after the login.
		serve func(*net.TCPConn, *pgproto3.Backend)
		// act is the client call that fails.
		act        func(context.Context, *pgx.Conn) error
		commitSent Class
	}{
		"the server closes the connection": {
			serve: func(c *net.TCPConn, b *pgproto3.Backend) { _, _ = b.Receive(); _ = c.Close() },
			act:   query, commitSent: Unknown,
		},
		"the server resets the connection": {
			serve: func(c *net.TCPConn, b *pgproto3.Backend) {
				_, _ = b.Receive()
				_ = c.SetLinger(0)
				_ = c.Close()
			},
			act: query, commitSent: Unknown,
		},
		"a truncated message": {
			serve: func(c *net.TCPConn, b *pgproto3.Backend) {
				_, _ = b.Receive()
				_, _ = c.Write([]byte{'E', 0, 0})
				_ = c.Close()
			},
			act: query, commitSent: Unknown,
		},
		"a malformed message": {
			serve: func(c *net.TCPConn, b *pgproto3.Backend) {
				_, _ = b.Receive()
				_, _ = c.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
				_ = c.Close()
			},
			act: query, commitSent: Unknown,
		},
		"no answer before the deadline": {
			serve: waitForEnd,
			act: func(ctx context.Context, conn *pgx.Conn) error {
				_ = conn.PgConn().Conn().SetReadDeadline(time.Now()) // pgx sets a past deadline when a context ends
				return query(ctx, conn)
			},
			commitSent: Unknown,
		},
		"an already canceled context": {
			serve: waitForEnd,
			act: func(ctx context.Context, conn *pgx.Conn) error {
				ctx, cancel := context.WithCancel(ctx)
				cancel()
				return query(ctx, conn)
			},
			commitSent: Outage,
		},
		"the client closed the connection": {
			serve: waitForEnd,
			act: func(ctx context.Context, conn *pgx.Conn) error {
				_ = conn.Close(ctx)
				return query(ctx, conn)
			},
			commitSent: Outage,
		},
		"the server ends the session by an error": {
			serve: func(c *net.TCPConn, b *pgproto3.Backend) {
				_, _ = b.Receive()
				b.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "57P01"})
				_ = b.Flush()
				_ = c.Close()
			},
			act: query, commitSent: Outage,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			conn, err := pgx.Connect(ctx, "postgres://ann@"+scriptedServer(t, c.serve)+"/likewise?sslmode=disable")
			require.NoError(t, err)
			defer conn.Close(ctx) //nolint:errcheck // the connection is broken
			err = c.act(ctx, conn)
			require.Error(t, err)
			require.Equal(t, Outage, Classify(err, BeforeCommit), "%v", err)
			require.Equal(t, c.commitSent, Classify(err, CommitSent), "%v", err)
		})
	}
}

func query(ctx context.Context, conn *pgx.Conn) error {
	batch := &pgx.Batch{}
	batch.Queue("COMMIT")
	return conn.SendBatch(ctx, batch).Close()
}

// waitForEnd ignores the client's messages until the client ends the session.
func waitForEnd(_ *net.TCPConn, b *pgproto3.Backend) {
	for {
		message, err := b.Receive()
		if _, terminate := message.(*pgproto3.Terminate); terminate || err != nil {
			return
		}
	}
}

// scriptedServer accepts one client, completes the login and calls serve. It returns the
// server's address.
func scriptedServer(t *testing.T, serve func(*net.TCPConn, *pgproto3.Backend)) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		conn, err := ln.Accept()
		_ = ln.Close() // pgx would wait 15 s for the answer to a cancel request
		if err != nil {
			return
		}
		defer conn.Close()
		server := pgproto3.NewBackend(conn, conn)
		if _, err := server.ReceiveStartupMessage(); err != nil {
			return
		}
		server.Send(&pgproto3.AuthenticationOk{})
		server.Send(&pgproto3.BackendKeyData{ProcessID: 1, SecretKey: []byte{0, 0, 0, 1}})
		server.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		if server.Flush() == nil {
			serve(conn.(*net.TCPConn), server) //nolint:forcetypeassert // a TCP listener made it
		}
	}()
	t.Cleanup(func() {
		_ = ln.Close()
		<-ended
	})
	return ln.Addr().String()
}

func TestClassifyUnsupportedFunctions(t *testing.T) {
	t.Parallel()
	require.True(t, unsupported(&pgconn.PgError{Code: "0A000"}))
	require.False(t, unsupported(&pgconn.PgError{Code: "57P01"}))
	require.False(t, unsupported(nil))
}

func TestClassifyReadErrors(t *testing.T) {
	t.Parallel()
	syntax := &pgconn.PgError{Code: "42601"}
	require.Same(t, syntax, Unavailable(syntax))
	require.ErrorAs(t, Unavailable(&pgconn.PgError{Code: "57P01"}), new(*storage.UnavailableError))
}

func TestExplainConditionKnowsEveryStatement(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("sql/*/*.sql")
	require.NoError(t, err)
	var conditions []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range regexp.MustCompile(`ELSE '([^']+)' END\)::INT`).FindAllSubmatch(text, -1) {
			conditions = append(conditions, string(match[1]))
		}
	}
	require.NotEmpty(t, conditions)
	for _, condition := range conditions {
		for _, format := range []string{"invalid input syntax for type bigint: %q", "could not parse %q as type int"} {
			err := explainCondition(&pgconn.PgError{Code: "22P02", Message: fmt.Sprintf(format, condition)})
			require.NotContains(t, err.Error(), "type")
			require.Equal(t, "22P02", SQLState(err))
			require.Equal(t, condition == "counter shard missing", IsNegativeCounter(err))
		}
	}
	other := &pgconn.PgError{Code: "22P02", Message: `invalid input syntax for type bigint: "cat"`}
	require.Same(t, other, explainCondition(other))
}

func TestRecordPollLogsRefusedLoginInsteadOfTheJob(t *testing.T) {
	t.Parallel()
	cfg, err := pgconn.ParseConfig("host=127.0.0.1")
	require.NoError(t, err)
	for cause, want := range map[error]int{
		net.ErrClosed:                  0,
		&pgconn.PgError{Code: "57P03"}: 0, // cannot_connect_now
		&pgconn.PgError{Code: "28P01"}: 1, // invalid_password
		&pgconn.PgError{Code: "53300"}: 1, // too_many_connections
	} {
		cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) { return nil, cause }
		_, err := pgconn.ConnectConfig(t.Context(), cfg)

		core, lines := observer.New(zap.WarnLevel)
		db := DB{polls: failurelog.New(zap.New(core), "", "")}
		require.NoError(t, db.RecordPoll(nil))
		require.ErrorAs(t, db.RecordPoll(err), new(failurelog.ReportedError))
		require.Equal(t, want, lines.Len(), err)
		require.Equal(t, SQLState(cause) != "53300", IsRejection(err), err)
		require.False(t, IsInvalidRow(err), err)
		require.Equal(t, SQLState(cause) != "28P01", Classify(err, BeforeCommit) == Outage, err)
	}
}
