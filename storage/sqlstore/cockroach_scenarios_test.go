//go:build environments

package sqlstore_test

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// R9, R10, R20, R22, R41: the scenarios that run on PostgreSQL also pass in the CockroachDB
// dialect.
func TestCockroachScenarios(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]dialectScenario{
		"nodes that all own a slot agree":            concurrentSwitches,
		"concurrent duplicates have one effect":      overlappingWrites(storage.Like),
		"shared counter shards do not deadlock":      shardLockOrder,
		"a vanished node frees its slots":            unreachableNode(wait.Timeout),
		"a missing head is a stale map":              missingHead,
		"a dropped COMMIT has one effect":            ambiguousCommit(commitFault{Fault: pgproxy.DropCommitBefore()}),
		"a lost answer to COMMIT has one effect":     ambiguousCommit(commitFault{Fault: pgproxy.DropCommitReplyAfter()}),
		"a COMMIT that comes late has one effect":    ambiguousCommit(commitFault{Fault: pgproxy.HoldCommit()}),
		"a flush after the timeout has no effect":    ambiguousCommit(commitFault{Fault: pgproxy.HoldFlush(), expires: true}),
		"no write commits after a video is disabled": disableDuringWrite(commitFault{Fault: pgproxy.HoldCommit()}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Empty(t, run(t, onCockroach(t).database()))
		})
	}
}

// A write waits for a row lock, and the lock's holder updates the row. The emulator runs on PostgreSQL, which then
// reports a serialization failure. The store must retry the write's transaction.
func TestCockroachSerializableTransactionRestartsAfterLockWait(t *testing.T) { // R41
	t.Parallel()
	e := onCockroach(t, func(o *fakecockroach.Options) { o.Serializable = true })
	registry := prometheus.NewRegistry()
	s := open(t, e.url, oneWorker, func(c *sqlstore.Config) { c.Registerer = registry })
	other := storagetest.Conn(t, e.direct)
	storagetest.Exec(t, other, "BEGIN; UPDATE slots SET next_offset = next_offset")
	reply := setAsync(t.Context(), s, set("cat", "ann", storage.Like))
	awaitLockWaits(t, e.direct, 1)
	storagetest.Exec(t, other, "COMMIT")
	require.NoError(t, (<-reply).Err)
	require.Positive(t, metricSum(t, registry, "likewise_storage_attempt_failures_total"), "no transaction restarted")
	requireExact(t, s, "cat", storage.Tally{Likes: 1})
	storagetest.Audit(t, e.direct)
}

// Twenty random runs suffice here, because TestSetAndGetFollowTheModel makes 100 such runs on PostgreSQL.
func TestCockroachModel(t *testing.T) { // R9, R10, R22
	t.Parallel()
	checkModel(t, open(t, onCockroach(t).url, oneWorker), 20)
}
