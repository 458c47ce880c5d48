//go:build !unguarded

package storage

import "github.com/jackc/pgx/v5"

// The guards of the write path. Each has a negative control: a test in a build
// with the tag unguarded switches it off and demands that a checker notices. In
// this build they are constants, and nothing can.
const (
	guardExactHeads      = true // the lock must return exactly the heads asked for
	guardShardOrder      = true // counter shards are locked in key order before they are written
	guardForeignTables   = true // migrate refuses a table of another application
	guardLookUp          = true // an unknown outcome is looked up, not simply run again
	guardLookUpUnderLock = true // the look-up takes the heads first
	guardSessionLimits   = true // the database ends the transaction of a node that vanished
	guardCounterSlot     = true // an undo subtracts where the reaction was added
	guardLeavers         = true // a caller who was told that nothing happened is left out of the commit
	guardTimeline        = true // a primary that another has replaced is not written
	guardIdentity        = true // counts from before a restore are not merged with counts from after it
	guardWarnings        = true // a commit that came with a warning is looked up
	guardCancel          = true // what may wait for standbys is not cancelled
	guardQueueTime       = true // who would wait too long is refused at once
	guardImportTime      = true // an import does not overwrite a newer reaction
	guardCleanup         = true // the clean-up of a video reads its state under the head's lock
	guardVideoBarrier    = true // a video's state is in force only when every head was taken once
)

// queueFirst asks for all that a transaction must know: first the heads, locked
// by a statement of their own, then the rows.
func (snap snapshot) queueFirst(batch *pgx.Batch, texts statements, asked question) {
	snap.queueHeads(batch, texts[lockHeads], asked)
	snap.queueReads(batch, texts, asked)
}

// fenced is the text of a write that fails where what was read has changed.
func (s statements) fenced(name statement) string { return s[name] }
