//go:build unguarded

package guard

import (
	"os"
	"slices"
	"strings"
)

// The guards (safety checks) are variables in this build, so that a test can disable one and
// expect a failure. For a whole process, LIKEWISE_UNGUARDED lists the names to disable.
var (
	HeadLock         = InForce("head-lock")
	LockAlone        = InForce("lock-alone")
	ExactHeads       = InForce("exact-heads")
	Fences           = InForce("fences")
	ClockVersion     = InForce("clock-version")
	ShardOrder       = InForce("shard-order")
	ForeignTables    = InForce("foreign-tables")
	LookUp           = InForce("look-up")
	LookUpUnderLock  = InForce("look-up-under-lock")
	SessionLimits    = InForce("session-limits")
	CounterSlot      = InForce("counter-slot")
	AbandonedCallers = InForce("leavers")
	Timeline         = InForce("timeline")
	Identity         = InForce("identity")
	Warnings         = InForce("warnings")
	Cancel           = InForce("cancel")
	QueueTime        = InForce("queue-time")
	ImportTime       = InForce("import-time")
	ImportStart      = InForce("import-start")
	NewestLine       = InForce("newest-line")
	ErasureCutoff    = InForce("erasure-cutoff")
	Cleanup          = InForce("cleanup")
	VideoBarrier     = InForce("video-barrier")
	LocalSettings    = InForce("local-settings")
	RecountLog       = InForce("recount-log")
	RepairSource     = InForce("repair-source")
	RepairNumber     = InForce("repair-number")
	CacheAhead       = InForce("cache-ahead")
	CursorAttempt    = InForce("cursor-attempt")
)

// InForce reports whether the named guard, of any package, is enabled. It exists only in the
// unguarded build.
func InForce(name string) bool {
	return !slices.Contains(strings.Split(os.Getenv("LIKEWISE_UNGUARDED"), ","), name)
}

// Heartbeat makes a node measure a standby's freshness by the replicated heartbeat row. If false, the node
// uses the time of the standby's last replayed transaction, which is unsafe. Set it before opening a store.
var Heartbeat = InForce("heartbeat")
