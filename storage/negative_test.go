//go:build unguarded

package storage_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/fault/pgproxy"
	"likewise/storage"
)

// With a guard of the write path switched off, the guard's scenario must report a violation.
// A scenario that depends on chance may run several times.
func TestNegativeControls(t *testing.T) {
	late := pgproxy.HoldCommit().HealAfter(700 * time.Millisecond)
	controls := map[string]struct {
		off   []storage.Guard
		run   scenario
		tries int
	}{
		"no head lock: transactions of a slot fail each other":                {[]storage.Guard{storage.HeadLock()}, dialectScenario(concurrentSwitches).postgres, 3},
		"no head lock and no fences: updates are lost":                        {[]storage.Guard{storage.HeadLock(), storage.Fences()}, dialectScenario(concurrentSwitches).postgres, 3},
		"lock and read in one statement: rows are stale after a lock wait":    {[]storage.Guard{storage.LockAlone()}, dialectScenario(concurrentSwitches).postgres, 3},
		"lock and read in one statement, no fences: updates are lost":         {[]storage.Guard{storage.LockAlone(), storage.Fences()}, dialectScenario(concurrentSwitches).postgres, 3},
		"no head lock and no fences: duplicates are counted":                  {[]storage.Guard{storage.HeadLock(), storage.Fences()}, dialectScenario(duplicates).postgres, 3},
		"no check for foreign tables: migrate inserts rows into one":          {[]storage.Guard{storage.ForeignTables()}, foreignTable("slots", foreignSlots), 1},
		"no order of counter shards: deadlocks":                               {[]storage.Guard{storage.ShardOrder()}, dialectScenario(sharedShards).postgres, 8},
		"an undo subtracts from another shard: counts would be negative":      {[]storage.Guard{storage.CounterSlot()}, dialectScenario(concurrentSwitches).postgres, 3},
		"no outcome lookup: a committed write is reported as failed":          {[]storage.Guard{storage.LookUp()}, ambiguousCommit(pgproxy.DropCommitReplyAfter()).postgres, 1},
		"outcome lookup without the lock: a late commit is treated as failed": {[]storage.Guard{storage.LookUpUnderLock()}, ambiguousCommit(late).postgres, 1},
		"no session limits: an unreachable node keeps its slots locked":       {[]storage.Guard{storage.SessionLimits()}, dialectScenario(unreachableNode).postgres, 1},
		"abandoned writes commit: a write reported as failed is applied":      {[]storage.Guard{storage.AbandonedCallers()}, dialectScenario(abandonedCallers).postgres, 1},
		"warnings are ignored: an acknowledged write is on no standby":        {[]storage.Guard{storage.Warnings()}, unreplicated, 1},
		"replication waits are cancelled: an unreplicated write is visible":   {[]storage.Guard{storage.Cancel()}, unreplicatedRead, 1},
		"no timeline check: a stale primary receives writes":                  {[]storage.Guard{storage.Timeline()}, stalePrimaryReturns, 1},
		"no identity: a standby shows likes that the primary has lost":        {[]storage.Guard{storage.Identity()}, standbyAfterDataLoss, 1},
		"no wait for writers: a write commits after the video is disabled":    {[]storage.Guard{storage.VideoBarrier()}, disableDuringWrites(late).postgres, 3},
		"heads are not counted: a write to a missing slot succeeds":           {[]storage.Guard{storage.ExactHeads()}, dialectScenario(missingHead).postgres, 1},
	}
	for name, c := range controls {
		t.Run(name, func(t *testing.T) {
			storage.SwitchOff(t, c.off...)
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
	storage.SwitchOff(t, storage.Cleanup())
	require.NoError(t, lateCleanup(t))
}
