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

// PostgreSQL answers COMMIT with success and a warning if a timeout or an operator ends
// its wait for standbys. The transaction is then committed locally, but a failover may
// lose it. A success with a warning therefore counts as an unknown outcome. The outcome
// lookup resolves it, because the lookup's own COMMIT waits until the standbys have all
// earlier commits.

// warningError means that the database sent a warning with its response.
type warningError struct{ text string }

func (e *warningError) Error() string { return "the database warned: " + e.text }

// warningKey is the CustomData key for a connection's last warning.
const warningKey = "likewise.warned"

// recordWarning is a connection's OnNotice callback.
func recordWarning(conn *pgconn.PgConn, notice *pgconn.Notice) {
	if notice.SeverityUnlocalized == "WARNING" && guardWarnings {
		conn.CustomData()[warningKey] = &warningError{fmt.Sprintf("%s (SQLSTATE %s)", oneLine(notice.Message), notice.Code)}
	}
}

// send sends a batch that ends a transaction, and fails if a warning came back.
func send(ctx context.Context, conn *pgxpool.Conn, batch *pgx.Batch) error {
	data := conn.Conn().PgConn().CustomData()
	delete(data, warningKey)
	if err := pooler.SendBatch(ctx, conn.Conn(), batch); err != nil {
		if readOnly(err) || errors.Is(err, primary.ErrReplaced) {
			_ = conn.Conn().Close(ctx) // a new connection tries the other hosts
		}
		return err
	}
	if warning, ok := data[warningKey].(*warningError); ok {
		return warning
	}
	return nil
}
