package reconcile

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/storagetest/jobtest"
)

// defaultRate is the default of --reconcile-rate.
const defaultRate = 20

// R50
func TestKilledWalkIsContinuedByTwoReconcilers(t *testing.T) {
	db, videos := newDatabase(t), jobtest.Size(2*walkPage, 1000)
	db.addRows(t, videos, 1)
	stop := jobtest.Load(t, db.store, 8, 10*time.Millisecond, jobtest.Random(videos, 10))
	jobtest.KillInTransaction(t, db.url, "INSERT INTO audits VALUES ('video-5', 1, 1, 0, 0, 0, 0, '', '', now())") // not in the first page
	require.Positive(t, jobtest.Number(t, db.conn, "SELECT length(last_key) FROM cursors WHERE name = 'reconcile'"))
	second := jobtest.Start(t, db.url)
	require.NoError(t, newJob(db.store, 300).walk(t.Context()))
	<-second.Done()
	require.NoError(t, second.Err())
	stop()
	require.Zero(t, jobtest.Drift(t, db.conn))
	require.EqualValues(t, videos, jobtest.Number(t, db.conn, "SELECT count(*) FROM audits"))
}

// R50
func TestWalkStartsAtItsStoredPosition(t *testing.T) {
	db := newDatabase(t)
	db.addRows(t, 5, 1)
	jobtest.Exec(t, db.conn, "UPDATE cursors SET last_key = 'video-2' WHERE name = 'reconcile'")
	for _, left := range []int64{3, 0} {
		require.NoError(t, newJob(db.store, 1000).walk(t.Context()))
		require.Equal(t, left, jobtest.Drift(t, db.conn))
	}
}

// addIdleVideos adds right counts that come first in the walk, and keep it busy.
func (db database) addIdleVideos(tb testing.TB) {
	tb.Helper()
	jobtest.Exec(tb, db.conn, "INSERT INTO counter_shards SELECT 'idle-' || v, 0, 0, 0, 1, now() FROM generate_series(1, 20000) AS v")
}

// R50
func TestJobFindsRecentlyChangedVideosBeforeTheWalkDoes(t *testing.T) {
	db := newDatabase(t)
	db.addIdleVideos(t)
	db.addRows(t, 1, maxSnapshotRows) // a large video without counts
	jobtest.Write(t, db.store, "video-0", "ann", storage.Like)
	jobtest.Write(t, db.store, "zebra", "ann", storage.Like)
	jobtest.Exec(t, db.conn, "UPDATE counter_shards SET likes = 2 WHERE video_id = 'zebra'")
	jobtest.Load(t, db.store, 4, 40*time.Millisecond, jobtest.Random(jobtest.Size(5, 300), 1000))
	job, began := newJob(db.store, jobtest.Size(2000, defaultRate)), time.Now()
	jobtest.Exec(t, db.conn, "ALTER TABLE cursors ADD CHECK (last_key < 'idle-9')") // the walk never reaches the wrong videos
	job.interval = jobtest.Size(10*time.Millisecond, roundInterval)
	jobtest.Run(t, job.Run)
	for _, video := range []string{"zebra", "video-0"} {
		jobtest.Until(t, video+" is repaired", func() bool {
			return jobtest.Number(t, db.conn, "SELECT count(*) FROM audits WHERE video_id = $1", video) > 0
		})
		t.Logf("%s was repaired after %s", video, time.Since(began))
	}
	jobtest.Until(t, "the metric has all mismatches", func() bool { return testutil.ToFloat64(job.mismatches) >= 1+storage.Slots })
}

func BenchmarkWritesWithReconcileAtDefaultRate(b *testing.B) {
	db := newDatabase(b)
	db.addIdleVideos(b)
	jobtest.Disturbance(b, db.store, jobtest.Random(100, 100_000), func() func() {
		job := newJob(db.store, defaultRate)
		job.interval = 10 * time.Millisecond
		return jobtest.Run(b, job.Run)
	})
}
