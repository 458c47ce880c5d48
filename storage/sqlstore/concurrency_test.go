package sqlstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/storagetest"
)

func TestNodesThatAllOwnASlotAgree(t *testing.T) { // R20, R21, R41
	t.Parallel()
	require.Empty(t, overlappingWrites(storage.Like, storage.Dislike).postgres(t))
	require.Empty(t, concurrentSwitches(t, onPostgreSQL(t)))
}

func TestConcurrentDuplicatesHaveOneEffect(t *testing.T) { // R6, R20
	t.Parallel()
	require.Empty(t, overlappingWrites(storage.Like).postgres(t))
}

func TestSharedCounterShardsDoNotDeadlock(t *testing.T) { // R24
	t.Parallel()
	require.Empty(t, shardLockOrder(t, onPostgreSQL(t)))
}

func TestAmbiguousCommitHasOneEffect(t *testing.T) { // R9, R21
	t.Parallel()
	for _, fault := range []commitFault{
		{Fault: pgproxy.DropCommitBefore()},
		{Fault: pgproxy.DropCommitReplyAfter()},
		{Fault: pgproxy.HoldCommit()},
		{Fault: pgproxy.HoldFlush()},
		{Fault: pgproxy.HoldFlush(), expires: true},
	} {
		t.Run(fault.String(), func(t *testing.T) {
			t.Parallel()
			require.Empty(t, ambiguousCommit(fault).postgres(t))
		})
	}
}

func TestVanishedNodeFreesItsSlots(t *testing.T) { // R43
	t.Parallel()
	require.Empty(t, unreachableNode(wait.Timeout).postgres(t))
}

// A transaction that read the video as active must not commit after SetVideoState has
// disabled the video. The faults delay the transaction between its round trips, delay its
// COMMIT, or drop all its traffic.
func TestNoWriteCommitsAfterVideoIsDisabled(t *testing.T) { // R8
	t.Parallel()
	for _, fault := range []commitFault{
		{Fault: pgproxy.HoldFlush()},
		{Fault: pgproxy.HoldCommit()},
		{Fault: pgproxy.HoldFlush(), expires: true},
		{Fault: pgproxy.BlackHoleInTransaction(), expires: true},
	} {
		t.Run(fault.String(), func(t *testing.T) {
			t.Parallel()
			require.Empty(t, disableDuringWrite(fault).postgres(t))
		})
	}
}

// R9: if a caller cancels its write before COMMIT, the write is not applied, and the error is not ErrOutcomeUnknown.
func TestWriteAbandonedBeforeCommitIsNotApplied(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads lock waits from pg_stat_activity")
	require.Empty(t, abandonedCallers(t, onPostgreSQL(t)))
}

func TestMissingHeadIsAStaleMap(t *testing.T) {
	t.Parallel()
	require.Empty(t, missingHead(t, onPostgreSQL(t)))
}

// R28: LookUp finds out whether a transaction committed by searching the change log for the transaction's entries. If
// the retention job has deleted that part of the log, LookUp must return an error instead of "not committed".
func TestLookUpOfDeletedChangeIsAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	runner := txn.NewRunner(storagetest.Open(t, url).DB, time.Hour, func(slot storage.Slot) storage.Slot { return slot }, nil)
	attempt, failure := runner.Run(t.Context(), []storage.Set{set("cat", "ann", storage.Like)}, func(int) bool { return true })
	require.Nil(t, failure)
	storagetest.Exec(t, storagetest.Conn(t, url), "DELETE FROM changes")
	_, err := runner.LookUp(t.Context(), attempt)
	require.ErrorContains(t, err, "were deleted")
}
