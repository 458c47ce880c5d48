//go:build !unguarded

package guard

// The guards are the safety checks of storage. For each guard, a test with the build tag
// "unguarded" disables it and expects a failure. In this build the guards are constants and
// cannot be disabled. A slot's head is the row that every write to the slot locks first.
const (
	ExactHeads       = true // locking slots must return exactly one head row for each requested slot
	ShardOrder       = true // counter shards are locked in key order before they are written
	ForeignTables    = true // migrate refuses a table of another application
	LookUp           = true // after an ambiguous COMMIT, the node checks whether it committed before any retry
	LookUpUnderLock  = true // the check of an ambiguous COMMIT first locks the slots, to wait for the transaction's end
	SessionLimits    = true // the database ends the transaction of a node that vanished
	CounterSlot      = true // an undo subtracts from the counter shard that counted the reaction
	AbandonedCallers = true // a commit omits a write whose caller was told that nothing was written
	Timeline         = true // no write goes to a primary that was replaced
	Identity         = true // counts from before a restore are not merged with counts from after it
	Warnings         = true // a COMMIT that returned a warning is ambiguous, because standbys may lack it
	Cancel           = true // a statement that may wait for standbys is not cancelled
	QueueTime        = true // a write that would queue too long is rejected immediately
	ImportTime       = true // an import does not overwrite a newer reaction
	ImportStart      = true // a resumed import overwrites only reactions that are older than the import's first run
	NewestLine       = true // if an import file has several records of one reaction, only the newest record is written
	ErasureCutoff    = true // the undo of a clear reads the user's erasure while it holds the slot's lock
	Cleanup          = true // the clean-up of a deleted video reads the video's state while it holds the slot's lock
	VideoBarrier     = true // SetVideoState waits for in-flight writes by locking every slot once
	LocalSettings    = true // each transaction behind a connection pooler sets its own timeouts and durability
	RecountLog       = true // a recount that spans several transactions adds the writes committed meanwhile
	RepairSource     = true // no count is repaired while the database is being restored
	RepairNumber     = true // numbered repair records keep a correction from being applied twice
	CacheAhead       = true // a page does not combine a follower's reaction with newer cached counts
	CursorAttempt    = true // a change log reader notices that a restore replaced the entry at its position
)
