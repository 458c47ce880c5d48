//go:build unguarded

package storage

import "testing"

// Guard gives external tests access to a guard, so that a negative control can switch it off.
type Guard *bool

func HeadLock() Guard         { return &guardHeadLock }
func LockAlone() Guard        { return &guardLockAlone }
func ExactHeads() Guard       { return &guardExactHeads }
func Fences() Guard           { return &guardFences }
func ShardOrder() Guard       { return &guardShardOrder }
func ForeignTables() Guard    { return &guardForeignTables }
func LookUp() Guard           { return &guardLookUp }
func LookUpUnderLock() Guard  { return &guardLookUpUnderLock }
func SessionLimits() Guard    { return &guardSessionLimits }
func CounterSlot() Guard      { return &guardCounterSlot }
func AbandonedCallers() Guard { return &guardAbandonedCallers }
func Timeline() Guard         { return &guardTimeline }
func Identity() Guard         { return &guardIdentity }
func Warnings() Guard         { return &guardWarnings }
func Cleanup() Guard          { return &guardCleanup }
func Cancel() Guard           { return &guardCancel }
func VideoBarrier() Guard     { return &guardVideoBarrier }

// SwitchOff switches guards off until the test has ended.
func SwitchOff(t *testing.T, guards ...Guard) {
	t.Helper()
	for _, g := range guards {
		*g = false
		t.Cleanup(func() { *g = true })
	}
}
