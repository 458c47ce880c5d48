//go:build unguarded

package sqlstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/pgproxy"
	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/storagetest"
)

// negativeControl proves that a test scenario can fail: with the listed safety checks (guards) off, the scenario must
// report a violation.
type negativeControl struct {
	off []*bool
	run scenario
}

func runNegativeControls(t *testing.T, controls map[string]negativeControl) {
	t.Helper()
	for name, c := range controls {
		t.Run(name, func(t *testing.T) {
			storagetest.SwitchOff(t, c.off...)
			found := c.run(t)
			require.NotEmpty(t, found, "the guard is off, but the scenario found no violation")
			t.Log(found[0])
		})
	}
}

func TestWithoutGuards(t *testing.T) {
	late, lostReply := commitFault{Fault: pgproxy.HoldCommit()}, commitFault{Fault: pgproxy.DropCommitReplyAfter()}
	switches, duplicates := overlappingWrites(storage.Like, storage.Dislike).postgres, overlappingWrites(storage.Like).postgres
	runNegativeControls(t, map[string]negativeControl{
		"no head lock: transactions of a slot fail each other":                {[]*bool{&guard.HeadLock}, switches},
		"no head lock and no fences: updates are lost":                        {[]*bool{&guard.HeadLock, &guard.Fences}, switches},
		"lock and read in one statement: rows are stale after a lock wait":    {[]*bool{&guard.LockAlone}, switches},
		"lock and read in one statement, no fences: updates are lost":         {[]*bool{&guard.LockAlone, &guard.Fences}, switches},
		"no head lock and no fences: duplicates are counted":                  {[]*bool{&guard.HeadLock, &guard.Fences}, duplicates},
		"no check for foreign tables: migrate inserts rows into one":          {[]*bool{&guard.ForeignTables}, foreignTable("slots", foreignSlots)},
		"no order of counter shards: deadlocks":                               {[]*bool{&guard.ShardOrder}, dialectScenario(shardLockOrder).postgres},
		"an undo subtracts from another shard: counts would be negative":      {[]*bool{&guard.CounterSlot}, switches},
		"no outcome lookup: a committed write is reported as failed":          {[]*bool{&guard.LookUp}, ambiguousCommit(lostReply).postgres},
		"outcome lookup without the lock: a late commit is treated as failed": {[]*bool{&guard.LookUpUnderLock}, ambiguousCommit(late).postgres},
		"no session limits: an unreachable node keeps its slots locked":       {[]*bool{&guard.SessionLimits}, unreachableNode(time.Second).postgres},
		"abandoned writes commit: a write reported as failed is applied":      {[]*bool{&guard.AbandonedCallers}, dialectScenario(abandonedCallers).postgres},
		"no wait for writers: a write commits after the video is disabled":    {[]*bool{&guard.VideoBarrier}, disableDuringWrite(late).postgres},
		"heads are not counted: a write to a missing slot succeeds":           {[]*bool{&guard.ExactHeads}, dialectScenario(missingHead).postgres},
	})
}

func TestWithoutCleanupGuardALaterLikeIsRemoved(t *testing.T) { //nolint:paralleltest // switches a guard off
	storagetest.SwitchOff(t, &guard.Cleanup)
	require.NoError(t, lateCleanup(t))
}

func TestWithoutClockVersionVersionsRevealADislike(t *testing.T) { //nolint:paralleltest // switches a guard off
	storagetest.SwitchOff(t, &guard.ClockVersion)
	require.Equal(t, []string{"bob"}, spyOnSlots(t))
}
