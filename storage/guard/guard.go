//go:build !unguarded

package guard

// The guards of the write path. Each has a negative control: a test, built with the tag
// unguarded, that disables the guard and expects a checker to fail. In this build the guards
// are constants and cannot be disabled.
const (
	ExactHeads       = true // the lock must return exactly the heads asked for
	ShardOrder       = true // counter shards are locked in key order before they are written
	ForeignTables    = true // migrate refuses a table of another application
	LookUp           = true // an unknown outcome is looked up before any retry
	LookUpUnderLock  = true // the look-up locks the heads first
	SessionLimits    = true // the database ends the transaction of a node that vanished
	CounterSlot      = true // an undo subtracts from the counter shard that counted the reaction
	AbandonedCallers = true // a commit omits a write whose caller was told that nothing was written
	Timeline         = true // no write goes to a primary that was replaced
	Identity         = true // counts from before a restore are not merged with counts from after it
	Warnings         = true // a commit that came with a warning is looked up
	Cancel           = true // a statement that may wait for standbys is not cancelled
	QueueTime        = true // a write that would queue too long is rejected immediately
	ImportTime       = true // an import does not overwrite a newer reaction
	Cleanup          = true // the clean-up of a video reads its state under the head's lock
	VideoBarrier     = true // SetVideoState returns only after it has locked every head once
)
