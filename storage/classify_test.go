package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"
)

func TestClassifySQLStates(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		state              string
		what               string
		before, in, commit class // by the phase in which the error occurred
	}{
		{"40001", "serialization failure; on CockroachDB a deadlock, too", restart, restart, restart},
		{"40P01", "deadlock", restart, restart, restart},
		{"40003", "CockroachDB does not know the result", outage, unknown, unknown},

		{"55P03", "lock_timeout", outage, outage, unknown},
		{"25001", "BEGIN inside an abandoned transaction", outage, outage, unknown},
		{"25006", "read-only: a standby, or a full disk", outage, outage, unknown},
		{"25P02", "an earlier error of the transaction", outage, outage, unknown},
		{"25P03", "idle_in_transaction_session_timeout", outage, outage, unknown},
		{"25P04", "transaction_timeout", outage, outage, unknown},
		{"57014", "statement_timeout, or cancelled by an operator", outage, outage, unknown},
		{"57P01", "shutdown; on CockroachDB a node that drains", outage, outage, unknown},
		{"57P02", "crash of another session", outage, outage, unknown},
		{"57P03", "not yet up", outage, outage, unknown},
		{"57P05", "idle_session_timeout", outage, outage, unknown},
		{"53100", "disk full", outage, outage, unknown},
		{"53200", "out of memory", outage, outage, unknown},
		{"53300", "too many connections", outage, outage, unknown},
		{"58000", "system error", outage, outage, unknown},
		{"58030", "I/O error", outage, outage, unknown},
		{"58C00", "CockroachDB's range has no quorum", outage, outage, unknown},
		{"58C01", "CockroachDB's nodes do not reach each other", outage, outage, unknown},
		{"XXC01", "CockroachDB's licence is missing", outage, outage, unknown},
		{"XXC02", "CockroachDB's licence limits open transactions", outage, outage, unknown},
		{"XXUUU", "CockroachDB's uncategorised error", outage, outage, unknown},

		{"08000", "a proxy lost the database behind it", outage, unknown, unknown},
		{"08003", "the connection does not exist", outage, unknown, unknown},
		{"08006", "connection failure", outage, unknown, unknown},
		{"08007", "transaction resolution unknown", outage, unknown, unknown},
		{"08P01", "protocol violation", outage, unknown, unknown},
		{"", "no state", outage, unknown, unknown},
		{"5", "malformed state", broken, unknown, unknown},

		{"23502", "a head that moved, or an unexpired idempotency key", broken, broken, broken},
		{"23505", "a duplicate offset or row", broken, broken, broken},
		{"23514", "a count below zero", broken, broken, broken},
		{"21000", "a row twice in one statement", broken, broken, unknown},
		{"22P02", "a version that moved, a counter shard that is missing", broken, broken, unknown},
		{"22023", "a value that is refused", broken, broken, unknown},
		{"0A000", "not implemented", broken, broken, unknown},
		{"42501", "a right is missing", outage, outage, unknown},
		{"42703", "a column is missing", broken, broken, unknown},
		{"42P01", "a table is missing", outage, outage, unknown},
		{"42P10", "a primary key is missing", outage, outage, unknown},
		{"3F000", "the schema is missing", outage, outage, unknown},
		{"53400", "a configured limit on a transaction", broken, broken, unknown},
		{"54000", "a limit of the program", broken, broken, unknown},
		{"XX000", "internal error", broken, broken, unknown},
		{"XXA00", "CockroachDB committed, and a change of its schema failed", broken, broken, unknown},
		{"XCUBS", "CockroachDB cannot keep a bound on staleness", broken, broken, unknown},
	} {
		t.Run(c.state+" "+c.what, func(t *testing.T) {
			t.Parallel()
			err := fmt.Errorf("wrapped: %w", &pgconn.PgError{Code: c.state})
			require.Equal(t, c.before, classify(err, beforeCommit), "before COMMIT was sent")
			require.Equal(t, c.in, classify(err, commitSent), "in response to a statement pipelined before COMMIT")
			require.Equal(t, c.commit, classify(err, atCommit), "in answer to COMMIT")
			require.Equal(t, unknown, classify(err, committed), "after COMMIT was answered")
			require.Equal(t, c.state == "42703", isStalePlacement(err))
			require.Equal(t, c.state == "57P01", isShutdown(err))
		})
	}
}

func TestClassifyStaleMap(t *testing.T) {
	t.Parallel()
	err := fmt.Errorf("lock and read: %w", ErrStaleMap)
	require.Equal(t, broken, classify(err, beforeCommit), "a plain retry will not find the heads")
	require.True(t, isStalePlacement(err), "a retry that names no region may find the heads")
	require.False(t, isStalePlacement(io.EOF))
	require.False(t, isStalePlacement(nil))
	require.False(t, isShutdown(io.EOF))
}

