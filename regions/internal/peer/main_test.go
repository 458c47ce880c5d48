package peer

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	_ "likewise/e2e/harness/fixedseed"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

var defaultHopTimeout = new(Config).hopTimeout()

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// guarded is true in normal test runs. TestWithoutGuards sets it to false while a safety check (see package
// guard) is switched off.
var guarded = true

// requireGuard asserts a condition ([holds]) that a safety check should guarantee; [promise] describes it in the
// failure message. If TestWithoutGuards has disabled the safety check, the condition must be false instead.
func requireGuard(t *testing.T, holds bool, promise string) {
	t.Helper()
	require.Equal(t, guarded, holds, promise)
}

var (
	// oneRegion and threeRegions list the region of each node in a cluster.
	oneRegion    = []routing.Region{"here", "here", "here"}
	threeRegions = []routing.Region{"here", "near", "near", "far", "far"}

	errUnavailable = &storage.UnavailableError{RetryAfter: time.Second, Cause: testkit.ErrDatabaseDown}
)

// node is a Router with its peer server.
type node struct {
	*Router
	routing.Node

	store        *testkit.Store
	routes       *refreshingRoutes
	server       *http.Server
	registry     *prometheus.Registry
	databaseDown atomic.Bool
	identity     atomic.Int64 // of the node's database
}

// refreshingRoutes is a fake source of routing maps. Its Refresh method replaces the current map with the field
// [newer].
type refreshingRoutes struct {
	testkit.Routes

	newer *routing.Map // nil: Refresh fails
}

func (r *refreshingRoutes) Refresh(context.Context, int64) (*routing.Map, error) {
	if r.newer == nil {
		return nil, testkit.ErrDatabaseDown
	}
	r.Set(r.newer)
	return r.newer, nil
}

// cluster is a group of nodes that share one database and one in-memory network.
type cluster struct {
	t       *testing.T
	ca      testkit.CA
	network *testkit.Network
	nodes   []*node
	front   *node // the first node, which the tests call

	// When the field [user] reacts to the video "cat", the node [front] forwards the write to the node [home].
	// If that fails, [front] tries the node [second] next, and itself last.
	user         storage.UserID
	home, second *node
}

// inCluster runs a test in fake time, with one node for each entry of regions.
func inCluster(t *testing.T, regions []routing.Region, test func(*testing.T, *cluster)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { <-time.After(time.Hour) }) // lets the remaining timers expire
		c := &cluster{t: t, ca: testkit.NewCA(t), network: testkit.NewNetwork(t)}
		db := testkit.NewDatabase()
		var entries []routing.Node
		for i, region := range regions {
			n := c.startNode(fmt.Sprint("n", i), region)
			n.store.DB = db
			c.nodes, entries = append(c.nodes, n), append(entries, n.Node)
		}
		routes := routing.NewMap(testkit.Topology(t, 1, slices.Compact(slices.Clone(regions))...), entries)
		for _, n := range c.nodes {
			n.routes.Set(routes)
		}
		c.front = c.nodes[0]
		for i := 0; c.user == ""; i++ {
			user := fmt.Sprint("user", i)
			if route := routes.Route(routing.SlotOf("cat", user)); route[len(route)-1] == c.front.Node {
				c.user, c.home, c.second = storage.UserID(user), c.nodes[slices.Index(entries, route[0])], c.nodes[slices.Index(entries, route[1])]
			}
		}
		test(t, c)
	})
}

// runInCluster runs inCluster as a subtest.
func runInCluster(t *testing.T, name string, regions []routing.Region, test func(*testing.T, *cluster)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { inCluster(t, regions, test) })
}

func (c *cluster) config(name string) *Config {
	return &Config{ReadTLS: c.ca.TLS(c.t, CertificateName), Dial: c.network.Dialer(name)}
}

