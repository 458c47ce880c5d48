//go:build unguarded && faults

package sqlstore_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/storagetest"
)

func TestWithoutGuardsOfStandbys(t *testing.T) {
	runNegativeControls(t, map[string]negativeControl{
		"warnings are ignored: an acknowledged write is on no standby":      {[]*bool{&guard.Warnings}, unreplicated},
		"replication waits are cancelled: an unreplicated write is visible": {[]*bool{&guard.Cancel}, unreplicatedRead},
		"no timeline check: a stale primary receives writes":                {[]*bool{&guard.Timeline}, stalePrimaryReturns},
		"no identity: a standby shows likes that the primary has lost":      {[]*bool{&guard.Identity}, standbyAfterDataLoss},
		// With this guard off, the count query takes its snapshot, pauses, and only then computes its as-of time. WAL
		// replay continues during the pause, so the as-of claims writes that the snapshot lacks.
		"no heartbeat: the as-of covers writes that the count lacks": {[]*bool{&guard.Heartbeat}, standbyReadsDuringWrites(math.MaxInt)},
	})
}

// The cached counts include Ann's like, but the paused standby lacks the like.
func TestWithoutCacheAheadGuardCountsDisagreeWithOwnReaction(t *testing.T) { //nolint:paralleltest // switches a guard off
	standby := storagetest.Standby(t)
	b := newStandbyFixture(t, standby)
	b.awaitFresh(t)
	require.NoError(t, standby.PauseReplay(t.Context()))
	liked := storagetest.Write(t, b.Store, "cat", "ann", storage.Like).CommittedAt

	page := pageOf("ann", liked)
	page.AllowStale = true
	page.Cached[0].ChangedAt = liked

	keepsCachedCounts := func() bool {
		got, err := readPage(t.Context(), b.Store, page)
		require.NoError(t, err)
		require.Equal(t, storage.None, got.Reaction)
		return got.Counts == nil
	}
	require.False(t, keepsCachedCounts())

	storagetest.SwitchOff(t, &guard.CacheAhead)
	require.True(t, keepsCachedCounts())
}
