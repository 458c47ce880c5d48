package storage

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/pooler"
	"likewise/storage/primary"
)

// A database may answer COMMIT with success and say by a mere warning that it is
// none: PostgreSQL does so where a time-out or an operator ended the wait for its
// standbys. The transaction is committed, and a standby that takes over may not
// have it. So nobody is told of a success that came with a warning: the outcome is
// unknown, and the look-up, whose own COMMIT waits for all that was before it,
// finds out.

// warnedError means that a warning came with an answer.
type warnedError struct{ text string }

func (e *warnedError) Error() string { return "the database warned: " + e.text }

// warned is where a connection keeps the last warning that came.
const warned = "likewise.warned"

// noteWarning is a connection's OnNotice.
func noteWarning(conn *pgconn.PgConn, notice *pgconn.Notice) {
	if notice.SeverityUnlocalized == "WARNING" && guardWarnings {
		conn.CustomData()[warned] = &warnedError{fmt.Sprintf("%s (SQLSTATE %s)", oneLine(notice.Message), notice.Code)}
	}
}

// send sends a batch that ends a transaction, and fails if a warning came back.
func send(ctx context.Context, conn *pgxpool.Conn, batch *pgx.Batch) error {
	kept := conn.Conn().PgConn().CustomData()
	delete(kept, warned)
	if err := pooler.SendBatch(ctx, conn.Conn(), batch); err != nil {
		if readOnly(err) || errors.Is(err, primary.ErrReplaced) {
			_ = conn.Conn().Close(ctx) // a new connection tries the other hosts
		}
		return err
	}
	if warning, ok := kept[warned].(*warnedError); ok {
		return warning
	}
	return nil
}