func (c *cluster) startNode(name string, region routing.Region) *node {
	listener := c.network.Listen(name)
	n := &node{
		Node:  routing.Node{Name: name, Region: region, PeerAddr: listener.Addr().String(), State: routing.Ready},
		store: testkit.NewStore(), routes: &refreshingRoutes{}, registry: prometheus.NewRegistry(),
		server: &http.Server{ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)},
	}
	var err error
	n.Router, err = New(c.config(name), Deps{
		Node: name, Region: region, Routes: n.routes, Store: n.store, DatabaseDown: n.databaseDown.Load,
		Identity: func() string { return fmt.Sprint(n.identity.Load()) },
		OnCommit: func(storage.VideoID, storage.Result) {}, Deadline: 5 * time.Second, MaxDeadline: 30 * time.Second,
		Observer: rpc.NewObserver(zap.NewNop(), n.registry), Log: zap.NewNop(), Registerer: n.registry,
	})
	require.NoError(c.t, err)
	n.ConfigureServer(n.server)
	go func() { _ = n.server.ServeTLS(listener, "", "") }()
	go n.Run(c.t.Context())
	c.t.Cleanup(func() {
		n.Close()
		n.stop()
	})
	return n
}

// stop closes the node's listener and connections.
func (n *node) stop() {
	synctest.Wait()
	_ = n.server.Close()
	synctest.Wait()
}

// setTopology changes the topology in the node's map.
func (n *node) setTopology(topology routing.Topology) {
	n.routes.Set(routing.NewMap(topology, n.routes.Map().Nodes()))
}

func (n *node) metrics() string {
	synctest.Wait()
	page := httptest.NewRecorder()
	promhttp.HandlerFor(n.registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/", nil))
	return page.Body.String()
}

// like returns a user's like of the video "cat". The idempotency key may be empty.
func like(user storage.UserID, key string) storage.Set {
	return storage.Set{Slot: rpc.SlotOf("cat", user), Video: "cat", User: user, Desired: storage.Like, IdempotencyKey: key}
}

// set makes c.user like the video "cat", through the node c.front. The parameter key is the idempotency key, and
// may be empty.
func (c *cluster) set(key string) (storage.Result, error) {
	return c.front.Set(c.t.Context(), like(c.user, key))
}

func (c *cluster) mustSet(key string) storage.Result {
	c.t.Helper()
	result, err := c.set(key)
	require.NoError(c.t, err)
	return result
}

func (c *cluster) mustGet() storage.State {
	c.t.Helper()
	state, err := c.front.Get(c.t.Context(), "cat", c.user)
	require.NoError(c.t, err)
	return state
}

// requireSets asserts how many writes have reached the store of each of three nodes: the first forwarding target
// (c.home), the second (c.second), and the node that the tests call (c.front).
func (c *cluster) requireSets(home, second, front int64) {
	c.t.Helper()
	require.Equal(c.t, []int64{home, second, front},
		[]int64{c.home.store.Sets.Load(), c.second.store.Sets.Load(), c.front.store.Sets.Load()}, "writes at home, second, front")
}

// isolateFront applies a network fault to every link between c.front (the node that the tests call) and another
// node.
func (c *cluster) isolateFront(fault testkit.Fault) {
	for _, n := range c.nodes[1:] {
		c.network.Partition(c.front.Name, n.Name, fault)
	}
}

// resetConnections returns a store hook that breaks the connections between the node n and c.front, the node
// that the tests call.
func (c *cluster) resetConnections(n *node) func(context.Context, storage.Set) error {
	return func(context.Context, storage.Set) error {
		c.network.Reset(c.front.Name, n.Name)
		return nil
	}
}

// failWith returns a store hook that fails every write.
func failWith(err error) func(context.Context, storage.Set) error {
	return func(context.Context, storage.Set) error { return err }
}

// requireErrorType asserts that err wraps an error of type E, and returns that error.
func requireErrorType[E error](t *testing.T, err error) (found E) {
	t.Helper()
	require.ErrorAs(t, err, &found)
	return found
}
