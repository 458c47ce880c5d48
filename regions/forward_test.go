package regions

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/countcache"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

func (c cluster) set(t *testing.T, req *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error) {
	t.Helper()
	return c.front.as(t, c.user).SetReaction(t.Context(), req)
}

func (c cluster) requireSets(t *testing.T, home, second, front int64) {
	t.Helper()
	require.Equal(t, []int64{home, second, front},
		[]int64{c.home.store.Sets.Load(), c.second.store.Sets.Load(), c.front.store.Sets.Load()}, "sets at home, second, front")
}

// move gives the home node another address in everyone's map.
func (c cluster) move(t *testing.T, addr string) {
	t.Helper()
	entries := []routing.Node{c.home.routingNode(), c.second.routingNode(), c.front.routingNode()}
	entries[0].PeerAddr = addr
	c.front.routes.Put(t, 1, entries...)
}

// R40: any front door takes the call, and the home node commits it.
func TestAForwardedWrite(t *testing.T) {
	t.Parallel()
	c := startCluster(t, oneRegion)
	for _, n := range []*node{c.front, c.home} { // both have the video in their cache
		_, err := n.as(t, c.user).GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "cat"})
		require.NoError(t, err)
	}
	resp, err := c.set(t, withKey(like("cat"), "k1"))
	require.NoError(t, err)
	require.True(t, resp.GetChanged())
	require.EqualValues(t, 1, resp.GetVersion())
	require.EqualValues(t, 1, resp.GetCounts().GetLikes())
	require.True(t, resp.GetCountsIncludeChange())
	c.requireSets(t, 1, 0, 0)
	for _, n := range []*node{c.front, c.home} {
		require.Zero(t, n.Server.counts.Misses(countcache.Freshness{}, "cat"))
		cached, err := n.Server.counts.Get(t.Context(), "cat", countcache.Freshness{})
		require.NoError(t, err)
		require.EqualValues(t, 1, cached.Likes, "the shard is in the cache of home node and front door")
	}

	got, err := c.second.as(t, c.user).GetReaction(t.Context(), &likewisev1.GetReactionRequest{VideoId: "cat"})
	require.NoError(t, err)
	require.Equal(t, likewisev1.Reaction_LIKE, got.GetReaction())

	resp, err = c.set(t, withKey(like("cat"), "k1"))
	require.NoError(t, err)
	require.True(t, resp.GetChanged(), "the stored result, by way of another node")
	require.Contains(t, page(t, c.front.url("/metrics")), `likewise_regions_forwarded_total{call="set",outcome="served"} 2`)
}

func TestARefusedConnectionCostsOneTry(t *testing.T) {
	t.Parallel()
	c := startCluster(t, oneRegion)
	c.move(t, closedPort(t))
	_, err := c.set(t, like("cat"))
	require.NoError(t, err)
	c.requireSets(t, 0, 1, 0)
	require.EqualValues(t, 1, c.front.router.health.count(), "and none later")
}

func closedPort(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return l.Addr().String()
}

func TestWithNoOtherNodeThisOneCommits(t *testing.T) {
	t.Parallel()
	c := startCluster(t, oneRegion)
	require.NoError(t, c.home.stop())
	require.NoError(t, c.second.stop())
	_, err := c.set(t, like("cat"))
	require.NoError(t, err)
	c.requireSets(t, 0, 0, 1)
}

func TestALeavingNodeIsPassedBy(t *testing.T) {
	t.Parallel()
	c := startCluster(t, oneRegion)
	c.home.leaving.Store(true)
	_, err := c.set(t, like("cat"))
	require.NoError(t, err)
	c.requireSets(t, 0, 1, 0)
	require.Zero(t, c.front.router.health.count(), "it answers")
}

func TestANodeWhoseStoreWillNotIsPassedBy(t *testing.T) {
	t.Parallel()
	for _, refusal := range []error{storage.ErrClosing, storage.ErrStaleMap} {
		t.Run(refusal.Error(), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, oneRegion)
			will := func(context.Context, storage.Set) error { return refusal }
			c.home.store.BeforeSet = will
			_, err := c.set(t, like("cat"))
			require.NoError(t, err)
			c.requireSets(t, 1, 1, 0)

			c.second.store.BeforeSet, c.front.store.BeforeSet = will, will
			_, err = c.set(t, like("cat"))
			detailOf[*likewisev1.RetryAfter](t, requireCode(t, connect.CodeUnavailable, err))
		})
	}
}

