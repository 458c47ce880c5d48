//go:build unguarded

package reconcile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/guard"
	"likewise/storage/storagetest"
)

func TestWithoutRepairNumberTwoRepairsAddUp(t *testing.T) {
	storagetest.SwitchOff(t, &guard.RepairNumber)
	require.Positive(t, repairTwice(t))
}

func TestWithoutSourceCheckHalfRestoredRowsAreBelieved(t *testing.T) {
	storagetest.SwitchOff(t, &guard.RepairSource)
	require.NoError(t, reconcileAfter(t, duringRestore))
}

func TestWithoutFollowingTheLogRebuildIsWrong(t *testing.T) {
	storagetest.SwitchOff(t, &guard.RecountLog)
	require.Positive(t, rebuildBetweenLikes(t))
}
