package e2e

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage/storagetest"
)

// The default rate limit: a user may add 50 new reactions at once, and 10 more each second.
const reactionBurst, reactionsPerSecond = 50, 10

// R54: one user writes through all nodes at once. Each node enforces the rate limit separately, so the user can exceed
// the limit, but at most by a factor equal to the number of nodes. A user who has reached the limit can still undo a
// reaction, and repeat the current reaction. Other users are not affected.
func TestRateLimitAcrossNodesBoundsOneUsersNewReactions(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, cluster.Config{NodesPerRegion: storagetest.Size(1, 2), DefaultLimits: true})
	for _, tc := range []struct {
		name     string
		video    func() string
		maxRatio float64 // of the accepted rate to the limit
	}{
		{"one video", sameVideo, 1.5},                      // one home node decides all writes
		{"many videos", newVideo, float64(len(c.Nodes()))}, // each node applies the limit separately
	} {
		t.Run(tc.name, func(t *testing.T) {
			user, began, i := newLimitedUser(t, c), time.Now(), 0
			require.True(t, user.set(0, "liked", like))
			stop := user.flood(storagetest.Size(12, 6), tc.video) // a node delays each refusal, so more callers end the test sooner
			wait.Until(t, "the limit has refused many likes", func() bool {
				require.True(t, user.set(i, "liked", like), "the limit refused a no-op")
				require.True(t, newLimitedUser(t, c).set(i, "cat", like), "the limit refused another user")
				i++
				return i >= 4 && user.refused.Load() >= storagetest.Size[int64](60, 1000)
			})
			stop()
			ratio := float64(user.accepted.Load()) / (reactionBurst + reactionsPerSecond*time.Since(began).Seconds())
			t.Logf("%.2f × the limit, %d refusals", ratio, user.refused.Load())
			require.LessOrEqual(t, ratio, tc.maxRatio)
			require.GreaterOrEqual(t, user.accepted.Load(), int64(reactionBurst), "the limit must allow the whole burst")
		})
	}
}

// R54: BenchmarkFloodDisturbsWrites compares the write latency of 16 callers with and without a user that exceeds the rate limit.
func BenchmarkFloodDisturbsWrites(b *testing.B) {
	c := testcluster.Start(b, cluster.Config{DefaultLimits: true})
	measure := func() []time.Duration {
		latencies, end := make([][]time.Duration, 16), time.Now().Add(2*time.Second)
		var callers sync.WaitGroup
		for i := range latencies {
			callers.Go(func() {
				for began := time.Now(); began.Before(end); began = time.Now() {
					assert.True(b, newLimitedUser(b, c).set(i, "cat", like))
					latencies[i] = append(latencies[i], time.Since(began))
					<-time.After(rand.N(200 * time.Millisecond))
				}
			})
		}
		callers.Wait()
		return slices.Sorted(slices.Values(slices.Concat(latencies...)))
	}
	for name, video := range map[string]func() string{"one video": sameVideo, "many videos": newVideo} {
		b.Run(name, func(b *testing.B) {
			storagetest.ComparePairs(b, measure, func() func() {
				user := newLimitedUser(b, c)
				stop := user.flood(len(c.Nodes()), video)
				wait.Until(b, "the user has used up the burst", func() bool { return user.refused.Load() > 12 })
				return stop
			})
		})
	}
}

func sameVideo() string { return "cat" }
func newVideo() string  { return uniqueID("video") }

// limitedUser writes as one user, and counts the new reactions that the rate limit accepts and refuses.
type limitedUser struct {
	t                 testing.TB
	cluster           *testcluster.Cluster
	token             string
	accepted, refused atomic.Int64
}

func newLimitedUser(t testing.TB, c *testcluster.Cluster) *limitedUser {
	return &limitedUser{t: t, cluster: c, token: token(t, uniqueID("user"))}
}

// set writes through the i-th node, and reports whether the write succeeded.
// Any error other than the limit on new reactions fails the test.
func (u *limitedUser) set(i int, video string, reaction likewisev1.Reaction) bool {
	api := u.cluster.Client(u.cluster.Nodes()[i%len(u.cluster.Nodes())])
	reply, err := api.SetReaction(verify.WithToken(u.t.Context(), u.token), &likewisev1.SetReactionRequest{VideoId: video, Reaction: reaction})
	if err != nil {
		u.refused.Add(1)
		assert.ErrorContains(u.t, err, "resource_exhausted: limit 'reactions'")
	} else if reply.GetChanged() && reply.GetPreviousReaction() == none {
		u.accepted.Add(1)
	}
	return err == nil
}

// flood starts n goroutines, spread over all nodes. Each one alternately likes a video and undoes the like, as fast as
// it can, until stop is called.
func (u *limitedUser) flood(n int, nextVideo func() string) (stop func()) {
	return storagetest.RunJob(u.t, func(ctx context.Context) {
		var callers sync.WaitGroup
		for i := range n {
			callers.Go(func() {
				for ctx.Err() == nil {
					if video := nextVideo(); u.set(i, video, like) {
						assert.True(u.t, u.set(i, video, none), "the limit refused an undo")
					}
				}
			})
		}
		callers.Wait()
	})
}
