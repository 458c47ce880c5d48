package pgsession

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/guard"
)

const (
	// settingsKey is the CustomData key under which a connection behind a pooler stores the SQL that
	// applies its settings.
	settingsKey = "likewise.local-settings"
	// applicationName is a setting that poolers preserve for each client, so transactions need not set it again.
	applicationName = "application_name"
)

//go:embed local_settings.sql
var localSettings string

// LocalSQL returns a statement that applies settings to the current transaction only, for use behind a pooler. The
// statement also overrides synchronous_commit = off, so that the commit is durable. TCP settings are omitted,
// because they would affect the pooler's connection to the server. Names and values are not escaped, so they must
// contain no quote.
func LocalSQL(settings map[string]string) string {
	var values strings.Builder
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if name != applicationName && !strings.HasPrefix(name, "tcp_") {
			// Set transaction_read_only in place of default_transaction_read_only, which would not affect the
			// current transaction.
			local := strings.TrimPrefix(name, "default_")
			fmt.Fprintf(&values, "('%s', '%s'), ", local, settings[name])
		}
	}

	return fmt.Sprintf(localSettings, values.String())
}

// pendingSettings returns the SQL that applies the connection's settings to one transaction. It
// reports true if the connection is behind a pooler and its next statement starts a transaction.
func pendingSettings(conn *pgx.Conn) (string, bool) {
	text, pooled := conn.PgConn().CustomData()[settingsKey].(string)
	return text, pooled && conn.PgConn().TxStatus() == 'I' && guard.LocalSettings
}

// SendBatch runs a batch and its callbacks. A connection pooler keeps no session settings, such
// as timeouts. So if the batch starts a transaction behind a pooler, SendBatch first applies the
// settings, in the same round trip.
func SendBatch(ctx context.Context, conn *pgx.Conn, batch *pgx.Batch) error {
	if text, ok := pendingSettings(conn); ok && batch.Len() > 0 {
		at := 0
		if strings.HasPrefix(batch.QueuedQueries[0].SQL, "BEGIN") {
			at = 1 // the settings go after BEGIN, which cannot set the isolation level once a query has run
		}
		batch = &pgx.Batch{QueuedQueries: slices.Insert(slices.Clone(batch.QueuedQueries), at, &pgx.QueuedQuery{SQL: text})}
	}

	return conn.SendBatch(ctx, batch).Close()
}

// Send runs a batch of statements on a connection from pool. Behind a connection pooler such as
// PgBouncer, it first applies the timeouts and other settings to the batch's transaction.
func Send(ctx context.Context, pool *Pool, batch *pgx.Batch) error {
	return pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error { return SendBatch(ctx, conn.Conn(), batch) })
}
