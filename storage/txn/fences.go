//go:build !unguarded

package txn

import (
	"github.com/jackc/pgx/v5"

	"likewise/storage/sqldb"
)

// queueFirst queues a write transaction's first round trip: lock the slots, then read the rows. The lock
// is a separate statement, because at READ COMMITTED a combined statement would return rows from before
// its wait for the lock.
func (snap snapshot) queueFirst(batch *pgx.Batch, texts sqldb.Statements, keys lookupKeys) {
	snap.queueHeads(batch, texts[sqldb.LockHeads], keys)
	snap.queueReads(batch, texts, keys)
}

// fenced returns the SQL of a write that fails if the rows have changed since the
// transaction read them.
func fenced(s sqldb.Statements, name sqldb.Statement) string { return s[name] }