// refreshingRoutes read the topology when they are told of a newer one.
type refreshingRoutes struct {
	testkit.Routes
	newer *routing.Map
}

func (r *refreshingRoutes) Refresh(context.Context, int64) (*routing.Map, error) {
	r.Set(r.newer)
	return r.newer, nil
}

func TestAStaleMap(t *testing.T) {
	t.Parallel()

	t.Run("is read anew, and the call goes on by it", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, oneRegion)
		newer := routing.NewMap(testkit.Topology(t, 2), c.front.routes.Map().Nodes())
		c.home.routes.Set(newer)
		routes := &refreshingRoutes{newer: newer}
		routes.Set(c.front.routes.Map())
		c.front.router.routes = routes
		_, err := c.set(t, like("cat"))
		require.NoError(t, err)
		c.requireSets(t, 1, 0, 0)
	})

	t.Run("that cannot be read anew leads to another node", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, oneRegion)
		c.home.routes.Set(routing.NewMap(testkit.Topology(t, 2), nil))
		_, err := c.set(t, like("cat"))
		require.NoError(t, err)
		c.requireSets(t, 0, 1, 0)
	})

	t.Run("of the node that is asked is no reason to refuse", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, oneRegion)
		c.front.routes.Set(routing.NewMap(testkit.Topology(t, 2), c.front.routes.Map().Nodes()))
		_, err := c.set(t, like("cat"))
		require.NoError(t, err)
		c.requireSets(t, 1, 0, 0)
	})
}

func TestRefusalsPassThrough(t *testing.T) {
	t.Parallel()
	for name, refusal := range map[string]error{
		"overload":         &storage.OverloadedError{RetryAfter: time.Second},
		"version mismatch": &storage.VersionMismatchError{Current: storage.State{Reaction: storage.Like, Version: 3}},
		"something broken": errDriver,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, oneRegion)
			c.home.store.BeforeSet = func(context.Context, storage.Set) error { return refusal }
			_, err := c.set(t, withKey(like("cat"), "k1"))
			want := rpc.ToConnect(&rpc.NothingChangedError{Cause: refusal})
			got := requireCode(t, want.Code(), err)
			require.Equal(t, want.Message(), got.Message())
			require.Equal(t, want.Meta().Get("Retry-After"), got.Meta().Get("Retry-After"))
			require.Len(t, got.Details(), 1)
			c.requireSets(t, 1, 0, 0)
		})
	}
}

func TestANodeWithoutItsDatabaseIsPassedByOnce(t *testing.T) {
	t.Parallel()
	away := func(context.Context, storage.Set) error {
		return &storage.UnavailableError{RetryAfter: time.Second, Cause: errDriver}
	}

	t.Run("the next one serves", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, oneRegion)
		c.home.store.BeforeSet = away
		_, err := c.set(t, like("cat"))
		require.NoError(t, err)
		c.requireSets(t, 1, 1, 0)
	})

	t.Run("a database that is away for all is not asked by all", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, oneRegion, func(cfg *Config, deps *Deps) {
			if cfg.Node == "a" { // the front
				deps.Silence = func() time.Duration { return time.Minute }
			}
		})
		c.home.store.BeforeSet, c.second.store.BeforeSet = away, away
		_, err := c.set(t, like("cat"))
		got := requireCode(t, connect.CodeUnavailable, err)
		require.Equal(t, time.Second, detailOf[*likewisev1.RetryAfter](t, got).GetDelay().AsDuration())
		c.requireSets(t, 1, 1, 0)
		require.Zero(t, c.front.store.Sets.Load(), "its own is silent")
	})

	t.Run("but by a node whose own answers", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, oneRegion)
		c.home.store.BeforeSet, c.second.store.BeforeSet = away, away
		_, err := c.set(t, like("cat"))
		require.NoError(t, err)
		c.requireSets(t, 1, 1, 1)
	})
}

