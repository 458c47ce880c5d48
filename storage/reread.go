package storage

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// readLimit bounds how often a read is sent: a restart leaves several
// connections behind that are broken, and each is found out by a read.
const readLimit = 3

// reread runs a read, and again where its connection or its server went away
// under it: a read changes nothing, so that a repeat is harmless.
func reread[T any](ctx context.Context, pool *pgxpool.Pool, read func() (T, error)) (T, error) {
	for n := 1; ; n++ {
		got, err := read()
		if err == nil || n == readLimit || ctx.Err() != nil || !worthReading(err) {
			return got, err
		}
		if leaving(err) {
			pool.Reset()
		}
		Sleep(ctx, backoffAfter(n))
	}
}

// worthReading reports whether a read that met an error may be answered at once
// on another connection.
func worthReading(err error) bool {
	if _, refused := errors.AsType[*pgconn.ConnectError](err); refused || pgconn.Timeout(err) {
		return false // it has taken its time, or there is nothing to connect to
	}
	_, answered := errors.AsType[*pgconn.PgError](err)
	broke := !answered && !errors.Is(err, pgx.ErrNoRows)
	return broke || leaving(err) || classify(err, beforeCommit) == restart
}
