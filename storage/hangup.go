package storage

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
)

// disconnectTimeout bounds the graceful close of a connection.
const disconnectTimeout = time.Second

var errDisconnectTimeout = errors.New("timed out closing the database connection")

// closeConn closes a connection gracefully, even if ctx is done.
func closeConn(ctx context.Context, conn *pgx.Conn) {
	ctx, cancel := context.WithTimeoutCause(context.WithoutCancel(ctx), disconnectTimeout, errDisconnectTimeout)
	defer cancel()
	_ = conn.Close(ctx) // a failed close does not affect completed statements
}
