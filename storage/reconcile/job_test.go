package reconcile

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

// defaultRate is the default of --reconcile-rate.
const defaultRate = 20

// R50
func TestWalkStartsAtItsStoredPosition(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.addRows(5, 1)
	db.Exec("UPDATE cursors SET last_key = 'video-2' WHERE name = 'reconcile'")
	for _, left := range []int64{3, 0} {
		require.NoError(t, newJob(db.Store, 1000).checkAll(t.Context()))
		require.Equal(t, left, db.Drift())
	}
}

// addIdleVideos adds videos with correct counts and ids that sort first. They delay the background recount of all
// videos, which runs in id order, from reaching the test's other videos.
func (db database) addIdleVideos() {
	db.Helper()
	db.Exec("INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at) SELECT 'idle-' || v, 0, 0, 0, 1, now() FROM generate_series(1, 20000) AS v")
}

func BenchmarkWritesWithReconcileAtDefaultRate(b *testing.B) {
	db := newDatabase(b)
	db.addIdleVideos()
	storagetest.Disturbance(b, db.Store, storagetest.RandomSets(100, 100_000), func() func() {
		job := newJob(db.Store, defaultRate)
		job.interval = 10 * time.Millisecond
		return storagetest.RunJob(b, job.Run)
	})
}
