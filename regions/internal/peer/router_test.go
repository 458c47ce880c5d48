package peer

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

// No write in this test has an idempotency key. So the Router may try the next node only if it is certain that
// the previous node did not apply the write.
func TestSetTriesNextNodeIfNotApplied(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		fault               func(*cluster)
		home, second, front int64 // the writes that reach each store
		markedDown          int64
	}{
		"no fault":           {fault: func(*cluster) {}, home: 1},
		"connection refused": {fault: func(c *cluster) { c.home.stop() }, second: 1, markedDown: 1},
		"all peers stopped":  {fault: func(c *cluster) { c.home.stop(); c.second.stop() }, front: 1, markedDown: 2},
		"draining":           {fault: func(c *cluster) { c.home.StartDraining() }, second: 1},
		"database down":      {fault: func(c *cluster) { c.home.databaseDown.Store(true) }, second: 1},
		"store closing":      {fault: func(c *cluster) { c.home.store.BeforeSet = failWith(storage.ErrClosing) }, home: 1, second: 1},
		"store's map stale":  {fault: func(c *cluster) { c.home.store.BeforeSet = failWith(storage.ErrStaleMap) }, home: 1, second: 1},
		"store timed out":    {fault: func(c *cluster) { c.home.store.BeforeSet = failWith(context.DeadlineExceeded) }, home: 1, second: 1},
		"store unavailable":  {fault: func(c *cluster) { c.home.store.BeforeSet = failWith(errUnavailable) }, home: 1, second: 1},
		"two stores unavailable": {home: 1, second: 1, front: 1, fault: func(c *cluster) {
			c.home.store.BeforeSet, c.second.store.BeforeSet = failWith(errUnavailable), failWith(errUnavailable)
		}},
		"peer's topology older":                {fault: func(c *cluster) { c.front.setTopology(testkit.Topology(c.t, 2)) }, home: 1},
		"peer's topology newer, refresh fails": {fault: func(c *cluster) { c.home.setTopology(testkit.Topology(c.t, 2)) }, second: 1},
		"peer's topology newer, refresh succeeds": {home: 1, fault: func(c *cluster) {
			c.home.setTopology(testkit.Topology(c.t, 2))
			c.front.routes.newer = c.home.routes.Map()
		}},
		"peers use another database": {front: 1, fault: func(c *cluster) {
			c.home.setTopology(testkit.Topology(c.t, 1).From("another database"))
			c.second.routes.Set(c.home.routes.Map())
		}},
	} {
		runInCluster(t, name, oneRegion, func(t *testing.T, c *cluster) {
			tc.fault(c)
			c.mustSet("")
			c.requireSets(tc.home, tc.second, tc.front)
			require.Equal(t, tc.markedDown, c.front.health.downCount.Load())
		})
	}
}

// R46
func TestPeersRefuseCallsOfNodeWithAnotherPrimary(t *testing.T) {
	inCluster(t, threeRegions, func(t *testing.T, c *cluster) {
		c.front.identity.Store(1)
		c.mustSet("")
		_, err := c.front.Get(t.Context(), "cat", c.user)
		require.NoError(t, err)

		requireGuard(t, c.front.store.Sets.Load() == 1, "the write stays in the receiving node's database")
		requireGuard(t, c.front.store.Gets.Load() == 1, "the read comes from the receiving node's database")
	})
}

func TestSetIsUnavailableIfNoNodeAccepts(t *testing.T) {
	t.Parallel()
	for _, failure := range []error{storage.ErrClosing, storage.ErrStaleMap, errUnavailable} {
		runInCluster(t, failure.Error(), oneRegion, func(t *testing.T, c *cluster) {
			for _, n := range c.nodes {
				n.store.BeforeSet = failWith(failure)
			}
			_, err := c.set("")
			require.Positive(t, requireErrorType[*storage.UnavailableError](t, err).RetryAfter)
			require.NotErrorIs(t, err, storage.ErrOutcomeUnknown)
			c.requireSets(1, 1, 1)
		})
	}
}

func TestSetReturnsRejectionWithoutRetry(t *testing.T) {
	t.Parallel()
	for name, rejection := range map[string]error{
		"overload":         &storage.OverloadedError{RetryAfter: time.Second},
		"version mismatch": &storage.VersionMismatchError{Current: storage.State{Reaction: storage.Like, Version: 3}},
		"internal error":   testkit.ErrDatabaseDown,
	} {
		runInCluster(t, name, oneRegion, func(t *testing.T, c *cluster) {
			c.home.store.BeforeSet = failWith(rejection)
			_, err := c.set("k1")
			want, got := rpc.ToConnect(&rpc.NothingChangedError{Cause: rejection}), rpc.ToConnect(err)
			require.Equal(t, want.Error(), got.Error())
			require.Equal(t, want.Meta(), got.Meta())
			c.requireSets(1, 0, 0)
		})
	}
}

