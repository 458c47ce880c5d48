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
// Clients see versions, so a shared counter such as the log offset would reveal when other users write. Until the
// year 2255 the value stays below 2^53, so JavaScript numbers hold it exactly.
//
// A row that is deleted and created again never repeats a version. Each change adds one, and changes are far more
// than a microsecond apart, so the old row's version stayed below the current time. Rows are deleted only long after
// their last change, which leaves a margin for a clock that is set back; see [storage.MinTombstoneLifetime].
func (snap *snapshot) firstVersion(storage.Slot) int64 { return snap.began.UnixMicro() }
