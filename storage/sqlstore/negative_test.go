//go:build unguarded

package sqlstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/pgproxy"
	"likewise/storage/guard"
)

// With a guard of the write path switched off, the guard's scenario must report a violation.
// A scenario that depends on chance may run several times.
func TestNegativeControls(t *testing.T) {
	late := pgproxy.HoldCommit().HealAfter(700 * time.Millisecond)
	controls := map[string]struct {
		off   []*bool
		run   scenario
		tries int
	}{
		"no head lock: transactions of a slot fail each other":                {[]*bool{&guard.HeadLock}, dialectScenario(concurrentSwitches).postgres, 3},
		"no head lock and no fences: updates are lost":                        {[]*bool{&guard.HeadLock, &guard.Fences}, dialectScenario(concurrentSwitches).postgres, 3},
		"lock and read in one statement: rows are stale after a lock wait":    {[]*bool{&guard.LockAlone}, dialectScenario(concurrentSwitches).postgres, 3},
		"lock and read in one statement, no fences: updates are lost":         {[]*bool{&guard.LockAlone, &guard.Fences}, dialectScenario(concurrentSwitches).postgres, 3},
		"no head lock and no fences: duplicates are counted":                  {[]*bool{&guard.HeadLock, &guard.Fences}, dialectScenario(duplicates).postgres, 3},
		"no check for foreign tables: migrate inserts rows into one":          {[]*bool{&guard.ForeignTables}, foreignTable("slots", foreignSlots), 1},
		"no order of counter shards: deadlocks":                               {[]*bool{&guard.ShardOrder}, dialectScenario(sharedShards).postgres, 8},
		"an undo subtracts from another shard: counts would be negative":      {[]*bool{&guard.CounterSlot}, dialectScenario(concurrentSwitches).postgres, 3},
		"no outcome lookup: a committed write is reported as failed":          {[]*bool{&guard.LookUp}, ambiguousCommit(pgproxy.DropCommitReplyAfter()).postgres, 1},
		"outcome lookup without the lock: a late commit is treated as failed": {[]*bool{&guard.LookUpUnderLock}, ambiguousCommit(late).postgres, 1},
		"no session limits: an unreachable node keeps its slots locked":       {[]*bool{&guard.SessionLimits}, dialectScenario(unreachableNode).postgres, 1},
		"abandoned writes commit: a write reported as failed is applied":      {[]*bool{&guard.AbandonedCallers}, dialectScenario(abandonedCallers).postgres, 1},
		"warnings are ignored: an acknowledged write is on no standby":        {[]*bool{&guard.Warnings}, unreplicated, 1},
		"replication waits are cancelled: an unreplicated write is visible":   {[]*bool{&guard.Cancel}, unreplicatedRead, 1},
		"no timeline check: a stale primary receives writes":                  {[]*bool{&guard.Timeline}, stalePrimaryReturns, 1},
		"no identity: a standby shows likes that the primary has lost":        {[]*bool{&guard.Identity}, standbyAfterDataLoss, 1},
		"no wait for writers: a write commits after the video is disabled":    {[]*bool{&guard.VideoBarrier}, disableDuringWrites(late).postgres, 3},
		"heads are not counted: a write to a missing slot succeeds":           {[]*bool{&guard.ExactHeads}, dialectScenario(missingHead).postgres, 1},
	}
	for name, c := range controls {
		t.Run(name, func(t *testing.T) {
			switchOff(t, c.off...)
			var found []string
			for range c.tries {
				if found = c.run(t); len(found) > 0 {
					break
				}
			}
			require.NotEmpty(t, found, "the guard is off, but the scenario found no violation")
			t.Log(found[0])
		})
	}
}

func TestNegativeCleanupWithoutGenerationRemovesALaterLike(t *testing.T) { //nolint:paralleltest // switches a guard off
	switchOff(t, &guard.Cleanup)
	require.NoError(t, lateCleanup(t))
}

// switchOff disables guards until the test ends. The test must not be parallel.
func switchOff(t *testing.T, guards ...*bool) {
	t.Helper()
	for _, g := range guards {
		*g = false
		t.Cleanup(func() { *g = true })
	}
}
