//go:build faults

package retention

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/process"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

func interruptions() map[string]func(testing.TB, string, string) *process.Process {
	return map[string]func(testing.TB, string, string) *process.Process{"stopped": storagetest.StopInTransaction, "killed": storagetest.KillInTransaction}
}

// blockSweep locks all tombstones. A sweeper that deletes them then waits while it holds a slot's write lock.
const blockSweep = "SELECT FROM reactions WHERE reaction = 0 FOR UPDATE"

// R28
func TestStoppedOrKilledSweeperHoldsNoHeadAndIsReplaced(t *testing.T) {
	t.Parallel()
	for _, interrupt := range interruptions() {
		db := newDatabase(t, atOnce)
		require.NoError(t, db.likeAndUndo(t.Context(), "ann"))
		require.NoError(t, db.likeAndUndo(t.Context(), "bob"))
		interrupt(t, db.URL, blockSweep)
		wait.Until(t, "the database has run the sweeper's last round trip", func() bool {
			return db.Number("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'likewise-admin' AND state = 'active'") == 0
		})
		db.Exec("SELECT FROM slots FOR UPDATE NOWAIT")
		require.Positive(t, db.count()[1])
		db.sweep()
		require.Zero(t, db.count())
	}
}
