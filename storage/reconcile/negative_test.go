//go:build unguarded

package reconcile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/guard"
)

func switchOff(t *testing.T, off *bool) {
	t.Helper()
	*off = false
	t.Cleanup(func() { *off = true })
}

func TestWithoutRepairNumberTwoRepairsAddUp(t *testing.T) {
	switchOff(t, &guard.RepairNumber)
	require.Positive(t, repairTwice(t))
}

func TestWithoutSourceCheckHalfRestoredRowsAreBelieved(t *testing.T) {
	switchOff(t, &guard.RepairSource)
	require.NoError(t, reconcileAfter(t, duringRestore))
}

func TestWithoutFollowingTheLogRebuildIsWrong(t *testing.T) {
	switchOff(t, &guard.RecountLog)
	require.Positive(t, rebuildBetweenLikes(t))
}
