//go:build faults

package sqlstore_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/check"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// asOfChecker records the likes that a test writes and the counts that it reads, to check that each count includes all
// likes up to its as-of time. The test never undoes a like.
type asOfChecker struct {
	*check.LikeTracker
	mu    sync.Mutex
	reads []check.LikeCount // guarded by mu
	found []check.Violation // guarded by mu; violations detected at the time of the read
}

func (w *asOfChecker) record(video storage.VideoID, c storage.CountShards) {
	r := check.LikeCount{Video: video, Origin: "the standby", Likes: sum(c).Likes, AsOf: c.AsOf}
	found := w.Check(r)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reads = append(w.reads, r)
	w.found = append(w.found, found...)
}

// done reports whether the given number of counts was read or a violation was found.
func (w *asOfChecker) done(readings int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.reads) >= readings || len(w.found) > 0
}

// violations checks every count again. Call it after all writes have returned.
func (w *asOfChecker) violations() (found []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.reads {
		for _, v := range w.Check(r) {
			found = append(found, v.String())
		}
	}
	return found
}

func ledgerVideo(i int) storage.VideoID { return storage.VideoID(fmt.Sprint("video-", i)) }

// someVideo returns a random video. Half of the calls choose among only four videos.
func someVideo(rng *rand.Rand) storage.VideoID {
	if rng.IntN(2) == 0 {
		return ledgerVideo(rng.IntN(4))
	}
	return ledgerVideo(rng.IntN(asOfVideos))
}

// write likes random videos, each time as a new user, until ctx ends.
func (w *asOfChecker) write(ctx context.Context, t *testing.T, s *sqlstore.Store, writer int, rng *rand.Rand) {
	for n := 0; ctx.Err() == nil; n++ {
		video := someVideo(rng)
		w.Begin(video)
		got, err := s.Set(t.Context(), set(video, storage.UserID(fmt.Sprintf("user-%d-%d", writer, n)), storage.Like))
		if err != nil {
			t.Errorf("set: %v", err)
			return
		}
		w.AcknowledgeAt(video, got.CommittedAt)
	}
}

// readCounts reads the counts of some random videos one by one, and then the counts of all
// videos in one query.
func (w *asOfChecker) readCounts(ctx context.Context, s *sqlstore.Store, rng *rand.Rand) {
	for range asOfSingles {
		video := someVideo(rng)
		if one, err := s.CountShards(ctx, storage.Follower, video); err == nil {
			w.record(video, one)
		}
	}
	all := make([]storage.VideoID, asOfVideos)
	for i := range all {
		all[i] = ledgerVideo(i)
	}
	many, err := s.CountShardsOf(ctx, storage.Follower, all)
	if err != nil {
		// Errors are expected: the standby may cancel a query that conflicts with WAL replay, or ctx may have ended.
		return
	}
	for i, c := range many {
		w.record(all[i], c)
	}
}

const (
	asOfVideos  = 100
	asOfSingles = 10
)

// standbyReadsDuringWrites runs writers and readers until the given number of counts was read
// from a standby, or a count was wrong. The scenario reports each count that lacks a write
// acknowledged before the count's as-of.
func standbyReadsDuringWrites(readings int) scenario {
	return func(t *testing.T) []string {
		url := storagetest.URL(t)
		s := openWithStandby(t, url, storagetest.StandbyURL(t, storagetest.Standby(t), url))
		awaitFollowerCount(t, s, "nothing", time.Time{})
		// The bug that this scenario looks for needs WAL replay to advance during a read on the standby. Replay waits
		// for running reads when it has to remove dead rows. So hold a snapshot open, which keeps the primary from
		// removing dead rows.
		storagetest.Exec(t, storagetest.Conn(t, url), "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
		w := &asOfChecker{LikeTracker: check.NewLikeTracker()}
		ctx, stop := context.WithTimeout(t.Context(), wait.Timeout)
		defer stop()
		var wg sync.WaitGroup
		for writer := range 8 {
			wg.Go(func() { w.write(ctx, t, s, writer, rand.New(rand.NewPCG(1, uint64(writer)))) })
		}
		for reader := range 2 {
			wg.Go(func() {
				defer stop()
				rng := rand.New(rand.NewPCG(2, uint64(reader)))
				for ctx.Err() == nil && !w.done(readings) {
					w.readCounts(ctx, s, rng)
				}
			})
		}
		wg.Wait()
		require.True(t, w.done(readings), "%d readings", len(w.reads))
		return w.violations()
	}
}

// R42: a count includes every write that was acknowledged before the count's as-of. The
// end-to-end test checks a larger number of counts.
func TestStandbyCountIncludesWritesBeforeAsOf(t *testing.T) {
	t.Parallel()
	require.Empty(t, standbyReadsDuringWrites(20_000)(t))
}
