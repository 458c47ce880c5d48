package storage

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// maxReadAttempts limits how often a read is sent. A database restart leaves several broken
// connections in the pool, and each attempt discovers only one.
const maxReadAttempts = 3

// retryRead runs a read, and retries it if the connection broke or the server shut down. A
// read changes nothing, so a retry is safe.
func retryRead[T any](ctx context.Context, pool *pgxpool.Pool, read func() (T, error)) (T, error) {
	for n := 1; ; n++ {
		got, err := read()
		if err == nil || n == maxReadAttempts || ctx.Err() != nil || !isRetryableRead(err) {
			return got, err
		}
		if isShutdown(err) {
			pool.Reset()
		}
		Sleep(ctx, backoffAfter(n))
	}
}

// isRetryableRead reports whether a failed read may succeed immediately on another connection.
func isRetryableRead(err error) bool {
	if _, refused := errors.AsType[*pgconn.ConnectError](err); refused || pgconn.Timeout(err) {
		return false // the read has used up its time, or no server accepts connections
	}
	_, answered := errors.AsType[*pgconn.PgError](err)
	broke := !answered && !errors.Is(err, pgx.ErrNoRows)
	return broke || isShutdown(err) || classify(err, beforeCommit) == restart
}
