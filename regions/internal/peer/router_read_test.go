package peer

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

// likeSomeVideos returns 30 videos, and stores a like by Alice for every third one. Each of the three regions
// serves Alice's reactions to some of these videos.
func (c *cluster) likeSomeVideos() (videos []storage.VideoID) {
	for i := range 30 {
		videos = append(videos, storage.VideoID(fmt.Sprint("video", i)))
		if i%3 == 0 {
			c.front.store.DB.Set(storage.Set{Video: videos[i], User: "alice", Desired: storage.Like})
		}
	}
	return videos
}

func (c *cluster) eachNodeIn(region routing.Region, do func(*node)) {
	for _, n := range c.nodes {
		if n.Region == region {
			do(n)
		}
	}
}

func (c *cluster) beforeGetIn(region routing.Region, hook func(context.Context) error) {
	c.eachNodeIn(region, func(n *node) { n.store.BeforeGet = hook })
}

func (c *cluster) getsIn(region routing.Region) (gets int64) {
	c.eachNodeIn(region, func(n *node) { gets += n.store.Gets.Load() })
	return gets
}

// requireGetMany reads Alice's reactions to 30 videos in one call. It asserts the error [want] for each reaction
// that is routed to failedRegion, and the stored reaction for all others.
func (c *cluster) requireGetMany(ctx context.Context, failedRegion routing.Region, want error) {
	c.t.Helper()
	videos, failed := c.likeSomeVideos(), false
	outcomes := c.front.GetMany(ctx, "alice", videos)
	require.Len(c.t, outcomes, len(videos))
	for i, outcome := range outcomes {
		if c.front.routes.Map().Serving(routing.SlotOf(string(videos[i]), "alice")) == failedRegion {
			require.ErrorIs(c.t, outcome.Err, want)
			failed = true
			continue
		}
		require.Equal(c.t, rpc.Outcome[storage.State]{Value: c.front.store.DB.State(videos[i], "alice")}, outcome)
	}
	require.Equal(c.t, want != nil, failed)
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

func TestGetReadsInServingRegion(t *testing.T) {
	inCluster(t, threeRegions, func(t *testing.T, c *cluster) {
		c.mustSet("")
		require.Equal(t, storage.State{Reaction: storage.Like, Version: 1}, c.mustGet())
		require.EqualValues(t, 1, c.home.store.Gets.Load())

		c.home.store.BeforeGet = func(context.Context) error { panic(http.ErrAbortHandler) }
		c.mustGet()
		require.EqualValues(t, 1, c.second.store.Gets.Load(), "a read is retried after a lost reply")
	})
}

// R8
func TestGetOfDeletedVideoIsNotRetried(t *testing.T) {
	inCluster(t, threeRegions, func(t *testing.T, c *cluster) {
		c.front.store.DB.SetVideoState("cat", storage.VideoDeleted)
		_, err := c.front.Get(t.Context(), "cat", c.user)
		require.Equal(t, &storage.VideoDeletedError{}, err)
		require.Zero(t, c.second.store.Gets.Load())
		outcomes := c.front.GetMany(t.Context(), c.user, []storage.VideoID{"dog", "cat"})
		require.Equal(t, []rpc.Outcome[storage.State]{{}, {Err: err}}, outcomes)
	})
}

func TestGetIsNotRetriedAfterOverload(t *testing.T) {
	inCluster(t, threeRegions, func(t *testing.T, c *cluster) {
		c.home.store.BeforeGet = func(context.Context) error { return &storage.OverloadedError{RetryAfter: time.Second} }
		_, err := c.front.Get(t.Context(), "cat", c.user)
		require.Equal(t, time.Second, requireErrorType[*storage.OverloadedError](t, err).RetryAfter)
		require.Zero(t, c.second.store.Gets.Load())
	})
}

// R11
func TestGetManyCallsEachRegionOnceAndConcurrently(t *testing.T) {
	inCluster(t, threeRegions, func(t *testing.T, c *cluster) {
		const readTime = 100 * time.Millisecond
		for _, n := range c.nodes {
			n.store.BeforeGet = func(context.Context) error { <-time.After(readTime); return nil }
		}
		began := time.Now()
		c.requireGetMany(t.Context(), "", nil)
		require.Equal(t, readTime, time.Since(began))
		require.Equal(t, []int64{1, 1, 1}, []int64{c.getsIn("here"), c.getsIn("near"), c.getsIn("far")})
		require.Contains(t, c.front.metrics(), `likewise_regions_forwarded_total{call="batch_get",outcome="served"} 2`)

		c.front.GetMany(t.Context(), "alice", []storage.VideoID{"cat"})
		require.EqualValues(t, 4, c.getsIn("here")+c.getsIn("near")+c.getsIn("far"), "one video needs one region")
	})
}

func TestGetManyFailsOver(t *testing.T) {
	t.Parallel()
	newerTopology := func(c *cluster) {
		c.eachNodeIn("near", func(n *node) { n.setTopology(testkit.Topology(c.t, 2, "here", "near", "far")) })
	}
	for name, tc := range map[string]struct {
		fault    func(*cluster)
		nearGets int64
	}{
		"one node stopped": {func(c *cluster) { c.nodes[1].stop() }, 1},
		"region stopped":   {func(c *cluster) { c.eachNodeIn("near", (*node).stop) }, 0},
		"region draining":  {func(c *cluster) { c.eachNodeIn("near", (*node).StartDraining) }, 0},
		"database down":    {func(c *cluster) { c.beforeGetIn("near", func(context.Context) error { return errUnavailable }) }, 2},
		"refresh fails":    {newerTopology, 0},
		"refresh succeeds": {func(c *cluster) { newerTopology(c); c.front.routes.newer = c.nodes[1].routes.Map() }, 1},
	} {
		runInCluster(t, name, threeRegions, func(t *testing.T, c *cluster) {
			tc.fault(c)
			c.requireGetMany(t.Context(), "", nil)
			require.Equal(t, tc.nearGets, c.getsIn("near"))
		})
	}
}

func TestGetManyFailsOnlyVideosOfFailedRegion(t *testing.T) {
	t.Parallel()
	runInCluster(t, "own database down", threeRegions, func(t *testing.T, c *cluster) {
		c.beforeGetIn("here", func(context.Context) error { return errUnavailable })
		c.requireGetMany(t.Context(), "here", errUnavailable)
	})
	runInCluster(t, "deadline", threeRegions, func(t *testing.T, c *cluster) {
		c.beforeGetIn("far", func(context.Context) error { <-time.After(time.Minute); return nil })
		ctx, cancel := context.WithTimeout(t.Context(), defaultHopTimeout/2)
		defer cancel()
		c.requireGetMany(ctx, "far", context.DeadlineExceeded)
	})
	runInCluster(t, "client cancels", threeRegions, func(t *testing.T, c *cluster) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Millisecond, cancel)
		ended := make(chan error, 1)
		c.beforeGetIn("far", func(ctx context.Context) error { ended <- hang(ctx); return ctx.Err() })
		c.requireGetMany(ctx, "far", context.Canceled)
		require.ErrorIs(t, <-ended, context.Canceled, "the peer stops reading")
		require.Zero(t, c.front.health.downCount.Load())
	})
}

func TestGetManyRecoversFromPanicInEachGoroutine(t *testing.T) {
	inCluster(t, threeRegions, func(t *testing.T, c *cluster) {
		c.isolateFront(testkit.Refuse) // the node that the test calls then reads for all regions itself
		c.front.store.BeforeGet = func(context.Context) error { panic("corrupt row") }
		videos := c.likeSomeVideos()
		outcomes := c.front.GetMany(t.Context(), "alice", videos)
		require.Len(t, outcomes, len(videos))
		for _, outcome := range outcomes {
			require.ErrorIs(t, outcome.Err, rpc.ErrPanic)
		}
	})
}