// R43
func TestRouterForwardsWhileOwnDatabaseIsDown(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		c.home.databaseDown.Store(true)
		c.home.identity.Store(1) // the node has missed a failover
		_, err := c.home.Set(t.Context(), like(c.user, ""))
		require.NoError(t, err)
		_, err = c.home.Get(t.Context(), "cat", c.user)
		require.NoError(t, err)
		require.Zero(t, c.home.store.Gets.Load())

		c.second.databaseDown.Store(true)
		c.front.databaseDown.Store(true)
		_, err = c.set("")
		require.Positive(t, requireErrorType[*storage.UnavailableError](t, err).RetryAfter)
		c.requireSets(0, 1, 0)
	})
}

func TestSetLimitsAttemptsWhenNodesReportDatabaseUnavailable(t *testing.T) {
	regions := slices.Concat([]routing.Region{"here"}, slices.Repeat([]routing.Region{"a"}, 3), slices.Repeat([]routing.Region{"b"}, 3), slices.Repeat([]routing.Region{"c"}, 3))
	inCluster(t, regions, func(t *testing.T, c *cluster) {
		c.front.databaseDown.Store(true)
		for _, n := range c.nodes {
			n.store.BeforeSet = failWith(errUnavailable)
		}
		_, err := c.set("")
		require.Positive(t, requireErrorType[*storage.UnavailableError](t, err).RetryAfter)
		byRegion, total := make(map[routing.Region]int64), int64(0)
		for _, n := range c.nodes {
			byRegion[n.Region] += n.store.Sets.Load()
			total += n.store.Sets.Load()
			require.LessOrEqual(t, byRegion[n.Region], int64(maxUnavailablePerRegion))
		}
		require.EqualValues(t, maxUnavailable, total)
	})
}

// lostReplies are the ways in which the home node's reply to a write can get lost.
var lostReplies = map[string]func(*cluster){
	"node hangs before the commit": func(c *cluster) { c.home.store.BeforeSet = testkit.Hang },
	"node hangs after the commit":  func(c *cluster) { c.home.store.AfterSet = testkit.Hang },
	"connection breaks":            func(c *cluster) { c.home.store.AfterSet = c.resetConnections(c.home) },
}

func TestSetWithoutKeyIsNotRetriedAfterLostReply(t *testing.T) {
	t.Parallel()
	for name, loseReply := range lostReplies {
		runInCluster(t, name, oneRegion, func(t *testing.T, c *cluster) {
			loseReply(c)
			_, err := c.set("")
			requireGuard(t, errors.Is(err, storage.ErrOutcomeUnknown), "the outcome is unknown")
			requireGuard(t, c.second.store.Sets.Load()+c.front.store.Sets.Load() == 0, "no other node gets the write")
		})
	}
}

// R44: on a loaded machine, a commit can outlast the hop timeout while slots move between nodes.
func TestSetWaitsForSlowPeerButNotForDeadPeer(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		c.home.store.AfterSet = func(ctx context.Context, set storage.Set) error {
			<-time.After(2 * defaultHopTimeout)
			if ctx.Err() == nil || set.AwaitCommit == nil { // only the wait for the COMMIT may be extended
				return storage.ErrOutcomeUnknown
			}
			return nil
		}
		c.mustSet("")

		time.AfterFunc(maxBatchDelay, func() { _ = c.home.server.Shutdown(t.Context()) })
		c.mustSet("") // the home node drains during this write
		c.mustSet("") // connects to the second node

		c.isolateFront(testkit.BlackHole)
		began := time.Now()
		_, err := c.set("")
		require.ErrorIs(t, err, storage.ErrOutcomeUnknown)
		require.Equal(t, defaultHopTimeout, time.Since(began))
	})
}

// R9: an undo beyond the quota stores no key, so a late copy could remove a newer reaction.
func TestSetWithUnstoredKeyIsNotRetried(t *testing.T) {
	t.Parallel()
	require.False(t, mayRetry(storage.Set{IdempotencyKey: "k1", OverLimit: storage.Usage{Key: true}}))
}

func TestSetWithKeyIsRetriedAfterLostReply(t *testing.T) {
	t.Parallel()
	for name, loseReply := range lostReplies {
		runInCluster(t, name, oneRegion, func(t *testing.T, c *cluster) {
			loseReply(c)
			result := c.mustSet("k1")
			require.True(t, result.Changed)
			require.EqualValues(t, 1, result.Version, "the write takes effect once")
			c.requireSets(1, 1, 0)
		})
	}
}

