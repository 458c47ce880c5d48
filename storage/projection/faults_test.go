//go:build faults

package projection

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/check"
	"likewise/storage"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/jobtest"
)

// likeAndRead likes a video and reads its counts for a while. It returns the first violation of an as-of.
func (db database) likeAndRead(t *testing.T, duration time.Duration) []check.Violation {
	t.Helper()
	video, ledger := storage.VideoID(fmt.Sprint("rising-", time.Now().UnixNano())), check.NewLikeTracker()
	for i, end := 0, time.Now().Add(duration); time.Now().Before(end); i++ {
		ledger.Begin(video)
		ledger.AcknowledgeAt(video, jobtest.Write(t, db.store, string(video), fmt.Sprint(i), storage.Like).CommittedAt)
		counts := db.counts(t, video)
		if found := ledger.Check(check.LikeCount{Video: video, Likes: counts.Likes, AsOf: counts.AsOf}); found != nil {
			return found
		}
	}
	return nil
}

// underLoad runs faults during writes, then compares the log, the rows and the counter shards.
func underLoad(t *testing.T, faults func(database)) {
	t.Helper()
	db := newDatabase(t)
	stop := jobtest.Load(t, db.store, 32, 20*time.Millisecond, jobtest.Random(20, 500))
	faults(db)
	t.Logf("%d writes", len(stop()))
	require.Zero(t, jobtest.Drift(t, db.conn))
	storagetest.Audit(t, db.url)
}

// R32
func TestKilledProjectorLeavesNoDrift(t *testing.T) {
	t.Parallel()
	underLoad(t, func(db database) {
		for range jobtest.Size(3, 60) {
			child := jobtest.Start(t, db.url)
			require.Empty(t, db.likeAndRead(t, jobtest.Size(300*time.Millisecond, 2*time.Second)))
			child.Kill()
		}
		jobtest.Start(t, db.url)
	})
}

// R32
func TestTwoProjectorsAndModeSwitchesLeaveNoDrift(t *testing.T) {
	t.Parallel()
	underLoad(t, func(db database) {
		jobtest.Start(t, db.url)
		jobtest.Start(t, db.url)
		for i := range jobtest.Size(2, 12) {
			switched := make(chan error)
			go func() { switched <- SetMode(t.Context(), db.store.DB, []Mode{Sync, Async}[i%2], func(int) {}) }()
			found := db.likeAndRead(t, jobtest.Size(time.Second, 10*time.Second))
			require.NoError(t, <-switched)
			require.Empty(t, found)
		}
	})
}

// The statements that hold up a projector in the first and in the second round trip of its transaction.
const (
	blockRead  = "LOCK changes"
	blockWrite = "SELECT FROM cursors FOR UPDATE"
)

// R32
func TestStoppedProjectorBlocksNeitherWritesNorOtherProjectors(t *testing.T) {
	t.Parallel()
	for _, block := range []string{blockRead, blockWrite} {
		db := newDatabase(t)
		jobtest.Write(t, db.store, "cat", "ann", storage.Like)
		child := jobtest.StopInTransaction(t, db.url, block)
		jobtest.Write(t, db.store, "cat", "ann", storage.Dislike)
		jobtest.Run(t, newProjector(db.store).Run)
		require.Zero(t, jobtest.Drift(t, db.conn))
		require.NoError(t, child.Signal(syscall.SIGCONT))
		require.Empty(t, db.likeAndRead(t, 200*time.Millisecond))
		require.Zero(t, jobtest.Drift(t, db.conn))
	}
}

func BenchmarkWritesWithStoppedSecondProjector(b *testing.B) {
	db := newDatabase(b)
	pauseFirst, users := jobtest.Run(b, newProjector(db.store).Run), 0
	jobtest.Disturbance(b, db.store, jobtest.Random(20, 100_000), func() func() {
		pauseFirst()
		users++
		jobtest.Write(b, db.store, "cat", fmt.Sprint(users), storage.Like)
		child := jobtest.StopInTransaction(b, db.url, []string{blockRead, blockWrite}[users%2])
		pauseFirst = jobtest.Run(b, newProjector(db.store).Run)
		return child.Kill
	})
}
