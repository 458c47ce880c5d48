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

func TestNegativeWithoutRepairNumberTwoRepairsAddUp(t *testing.T) {
	switchOff(t, &guard.RepairNumber)
	require.Positive(t, repairTwice(t))
}

func TestNegativeWithoutSourceCheckHalfRestoredRowsAreBelieved(t *testing.T) {
	switchOff(t, &guard.RepairSource)
	require.NoError(t, reconcileAfter(t, duringRestore))
}

func TestNegativeWithoutFollowingTheLogRebuildIsWrong(t *testing.T) {
	switchOff(t, &guard.RecountLog)
	require.Positive(t, rebuildBetweenLikes(t))
}