func TestSetReportsUnknownOutcomeIfRetryAfterLostReplyIsRejected(t *testing.T) {
	t.Parallel()
	for name, rejection := range map[string]error{
		"version mismatch": &storage.VersionMismatchError{Current: storage.State{Reaction: storage.Like, Version: 1}},
		"key reused":       &storage.KeyReusedError{Key: "k1"},
		"video disabled":   &storage.VideoStateError{State: storage.VideoDisabled},
		"overload":         &storage.OverloadedError{RetryAfter: time.Second},
		"no database":      errUnavailable,
	} {
		runInCluster(t, name, oneRegion, func(t *testing.T, c *cluster) {
			c.home.store.AfterSet, c.second.store.BeforeSet = c.resetConnections(c.home), failWith(rejection)
			_, err := c.set("k1")
			requireGuard(t, errors.Is(err, storage.ErrOutcomeUnknown), "the outcome is unknown")
			c.requireSets(1, 1, 0)
		})
	}
}

func TestSetReportsUnknownOutcomeIfAllRepliesAreLost(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		c.home.store.AfterSet, c.second.store.AfterSet = c.resetConnections(c.home), c.resetConnections(c.second)
		c.front.store.BeforeSet = failWith(storage.ErrClosing)
		_, err := c.set("k1")
		require.ErrorIs(t, err, storage.ErrOutcomeUnknown)
		c.requireSets(1, 1, 1)
	})
}

// When a connection breaks, net/http must not resend the requests that were in flight, because the peer could
// then apply a write twice.
func TestSetIsNotResentAfterConnectionBreaks(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		const writes = 20
		c.mustSet("")
		c.home.store.BeforeSet = testkit.Hang
		var callers sync.WaitGroup
		var unknownOutcomes atomic.Int64
		for range writes {
			callers.Go(func() {
				if _, err := c.set(""); errors.Is(err, storage.ErrOutcomeUnknown) {
					unknownOutcomes.Add(1)
				}
			})
		}
		<-time.After(2 * maxBatchDelay)
		c.requireSets(1+writes, 0, 0)
		c.network.Reset(c.front.Name, c.home.Name)
		callers.Wait()
		require.EqualValues(t, 1+writes, c.home.store.Sets.Load())
		requireGuard(t, unknownOutcomes.Load() == writes && c.second.store.Sets.Load() == 0, "no write is sent twice")
	})
}

func TestRouterSkipsPeerUntilProbeSucceeds(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		c.mustSet("k1")
		c.network.Partition(c.front.Name, c.home.Name, testkit.BlackHole)
		began := time.Now()
		c.mustSet("k2")
		c.mustSet("")
		require.Equal(t, defaultHopTimeout, time.Since(began), "only the first write waits for the home node")
		c.requireSets(1, 2, 0)
		require.Contains(t, c.front.metrics(), "likewise_regions_peers_avoided 1")

		c.network.Partition(c.front.Name, c.home.Name, testkit.Healthy)
		<-time.After(defaultHopTimeout + 2*probeInterval)
		c.mustSet("")
		c.requireSets(2, 2, 0)
	})
}

func TestSetThroughProxyTriesNextNodeIfProxyCannotConnect(t *testing.T) {
	inCluster(t, oneRegion, func(t *testing.T, c *cluster) {
		cfg, deps := c.config(c.front.Name), c.front.deps
		cfg.Proxy, deps.Registerer = c.startProxy(), nil
		router, err := New(cfg, deps)
		require.NoError(t, err)
		defer router.Close()
		c.isolateFront(testkit.Refuse)
		c.home.stop() // the proxy replies 502, so the write was certainly not sent
		_, err = router.Set(t.Context(), like(c.user, ""))
		require.NoError(t, err)
		c.requireSets(0, 1, 0)
		synctest.Wait()
	})
}

// startProxy starts an HTTP proxy that supports only CONNECT.
func (c *cluster) startProxy() *url.URL {
	listener := c.network.Listen("proxy")
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		target, err := c.network.Dialer("proxy")(r.Context(), "tcp", r.Host)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer target.Close()
		conn, _, _ := http.NewResponseController(w).Hijack() // cannot fail over HTTP/1.1
		defer conn.Close()
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(conn, target) }()
		_, _ = io.Copy(target, conn)
	})}
	go func() { _ = server.Serve(listener) }()
	c.t.Cleanup(func() { _ = server.Close() })
	return &url.URL{Scheme: "http", Host: listener.Addr().String()}
}
