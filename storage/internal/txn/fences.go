//go:build !unguarded

package txn

import (
	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// queueFirst queues a write transaction's first round trip: lock the slots, then read the rows. The lock
// is a separate statement, because at READ COMMITTED a combined statement would return rows from before
// its wait for the lock.
func (snap *snapshot) queueFirst(batch *pgx.Batch, texts sqldb.Statements, keys lookupKeys) {
	snap.queueHeads(batch, texts[sqldb.LockHeads], keys)
	snap.queueReads(batch, texts, keys)
}

// fenced returns the SQL of a write that fails if the rows have changed since the
// transaction read them.
func fenced(s sqldb.Statements, name sqldb.Statement) string { return s[name] }

// firstVersion returns the version of a new reaction row: the start of the transaction, in microseconds since 1970.
// The version must not depend on the row's slot, or a client could use it to watch other users' writes.
// It stays below 2^53 until the year 2255.
//
// The version exceeds every version of an earlier row of the same key. A row changes far less often than once a
// microsecond, so its version does not outrun the clock. Only the retention job deletes a row, and only long after
// the row's last change. [storage.MinTombstoneLifetime] explains how far the clock may go back.
func (snap *snapshot) firstVersion(storage.Slot) int64 { return snap.began.UnixMicro() }