// Where no database answers, a call asks some nodes for one, and not all.
func TestACallAsksFewNodesForADatabase(t *testing.T) {
	t.Parallel()
	regions := []routing.Region{"here", "near", "far", "beyond"}
	top, err := routing.NewTopology(1, routing.Contiguous(regions))
	require.NoError(t, err)
	var nodes []routing.Node
	for i := range 12 {
		nodes = append(nodes, routing.Node{Name: fmt.Sprint("n", i), Region: regions[i%4], State: routing.Ready})
	}
	r := router{node: "n0", region: "here", peers: &peerClient{}, health: newPeerHealth(), silent: func() bool { return true }}
	w := r.wayBy(routing.NewMap(top, nodes), "cat", "alice")
	asked := make(map[routing.Region]int)
	for node, ok := w.next(); ok; node, ok = w.next() {
		asked[node.Region]++
		if !w.detour(node, &storage.UnavailableError{}) {
			break
		}
	}
	sum := 0
	for region, n := range asked {
		require.LessOrEqual(t, n, detoursOfARegion, "%s", region)
		sum += n
	}
	require.Equal(t, detours+1, sum)
}

// R43: a node whose own database is silent sends calls to others, and refuses what
// others send at once.
func TestANodeWithASilentDatabaseSendsCallsElsewhere(t *testing.T) {
	t.Parallel()
	silent := make(map[string]*atomic.Bool)
	for _, name := range []string{"a", "b", "c"} {
		silent[name] = &atomic.Bool{}
	}
	c := startCluster(t, oneRegion, func(cfg *Config, deps *Deps) {
		mine := silent[cfg.Node]
		deps.Silence = func() time.Duration {
			if mine.Load() {
				return time.Minute
			}
			return 0
		}
	})
	silent[c.home.name].Store(true)
	_, err := c.set(t, like("cat"))
	require.NoError(t, err)
	c.requireSets(t, 0, 1, 0)
	_, err = c.home.as(t, c.user).SetReaction(t.Context(), like("dog"))
	require.NoError(t, err)
	require.Zero(t, c.home.store.Sets.Load(), "it passes on what it is home to")
	_, err = c.home.as(t, c.user).GetReaction(t.Context(), &likewisev1.GetReactionRequest{VideoId: "cat"})
	require.NoError(t, err)
	require.Zero(t, c.home.store.Gets.Load())
	require.Zero(t, c.front.router.health.count(), "it answers")

	for _, all := range silent {
		all.Store(true)
	}
	_, err = c.set(t, like("cat"))
	detailOf[*likewisev1.RetryAfter](t, requireCode(t, connect.CodeUnavailable, err))
}

func TestANodeThatHadNoTimeIsPassedBy(t *testing.T) {
	t.Parallel()
	c := startCluster(t, oneRegion)
	c.home.store.BeforeSet = func(context.Context, storage.Set) error { return context.DeadlineExceeded }
	_, err := c.set(t, like("cat"))
	require.NoError(t, err, "it says that it changed nothing")
	c.requireSets(t, 1, 1, 0)
}

func TestGetReactionAcrossRegions(t *testing.T) {
	t.Parallel()

	t.Run("goes through the serving region", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, oneRegion, away)
		_, err := c.front.as(t, c.user).GetReaction(t.Context(), &likewisev1.GetReactionRequest{VideoId: "cat"})
		require.NoError(t, err)
		require.EqualValues(t, 1, c.home.store.Gets.Load())
	})

	t.Run("is repeated at will", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, oneRegion, away)
		c.home.store.BeforeGet = func(context.Context) error { panic(http.ErrAbortHandler) }
		_, err := c.front.as(t, c.user).GetReaction(t.Context(), &likewisev1.GetReactionRequest{VideoId: "cat"})
		require.NoError(t, err)
		require.EqualValues(t, 1, c.second.store.Gets.Load())
	})

	t.Run("ends with its deadline", func(t *testing.T) {
		t.Parallel()
		c := startCluster(t, oneRegion, away, func(cfg *Config, _ *Deps) { cfg.Deadline = 100 * time.Millisecond })
		hang := func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }
		c.home.store.BeforeGet, c.second.store.BeforeGet, c.front.store.BeforeGet = hang, hang, hang
		_, err := c.front.as(t, c.user).GetReaction(t.Context(), &likewisev1.GetReactionRequest{VideoId: "cat"})
		requireOnlyCode(t, connect.CodeDeadlineExceeded, err)
	})
}

// away puts the front node "a" into a region that is home to no slot, and so
// last in every route.
func away(cfg *Config, _ *Deps) {
	if cfg.Node == "a" {
		cfg.Region = "there"
	}
}
