//go:build faults

package faults

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/e2e/check"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// countLoad likes videos and reads their counts. Each like comes from a new user, so counts only rise.
// Each count must include all likes that were acknowledged before the count's as-of.
type countLoad struct {
	t       *testing.T
	cluster *testcluster.Cluster
	videos  []string
	tracker *check.LikeTracker

	users, likes          atomic.Int64 // likes sent, and likes acknowledged
	counts, standbyCounts atomic.Int64 // counts checked, and how many of them a standby served
	lastToken             atomic.Pointer[string]
	violation             atomic.Pointer[check.Violation] // the first violation
}

// newCountLoad returns a [countLoad] for the given number of new videos. It sends no request yet.
func newCountLoad(t *testing.T, c *testcluster.Cluster, videos int) *countLoad {
	t.Helper()
	l := &countLoad{t: t, cluster: c, tracker: check.NewLikeTracker()}
	l.lastToken.Store(new(""))
	for range videos {
		l.videos = append(l.videos, rand.Text())
	}
	return l
}

// repeat starts clientsPerNode goroutines for each node. Each goroutine calls the function step with its node, sleeps
// for the given pause, and starts over, until stop is called or the test ends.
func (l *countLoad) repeat(nodes []*cluster.Node, clientsPerNode int, pause time.Duration, step func(*cluster.Node)) (stop func()) {
	return storagetest.RunJob(l.t, func(ctx context.Context) {
		var clients sync.WaitGroup
		for i := range len(nodes) * clientsPerNode {
			clients.Go(func() {
				for ctx.Err() == nil {
					step(nodes[i%len(nodes)])
					storage.Sleep(ctx, pause)
				}
			})
		}
		clients.Wait()
	})
}

// like sends one like from a new user to the node n. Successive calls rotate through the videos.
func (l *countLoad) like(n *cluster.Node) {
	user := l.users.Add(1)
	video := l.videos[int(user)%len(l.videos)]
	token := testcluster.Token(l.t, fmt.Sprint("user-", user))
	l.tracker.Begin(storage.VideoID(video))
	resp, err := l.cluster.Client(n).SetReaction(verify.WithToken(l.t.Context(), token),
		&likewisev1.SetReactionRequest{VideoId: video, Reaction: likewisev1.Reaction_LIKE})
	if err != nil {
		return // counts may or may not include this like
	}
	l.tracker.AcknowledgeAt(storage.VideoID(video), time.Now()) // the database runs on this machine
	l.lastToken.Store(new(resp.GetConsistencyToken()))
	l.likes.Add(1)
}

// read sends a request and checks each count in the reply. It ignores a failed request.
func (l *countLoad) read(n *cluster.Node, req *likewisev1.BatchGetCountsRequest) {
	resp, _ := l.cluster.Client(n).BatchGetCounts(l.t.Context(), req)
	for _, outcome := range resp.GetOutcomes() {
		counts := outcome.GetCounts()
		if counts == nil {
			continue
		}
		for _, violation := range l.tracker.Check(check.LikeCount{
			Video: storage.VideoID(outcome.GetVideoId()), Origin: fmt.Sprint(n.Name(), " from ", counts.GetSource()),
			Likes: counts.GetLikes(), AsOf: counts.GetAsOf().AsTime(),
		}) {
			l.violation.CompareAndSwap(nil, &violation)
		}
		l.counts.Add(1)
		if counts.GetSource() == likewisev1.CountSource_FOLLOWER {
			l.standbyCounts.Add(1)
		}
	}
}

// awaitStandbyCounts waits until a node serves counts from its standby, with an as-of later than the start of the wait.
func (l *countLoad) awaitStandbyCounts(t *testing.T, n *cluster.Node) {
	t.Helper()
	since := time.Now() // the database runs on this machine, so it has the same clock
	wait.Until(t, n.Name()+" serves current counts from its standby", func() bool {
		resp, err := l.cluster.Client(n).GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "probe"})
		return err == nil && resp.GetCounts().GetSource() == likewisev1.CountSource_FOLLOWER && resp.GetCounts().GetAsOf().AsTime().After(since)
	})
}
