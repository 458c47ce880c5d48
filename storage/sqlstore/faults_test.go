package sqlstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/pgproxy"
	"likewise/storage"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/jobtest"
)

func TestNodesThatAllOwnASlotAgree(t *testing.T) { // R20, R21, R41
	t.Parallel()
	require.Empty(t, concurrentSwitches(t, onPostgreSQL(t)))
}

func TestConcurrentDuplicatesHaveOneEffect(t *testing.T) { // R6, R20
	t.Parallel()
	require.Empty(t, duplicates(t, onPostgreSQL(t)))
}

func TestSharedCounterShardsDoNotDeadlock(t *testing.T) { // R24
	t.Parallel()
	require.Empty(t, sharedShards(t, onPostgreSQL(t)))
}

func TestAmbiguousCommitHasOneEffect(t *testing.T) { // R9, R21
	t.Parallel()
	for _, fault := range []pgproxy.Fault{
		pgproxy.DropCommitBefore(),
		pgproxy.DropCommitReplyAfter(),
		pgproxy.HoldCommit().HealAfter(700 * time.Millisecond),
		pgproxy.HoldFlush().HealAfter(700 * time.Millisecond),
		pgproxy.HoldFlush().HealAfter(2500 * time.Millisecond), // the database times the transaction out first
	} {
		t.Run(fault.Name+" "+fault.After.String(), func(t *testing.T) {
			t.Parallel()
			require.Empty(t, ambiguousCommit(fault).postgres(t))
		})
	}
}

func TestVanishedNodeFreesItsSlots(t *testing.T) { // R43
	t.Parallel()
	require.Empty(t, unreachableNode(t, onPostgreSQL(t)))
}

func TestMissingHeadIsAStaleMap(t *testing.T) {
	t.Parallel()
	require.Empty(t, missingHead(t, onPostgreSQL(t)))
}

// R28
func TestLookUpOfDeletedChangeIsAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "a rule drops the change, as an early sweeper would")
	url := storagetest.URL(t)
	jobtest.Exec(t, storagetest.Conn(t, url), "CREATE RULE swept AS ON INSERT TO changes DO INSTEAD NOTHING")
	proxy, proxied := startProxy(t, url)
	store := storagetest.Open(t, proxied)
	proxy.Arm(pgproxy.DropCommitReplyAfter())
	_, err := store.Set(t.Context(), set("cat", "ann", storage.Like))
	require.ErrorIs(t, err, storage.ErrOutcomeUnknown)
}
