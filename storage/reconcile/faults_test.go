//go:build faults

package reconcile

import (
	"context"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// R50
func TestKilledWalkIsContinuedByTwoReconcilers(t *testing.T) {
	storagetest.NeedsPostgreSQL(t, "it reads lock waits from pg_locks")
	db, videos := newDatabase(t), storagetest.Size(2*scanPage, 1000)
	db.addRows(videos, 1)
	stop := storagetest.Load(t, db.Store, 8, 10*time.Millisecond, storagetest.RandomSets(videos, 10))
	// Kill the job while it repairs video-5. That video is not in the scan's first page, so the job has already
	// stored a position to resume from.
	storagetest.KillInTransaction(t, db.URL, "INSERT INTO audits VALUES ('video-5', 1, 1, 0, 0, 0, 0, '', '', now())")
	require.Positive(t, db.Number("SELECT length(last_key) FROM cursors WHERE name = 'reconcile'"))
	second := storagetest.StartJob(t, db.URL)
	require.NoError(t, newJob(db.Store, 300).checkAll(t.Context()))
	<-second.Done()
	require.NoError(t, second.Err())
	stop()
	require.Zero(t, db.Drift())
	require.Equal(t, videos, db.Number("SELECT count(*) FROM audits"))
}

// R50
func TestJobFindsRecentlyChangedVideosBeforeTheWalkDoes(t *testing.T) {
	db := newDatabase(t)
	db.addIdleVideos()
	db.addRows(1, maxSnapshotRows) // a large video without counts
	db.Write("video-0", "ann", storage.Like)
	db.Write("zebra", "ann", storage.Like)
	db.Exec("UPDATE counter_shards SET likes = 2 WHERE video_id = 'zebra'")
	storagetest.Load(t, db.Store, 4, 40*time.Millisecond, storagetest.RandomSets(storagetest.Size(5, 300), 1000))
	job, began := newJob(db.Store, storagetest.Size(2000, defaultRate)), time.Now()
	db.Exec("ALTER TABLE cursors ADD CHECK (last_key < 'idle-9')") // the scan of all videos never reaches the wrong videos
	job.interval = storagetest.Size(10*time.Millisecond, roundInterval)
	storagetest.RunJob(t, job.Run)
	for _, video := range []string{"zebra", "video-0"} {
		wait.Within(t, storagetest.JobTimeout(), video+" is repaired", func() bool {
			return db.Number("SELECT count(*) FROM audits WHERE video_id = $1", video) > 0
		})
		t.Logf("%s was repaired after %s", video, time.Since(began))
	}
	wait.Until(t, "the metric has all mismatches", func() bool { return testutil.ToFloat64(job.mismatches) >= 1+storage.Slots })
}

// rebuildLarge restores a large video's missing counts from its reactions while clients write. It returns the number
// of wrong counter shards afterwards.
func rebuildLarge(t *testing.T, db database) int64 {
	t.Helper()
	rows, users := storagetest.Size(maxSnapshotRows, 1_000_000), 5000
	db.addRows(1, rows)
	stop := storagetest.Load(t, db.Store, 16, 10*time.Millisecond, storagetest.RandomSets(1, users))
	stopReader := storagetest.RunJob(t, func(ctx context.Context) {
		for storage.Sleep(ctx, time.Millisecond) {
			var likes int
			assert.NoError(t, db.Conn.QueryRow(t.Context(), "SELECT coalesce(sum(likes), 0) FROM counter_shards").Scan(&likes)) //nolint:testifylint // not the test's goroutine
			assert.True(t, likes <= users || likes >= rows, "a reader saw the partial count %d", likes)
		}
	})
	began := time.Now()
	last, longest := began, time.Duration(0)
	db.reconciler.pace = func(context.Context, int64) error {
		last, longest = time.Now(), max(longest, time.Since(last))
		return nil
	}
	report, err := db.reconciler.Measure(t.Context(), "video-0")
	require.NoError(t, err)
	// Measure does not call pace for its last snapshots, which read the change log. Add their duration here.
	longest = max(longest, time.Since(last))
	require.NoError(t, db.reconciler.repair(t.Context(), report))
	took := time.Since(began)
	db.reconciler.pace = nil
	db.AwaitSnapshot()
	report, err = db.reconciler.Measure(t.Context(), "video-0")
	require.NoError(t, err)
	require.Empty(t, report.Drifts)
	t.Logf("rebuilt %d reactions in %s during %d writes; no snapshot took more than %s", rows, took, len(stop()), longest)
	stopReader()
	return db.Drift()
}

// R32, R50
func TestLargeVideoIsRebuiltFromZeroUnderWrites(t *testing.T) {
	inBothModes(t, func(t *testing.T, db database) { require.Zero(t, rebuildLarge(t, db)) })
}
