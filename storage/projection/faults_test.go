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
)

// likeAndRead repeatedly likes a video and reads its counts. It returns a violation as soon as a count is wrong, for
// example if the count lacks a like that was acknowledged before the count's as-of time.
func (db database) likeAndRead(t *testing.T, duration time.Duration) []check.Violation {
	t.Helper()
	video, ledger := storage.VideoID(fmt.Sprint("rising-", time.Now().UnixNano())), check.NewLikeTracker()
	for i, end := 0, time.Now().Add(duration); time.Now().Before(end); i++ {
		ledger.Begin(video)
		ledger.AcknowledgeAt(video, storagetest.Write(t, db.store, string(video), fmt.Sprint(i), storage.Like).CommittedAt)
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
	stop := storagetest.Load(t, db.store, 32, 20*time.Millisecond, storagetest.RandomSets(20, 500))
	faults(db)
	t.Logf("%d writes", len(stop()))
	require.Zero(t, storagetest.Drift(t, db.conn))
	storagetest.Audit(t, db.url)
}

// R32
func TestKilledProjectorLeavesNoDrift(t *testing.T) {
	t.Parallel()
	underLoad(t, func(db database) {
		for range storagetest.Size(3, 60) {
			child := storagetest.StartJob(t, db.url)
			require.Empty(t, db.likeAndRead(t, storagetest.Size(300*time.Millisecond, 2*time.Second)))
			child.Kill()
		}
		storagetest.StartJob(t, db.url)
	})
}

// R32
func TestTwoProjectorsAndModeSwitchesLeaveNoDrift(t *testing.T) {
	t.Parallel()
	underLoad(t, func(db database) {
		storagetest.StartJob(t, db.url)
		storagetest.StartJob(t, db.url)
		for i := range storagetest.Size(2, 12) {
			switched := make(chan error)
			go func() { switched <- SetMode(t.Context(), db.store.DB, []Mode{Sync, Async}[i%2], func(int) {}) }()
			found := db.likeAndRead(t, storagetest.Size(time.Second, 10*time.Second))
			require.NoError(t, <-switched)
			require.Empty(t, found)
		}
	})
}

// A test holds these locks to pause the projector, the background counting job, inside its transaction. blockRead
// blocks the job's read of the change log, and blockWrite blocks the update of its log position.
const (
	blockRead  = "LOCK changes"
	blockWrite = "SELECT FROM cursors FOR UPDATE"
)

// R32
func TestStoppedProjectorBlocksNeitherWritesNorOtherProjectors(t *testing.T) {
	t.Parallel()
	for _, block := range []string{blockRead, blockWrite} {
		db := newDatabase(t)
		storagetest.Write(t, db.store, "cat", "ann", storage.Like)
		child := storagetest.StopInTransaction(t, db.url, block)
		storagetest.Write(t, db.store, "cat", "ann", storage.Dislike)
		storagetest.RunJob(t, newProjector(db.store).Run)
		require.Zero(t, storagetest.Drift(t, db.conn))
		require.NoError(t, child.Signal(syscall.SIGCONT))
		require.Empty(t, db.likeAndRead(t, 200*time.Millisecond))
		require.Zero(t, storagetest.Drift(t, db.conn))
	}
}

func BenchmarkWritesWithStoppedSecondProjector(b *testing.B) {
	db := newDatabase(b)
	pauseFirst, users := storagetest.RunJob(b, newProjector(db.store).Run), 0
	storagetest.Disturbance(b, db.store, storagetest.RandomSets(20, 100_000), func() func() {
		pauseFirst()
		users++
		storagetest.Write(b, db.store, "cat", fmt.Sprint(users), storage.Like)
		child := storagetest.StopInTransaction(b, db.url, []string{blockRead, blockWrite}[users%2])
		pauseFirst = storagetest.RunJob(b, newProjector(db.store).Run)
		return child.Kill
	})
}

// R32
func TestLongBacklogIsNotSearchedForRepliesAndIsCountedBeforeSwitchToSync(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	slot := storagetest.Set("cat", "ann", storage.Like).Slot
	db.addBacklog(t, slot, slot, 66_000)
	require.EqualValues(t, 1, storagetest.Write(t, db.store, "cat", "ann", storage.Like).Counts.Likes, "a new row needs no search")
	require.Nil(t, storagetest.Write(t, db.store, "cat", "ann", storage.Dislike).Counts)
	db.setMode(t, Sync)
	require.Zero(t, storagetest.Drift(t, db.conn))
}
