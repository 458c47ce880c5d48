//go:build unguarded

package retention

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWithoutHeadLockTombstoneVanishesUnderAWrite(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, atOnce)
	db.tables[1].locksHead = false
	require.False(t, sweepDuringWrite(t, db))
}

func TestWithoutProjectorCheckSweeperLosesChanges(t *testing.T) {
	t.Parallel()
	require.ErrorContains(t, sweepBacklog(t, 1), "lacks rows")
}

func TestWithoutRecheckShardDeletionLosesALike(t *testing.T) {
	t.Parallel()
	require.Positive(t, driftAfterLateDeletion(t, "c.likes = 0 AND"))
}