// An outage of the database, as opposed to a failure of the session, leaves the session open.
func TestEndsSessionBySQLState(t *testing.T) {
	t.Parallel()
	for state, ends := range map[string]bool{
		"55P03": false, "57014": false, "XXC01": false, "XXC02": false, "XXUUU": false, "53200": false, "58C00": false,
		"25006": true, "25P02": true, "25P03": true, "57P01": true, "57P03": true, "08006": true, "": true,
	} {
		err := fmt.Errorf("wrapped: %w", &pgconn.PgError{Code: state})
		require.Equal(t, ends, endsSession(err), state)
		require.Equal(t, state == "XXC02", throttled(err), state)
	}
	require.True(t, endsSession(io.EOF))
	require.False(t, throttled(io.EOF))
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
			require.Equal(t, outage, classify(err, beforeCommit))
			require.Equal(t, unknown, classify(err, commitSent))
			require.Equal(t, unknown, classify(err, atCommit))
			require.Equal(t, unknown, classify(err, committed))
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
		commitSent class
	}{
		"the server closes the connection": {
			serve: func(c *net.TCPConn, b *pgproto3.Backend) { _, _ = b.Receive(); _ = c.Close() },
			act:   query, commitSent: unknown,
		},
		"the server resets the connection": {
			serve: func(c *net.TCPConn, b *pgproto3.Backend) {
				_, _ = b.Receive()
				_ = c.SetLinger(0)
				_ = c.Close()
			},
			act: query, commitSent: unknown,
		},
		"a truncated message": {
			serve: func(c *net.TCPConn, b *pgproto3.Backend) {
				_, _ = b.Receive()
				_, _ = c.Write([]byte{'E', 0, 0})
				_ = c.Close()
			},
			act: query, commitSent: unknown,
		},
		"a malformed message": {
			serve: func(c *net.TCPConn, b *pgproto3.Backend) {
				_, _ = b.Receive()
				_, _ = c.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
				_ = c.Close()
			},
			act: query, commitSent: unknown,
		},
		"no answer before the deadline": {
			serve: func(_ *net.TCPConn, b *pgproto3.Backend) { _, _ = b.Receive(); _, _ = b.Receive() },
			act: func(ctx context.Context, conn *pgx.Conn) error {
				ctx, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
				defer cancel()
				return query(ctx, conn)
			},
			commitSent: unknown,
		},
		"an already canceled context": {
			serve: waitForEnd,
			act: func(ctx context.Context, conn *pgx.Conn) error {
				ctx, cancel := context.WithCancel(ctx)
				cancel()
				return query(ctx, conn)
			},
			commitSent: outage,
		},
		"the client closed the connection": {
			serve: waitForEnd,
			act: func(ctx context.Context, conn *pgx.Conn) error {
				_ = conn.Close(ctx)
				return query(ctx, conn)
			},
			commitSent: outage,
		},
		"the server ends the session by an error": {
			serve: func(c *net.TCPConn, b *pgproto3.Backend) {
				_, _ = b.Receive()
				b.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "57P01"})
				_ = b.Flush()
				_ = c.Close()
			},
			act: query, commitSent: outage,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			conn, err := pgx.Connect(ctx, "postgres://ann@"+scriptedServer(t, c.serve)+"/likewise?sslmode=disable")
			require.NoError(t, err)
			defer conn.Close(ctx) //nolint:errcheck // the connection is broken
			err = c.act(ctx, conn)
			require.Error(t, err)
			require.Equal(t, outage, classify(err, beforeCommit), "%v", err)
			require.Equal(t, c.commitSent, classify(err, commitSent), "%v", err)
		})
	}
}

func TestClassifyFailedConnect(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, ln.Close())
	_, err = pgx.Connect(t.Context(), "postgres://ann@"+ln.Addr().String()+"/likewise?sslmode=disable")
	var refused *pgconn.ConnectError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, outage, classify(err, beforeCommit))
}

func query(ctx context.Context, conn *pgx.Conn) error {
	return conn.SendBatch(ctx, oneQuery()).Close()
}

func oneQuery() *pgx.Batch {
	batch := &pgx.Batch{}
	batch.Queue("COMMIT")
	return batch
}

func waitForEnd(_ *net.TCPConn, b *pgproto3.Backend) { _, _ = b.Receive() }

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

func TestLockTimeoutIsRecognized(t *testing.T) {
	t.Parallel()
	require.True(t, isLockTimeout(fmt.Errorf("lock and read: %w", &pgconn.PgError{Code: "55P03"})))
	require.False(t, isLockTimeout(&pgconn.PgError{Code: "40P01"}), "a deadlock is not a lock timeout")
	require.False(t, isLockTimeout(errors.New("the connection broke")))
}

func TestUnsupportedExcludesOutages(t *testing.T) {
	t.Parallel()
	require.True(t, unsupported(&pgconn.PgError{Code: "0A000"}))
	require.False(t, unsupported(&pgconn.PgError{Code: "57P01"}))
	require.False(t, unsupported(nil))
}
