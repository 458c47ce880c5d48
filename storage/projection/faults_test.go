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
func (db database) likeAndRead(duration time.Duration) []check.Violation {
	db.Helper()
	video, ledger := storage.VideoID(fmt.Sprint("rising-", time.Now().UnixNano())), check.NewLikeTracker()
	for i, end := 0, time.Now().Add(duration); time.Now().Before(end); i++ {
		ledger.Begin(video)
		ledger.AcknowledgeAt(video, db.Write(string(video), fmt.Sprint(i), storage.Like).CommittedAt)
		counts := db.counts(video)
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
	stop := storagetest.Load(t, db.Store, 32, 20*time.Millisecond, storagetest.RandomSets(20, 500))
	faults(db)
	t.Logf("%d writes", len(stop()))
	require.Zero(t, db.Drift())
	storagetest.Audit(t, db.URL)
}

// R32
func TestKilledProjectorLeavesNoDrift(t *testing.T) {
	t.Parallel()
	underLoad(t, func(db database) {
		for range storagetest.Size(3, 60) {
			child := storagetest.StartJob(t, db.URL)
			require.Empty(t, db.likeAndRead(storagetest.Size(300*time.Millisecond, 2*time.Second)))
			child.Kill()
		}
		storagetest.StartJob(t, db.URL)
	})
}

// R32
func TestTwoProjectorsAndModeSwitchesLeaveNoDrift(t *testing.T) {
	t.Parallel()
	underLoad(t, func(db database) {
		storagetest.StartJob(t, db.URL)
		storagetest.StartJob(t, db.URL)
		for i := range storagetest.Size(2, 12) {
			switched := make(chan error)
			go func() { switched <- SetMode(t.Context(), db.Store.DB, []Mode{Sync, Async}[i%2], func(int) {}) }()
			found := db.likeAndRead(storagetest.Size(time.Second, 10*time.Second))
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
		db.Write("cat", "ann", storage.Like)
		child := storagetest.StopInTransaction(t, db.URL, block)
		db.Write("cat", "ann", storage.Dislike)
		storagetest.RunJob(t, newProjector(db.Store).Run)
		require.Zero(t, db.Drift())
		require.NoError(t, child.Signal(syscall.SIGCONT))
		require.Empty(t, db.likeAndRead(200*time.Millisecond))
		require.Zero(t, db.Drift())
	}
}

func BenchmarkWritesWithStoppedSecondProjector(b *testing.B) {
	db := newDatabase(b)
	pauseFirst, users := storagetest.RunJob(b, newProjector(db.Store).Run), 0
	storagetest.Disturbance(b, db.Store, storagetest.RandomSets(20, 100_000), func() func() {
		pauseFirst()
		users++
		db.Write("cat", fmt.Sprint(users), storage.Like)
		child := storagetest.StopInTransaction(b, db.URL, []string{blockRead, blockWrite}[users%2])
		pauseFirst = storagetest.RunJob(b, newProjector(db.Store).Run)
		return child.Kill
	})
}

// R32
func TestLongBacklogIsNotSearchedForRepliesAndIsCountedBeforeSwitchToSync(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	slot := storagetest.SlotOf("cat", "ann")
	db.addBacklog(slot, slot, 66_000)
	require.EqualValues(t, 1, db.Write("cat", "ann", storage.Like).Counts.Likes, "a new row needs no search")
	require.Nil(t, db.Write("cat", "ann", storage.Dislike).Counts)
	db.setMode(Sync)
	require.Zero(t, db.Drift())
}
