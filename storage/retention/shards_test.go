package retention

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/reconcile"
	"likewise/storage/storagetest"
)

const countShards = "SELECT count(*) FROM counter_shards"

// shardsAfterSweep sweeps the database, and returns the number of counter shards that are left.
func (db database) shardsAfterSweep() int {
	db.Helper()
	db.sweep()
	return db.Number(countShards)
}

// withExpiredShard returns a database whose only counter shard has been zero long enough to be deleted. The row of
// the user ann's undone reaction still refers to that shard, and is too recent to be deleted.
func withExpiredShard(t *testing.T) database {
	t.Helper()
	db := newDatabase(t, time.Hour)
	require.NoError(t, db.likeAndUndo(t.Context(), "ann"))
	db.Exec("UPDATE counter_shards SET updated_at = '2000-01-01'")
	return db
}

// R28
func TestShardScanIsBoundedAndResumes(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, time.Hour)
	db.Exec(`INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)
		SELECT 'cat-' || v, s, s % 2, 1 - s % 2, 1, '2000-01-01'::TIMESTAMPTZ
		  FROM generate_series(1, 70) AS videos (v), generate_series(1, 150) AS slots (s)
		UNION ALL VALUES ('a-young', 0, 0, 0, 1, now()), ('z-expired', 0, 0, 0, 1, '2000-01-01')`)
	require.Equal(t, 10_502, db.shardsAfterSweep(), "the first pass ends before z-expired")

	db.Sweeper = newSweeper(db.Store, atOnce)
	require.Equal(t, 10_501, db.shardsAfterSweep(), "another sweeper continues the scan, and deletes z-expired")
	require.Equal(t, 10_500, db.shardsAfterSweep(), "the next scan deletes a-young")
	require.Zero(t, db.Number(countShards+" WHERE likes + dislikes = 0"))
}

// R28
func TestShardIsRecreatedByReturnFromTombstone(t *testing.T) {
	t.Parallel()
	db := withExpiredShard(t)
	cachedRev := db.Number("SELECT rev FROM counter_shards")
	require.Zero(t, db.shardsAfterSweep())

	like := db.Write("cat", "ann", storage.Like)
	require.Greater(t, like.Shard.Rev, int64(cachedRev), "a stale cache accepts only a higher revision")
	storagetest.Audit(t, db.URL)
}

// R28, R32
func TestShardIsRecreatedByLaggingProjector(t *testing.T) {
	t.Parallel()
	db := withExpiredShard(t)
	storagetest.CountAsynchronously(t, db.Store)
	db.Write("cat", "ann", storage.Like)
	db.Write("cat", "ann", storage.Dislike)
	require.Zero(t, db.shardsAfterSweep())

	storagetest.RunJob(t, projection.New(db.store, storage.AllSlots, db.cfg.Log, nil).Run)
	require.Zero(t, db.Drift())
}

// R28
func TestShardIsRecreatedByRepair(t *testing.T) {
	t.Parallel()
	db := withExpiredShard(t)
	db.Exec("UPDATE reactions SET reaction = 1") // the shard's zero is now wrong
	require.Zero(t, db.shardsAfterSweep())

	_, err := reconcile.Reconciler{Store: db.store}.Reconcile(t.Context(), "cat")
	require.NoError(t, err)
	require.Zero(t, db.Drift())
}

// R28: the sweeper must skip a locked counter shard. If it waited for the lock, the test would fail with a lock
// timeout.
func TestShardIsSkippedWhileWriteLocksIt(t *testing.T) {
	t.Parallel()
	db := withExpiredShard(t)
	db.Exec("BEGIN; SELECT 1 FROM counter_shards FOR UPDATE")
	require.Equal(t, 1, db.shardsAfterSweep())
}

// driftAfterLateDeletion imitates a race: the sweeper finds an empty counter shard, a like increments the shard, and
// then the sweeper's DELETE runs. It returns the number of wrong shards. The text in condition is cut from the
// DELETE, so that a test can prove that the condition is needed.
func driftAfterLateDeletion(t *testing.T, condition string) int64 {
	t.Helper()
	db := withExpiredShard(t)
	like := db.Write("cat", "ann", storage.Like)

	sql := strings.Replace(db.store.SQL.Text("retention_delete_shards"), condition, "", 1)
	db.Exec(sql, []string{"cat"}, []storage.Slot{like.Shard.Slot}, 0.0)
	return db.Drift()
}

// R28
func TestShardStaysIfWrittenAfterScan(t *testing.T) {
	t.Parallel()
	require.Zero(t, driftAfterLateDeletion(t, ""))
}
