//go:build !unguarded

package storage

import "github.com/jackc/pgx/v5"

// The guards of the write path. Each has a negative control: a test, built with the tag
// unguarded, that disables the guard and expects a checker to fail. In this build the guards
// are constants and cannot be disabled.
const (
	guardExactHeads       = true // the lock must return exactly the heads asked for
	guardShardOrder       = true // counter shards are locked in key order before they are written
	guardForeignTables    = true // migrate refuses a table of another application
	guardLookUp           = true // an unknown outcome is looked up before any retry
	guardLookUpUnderLock  = true // the look-up locks the heads first
	guardSessionLimits    = true // the database ends the transaction of a node that vanished
	guardCounterSlot      = true // an undo subtracts from the counter shard that counted the reaction
	guardAbandonedCallers = true // a commit omits a write whose caller was told that nothing was written
	guardTimeline         = true // no write goes to a primary that was replaced
	guardIdentity         = true // counts from before a restore are not merged with counts from after it
	guardWarnings         = true // a commit that came with a warning is looked up
	guardCancel           = true // a statement that may wait for standbys is not cancelled
	guardQueueTime        = true // a write that would queue too long is rejected immediately
	guardImportTime       = true // an import does not overwrite a newer reaction
	guardCleanup          = true // the clean-up of a video reads its state under the head's lock
	guardVideoBarrier     = true // SetVideoState returns only after it has locked every head once
)

// queueFirst queues the first round trip of a transaction. One statement locks the heads,
// and separate statements then read the rows.
func (snap snapshot) queueFirst(batch *pgx.Batch, texts statements, keys lookupKeys) {
	snap.queueHeads(batch, texts[lockHeads], keys)
	snap.queueReads(batch, texts, keys)
}

// fenced returns the SQL of a write that fails if the rows have changed since the
// transaction read them.
func (s statements) fenced(name statement) string { return s[name] }
