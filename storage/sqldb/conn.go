package sqldb

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/guard"
	"likewise/storage/internal/pgsession"
)

// PostgreSQL answers COMMIT with success and a warning if a timeout or an operator ends its wait for standbys.
// The transaction is then committed locally, but a failover may lose it. A success with a warning therefore
// counts as an unknown outcome. The node then checks in a second transaction whether the first committed. That
// answer survives a failover, because the second COMMIT waits until the standbys have all earlier commits.

// warningError means that the database sent a warning with its response.
type warningError struct{ text string }

func (e *warningError) Error() string { return "the database warned: " + e.text }

// warningKey is the CustomData key for a connection's last warning.
const warningKey = "likewise.warned"

// recordWarning is a connection's OnNotice callback.
func recordWarning(conn *pgconn.PgConn, notice *pgconn.Notice) {
	if notice.SeverityUnlocalized == "WARNING" && guard.Warnings {
		conn.CustomData()[warningKey] = &warningError{fmt.Sprintf("%s (SQLSTATE %s)", OneLine(notice.Message), notice.Code)}
	}
}

// Warned reports whether the database answered the last Send with a warning.
func Warned(conn *pgxpool.Conn) bool { return conn.Conn().PgConn().CustomData()[warningKey] != nil }

// Send sends a batch of statements, and treats a server warning as an error. A COMMIT with a
// warning may not have reached the standbys, so a failover could lose it.
func Send(ctx context.Context, conn *pgxpool.Conn, batch *pgx.Batch) error {
	data := conn.Conn().PgConn().CustomData()
	delete(data, warningKey)

	if err := pgsession.SendBatch(ctx, conn.Conn(), batch); err != nil {
		if readOnly(err) || pgsession.IsRefusal(err) {
			_ = conn.Conn().Close(ctx) // the server is no usable primary; reconnecting tries the URL's other hosts
		}
		return explainCondition(err)
	}

	if warning, ok := data[warningKey].(*warningError); ok {
		return warning
	}
	return nil
}

// disconnectTimeout bounds the graceful close of a connection.
const disconnectTimeout = time.Second

var errDisconnectTimeout = errors.New("timed out closing the database connection")

// CloseConn closes a connection gracefully, even if ctx is done.
func CloseConn(ctx context.Context, conn *pgx.Conn) {
	ctx, cancel := context.WithTimeoutCause(context.WithoutCancel(ctx), disconnectTimeout, errDisconnectTimeout)
	defer cancel()

	_ = conn.Close(ctx) // a failed close does not affect completed statements
}

// maxReadAttempts limits how often a read is sent. A database restart leaves several broken
// connections in the pool, and each attempt discovers only one.
const maxReadAttempts = 3

// RetryRead runs a read, and retries it if the connection broke or the server shut down. A
// read changes nothing, so a retry is safe.
func RetryRead[T any](ctx context.Context, pool *pgsession.Pool, read func() (T, error)) (T, error) {
	return backoff.Retry(ctx, func() (T, error) {
		got, err := read()
		if err != nil && (ctx.Err() != nil || !isRetryableRead(err)) {
			return got, backoff.Permanent(err)
		}

		if IsShutdown(err) {
			pool.Reset()
		}
		return got, err
	}, backoff.WithMaxTries(maxReadAttempts), backoff.WithBackOff(backoff.NewConstantBackOff(BackoffAfter(1))))
}

// isRetryableRead reports whether a failed read may succeed immediately on another connection.
func isRetryableRead(err error) bool {
	if _, refused := errors.AsType[*pgconn.ConnectError](err); refused || pgconn.Timeout(err) {
		return false // the read has used up its time, or no server accepts connections
	}

	_, answered := errors.AsType[*pgconn.PgError](err)
	broke := !answered && !errors.Is(err, pgx.ErrNoRows)
	return broke || IsShutdown(err) || Classify(err, BeforeCommit) == Restart
}

var (
	// ErrAttemptTimeout means that a transaction took longer than Timeouts.Attempt.
	ErrAttemptTimeout = errors.New("transaction attempt timed out")
	errAcquireTimeout = errors.New("timed out waiting for a database connection")
)

// Acquire takes a connection from the pool, or opens a new one. It waits at most as long as a login may take.
func (db *DB) Acquire(ctx context.Context, pool *pgsession.Pool) (*pgxpool.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, db.Timeouts.connectAndPing(), errAcquireTimeout)
	defer cancel()

	conn, err := pool.Acquire(ctx)
	if err != nil {
		return nil, fmt.Errorf("acquire connection: %w", err)
	}
	return conn, nil
}

// Release rolls back any open transaction and returns the connection to the pool.
func (db *DB) Release(ctx context.Context, conn *pgxpool.Conn) {
	defer conn.Release() // destroys a connection that is broken or still in a transaction

	if conn.Conn().IsClosed() || conn.Conn().PgConn().TxStatus() == 'I' {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), db.Timeouts.Ping)
	defer cancel()

	_, _ = conn.Exec(ctx, RollbackSQL) // on failure, Release closes the connection, which also rolls back
}

// ExpectCommit returns a callback that fails unless the command tag is COMMIT. The database
// answers the COMMIT of a failed transaction with ROLLBACK.
func ExpectCommit(done func()) func(pgconn.CommandTag) error {
	return func(tag pgconn.CommandTag) error {
		if tag.String() != "COMMIT" {
			return fmt.Errorf("COMMIT was answered with %q", tag)
		}
		done()
		return nil
	}
}

const (
	// BackoffBase is the wait from which the exponential backoff between database retries starts.
	BackoffBase = 4 * time.Millisecond
	// BackoffMax is the longest wait between two database retries.
	BackoffMax = 250 * time.Millisecond
)

// BackoffAfter returns an exponential backoff with full jitter, for a number of failures in a row.
func BackoffAfter(failures int) time.Duration {
	return rand.N(min(BackoffBase<<min(failures, 16), BackoffMax)) //nolint:gosec // jitter
}
