package membership

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/routing"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// eventually is the timeout for waiting until gossip has reached all nodes. It is long because a broadcast goes to
// random nodes and can miss one. That node catches up only at a later periodic exchange of member lists.
const eventually = 3 * time.Minute

var (
	testKey  = bytes.Repeat([]byte{7}, 32)
	otherKey = bytes.Repeat([]byte{8}, 16)
)

// newTopology returns a topology of the given regions, by default a, b and c.
func newTopology(t *testing.T, epoch int64, regions ...routing.Region) routing.Topology {
	t.Helper()
	if len(regions) == 0 {
		regions = []routing.Region{"a", "b", "c"}
	}
	topology, err := routing.NewTopology(epoch, routing.Contiguous(regions))
	require.NoError(t, err)
	return topology
}

// database is a fake source of the topology. Reads fail while it holds no topology.
type database struct {
	topology atomic.Pointer[routing.Topology]
	reads    atomic.Int64
}

func newDatabase(t routing.Topology) *database {
	db := new(database)
	db.set(t)
	return db
}

func (db *database) set(t routing.Topology) { db.topology.Store(&t) }
func (db *database) fail()                  { db.topology.Store(nil) }

func (db *database) read(context.Context) (routing.Topology, error) {
	db.reads.Add(1)
	if t := db.topology.Load(); t != nil {
		return *t, nil
	}
	return routing.Topology{}, errors.New("connection refused")
}

// testCluster runs nodes with their production timing, on an in-memory network and in fake time.
type testCluster struct {
	*network
	t     *testing.T
	db    *database
	nodes []*testNode
}

// runCluster runs test in a synctest bubble, and then stops all nodes.
func runCluster(t *testing.T, test func(*testing.T, *testCluster)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{network: newNetwork(), t: t, db: newDatabase(newTopology(t, 1))}
		defer c.stop()
		test(t, c)
	})
}

func (c *testCluster) stop() {
	for _, n := range c.nodes {
		n.cancel()
	}
	for _, n := range c.nodes {
		if err := n.stop(); err != nil && !n.exitExpected {
			c.t.Errorf("%s: Run returned %v", n.addr, err)
		}
	}
	<-time.After(time.Minute) // memberlist's probes in flight outlive its shutdown
}

// advance lets fake time pass.
func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// nodeSpec configures a test node, which starts in the state Ready. Only the field [name] is required. The first
// letter of the name is the node's region.
type nodeSpec struct {
	name        string
	incarnation uint64
	addr        string
	seeds       []string
	key         []byte
	secondKey   []byte
	db          *database
	alive       memberlist.AliveDelegate
}

// testNode is a running Gossip.
type testNode struct {
	*Gossip
	t            *testing.T
	spec         nodeSpec
	addr         string
	transport    *transport
	logs         *observer.ObservedLogs
	cancel       context.CancelFunc
	done         chan struct{} // closed when err is set
	err          error
	exitExpected bool
}

func (c *testCluster) start(spec nodeSpec) *testNode {
	c.t.Helper()
	spec.incarnation, spec.db = max(spec.incarnation, 1), cmp.Or(spec.db, c.db)
	if spec.addr == "" {
		spec.addr = c.newAddr()
	}
	if spec.key == nil {
		spec.key = testKey
	}
	core, logs := observer.New(zapcore.InfoLevel)
	g, err := NewGossip(GossipConfig{
		Self: routing.Node{
			Name: spec.name, Region: routing.Region(spec.name[:1]), PeerAddr: "peer-" + spec.addr,
			Incarnation: spec.incarnation, State: routing.Ready,
		},
		BindAddr: spec.addr, Seeds: spec.seeds, Key: spec.key, SecondKey: spec.secondKey,
		Topology: spec.db.read, Initial: *spec.db.topology.Load(), Log: zap.New(core),
	})
	require.NoError(c.t, err)
	transport := c.listen(spec.addr)
	g.testHooks = testHooks{dial: transport.dial, configure: func(conf *memberlist.Config) {
		conf.Transport, conf.Alive = transport, spec.alive
		conf.EnableCompression = false // compression is slow, and would hide unencrypted text
	}}
	n := runNode(c.t, g)
	n.spec, n.transport, n.logs = spec, transport, logs
	c.nodes = append(c.nodes, n)
	return n
}

// startAll starts one node for each name, and waits until all have passed their startup checks and see each other
// as ready. Each node has all nodes as seeds, including itself.
func (c *testCluster) startAll(names ...string) []*testNode {
	c.t.Helper()
	var addrs []string
	for range names {
		addrs = append(addrs, c.newAddr())
	}
	var nodes []*testNode
	for i, name := range names {
		nodes = append(nodes, c.start(nodeSpec{name: name, addr: addrs[i], seeds: addrs}))
	}
	advance(admissionPeriod + time.Second)
	awaitAll(nodes, eventually, hasReady(len(nodes)))
	return nodes
}

// restart starts a new process with the name, address and seeds of n.
func (c *testCluster) restart(n *testNode, incarnation uint64) *testNode {
	spec := n.spec
	spec.incarnation = incarnation
	return c.start(spec)
}

func runNode(t *testing.T, g *Gossip) *testNode {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	n := &testNode{Gossip: g, t: t, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(n.done)
		defer cancel()
		n.err = g.Run(ctx)
	}()
	var err error
	if n.addr, err = g.Addr(ctx); err != nil {
		require.NoError(t, n.stop())
	}
	return n
}

// stop cancels Run and returns its error.
func (n *testNode) stop() error {
	n.cancel()
	<-n.done
	return n.err
}

// kill disconnects the node without notifying the other nodes.
func (n *testNode) kill() { _ = n.transport.Shutdown() }

// awaitExit waits until Run returns by itself, and returns its error.
func (n *testNode) awaitExit() error {
	n.t.Helper()
	n.exitExpected = true
	select {
	case <-n.done:
	case <-time.After(20 * time.Second):
		n.t.Fatalf("%s is still running; its map has %+v", n.addr, n.Map().Nodes())
	}
	return n.err
}

// awaitAll waits until the predicate [ok] has been true at least once on each node. It fails the test if the whole
// wait takes longer than [limit].
func awaitAll(nodes []*testNode, limit time.Duration, ok func(*snapshot) bool) {
	t := nodes[0].t
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	for _, n := range nodes {
		_, err := n.await(ctx, ok)
		require.NoError(t, err, "%s has the map %+v", n.addr, n.Map().Nodes())
	}
}

// holdsAlways watches the nodes in the background, and fails the test if the predicate [ok] becomes false on any
// node. Call the returned function to stop watching.
func holdsAlways(nodes []*testNode, ok func(*snapshot) bool) (stop func()) {
	ctx, cancel := context.WithCancel(nodes[0].t.Context())
	var watchers sync.WaitGroup
	for _, n := range nodes {
		watchers.Go(func() {
			if s, err := n.await(ctx, func(s *snapshot) bool { return !ok(s) }); err == nil {
				n.t.Errorf("%s had the map %+v", n.addr, s.routes.Nodes())
			}
		})
	}
	return func() {
		cancel()
		watchers.Wait()
	}
}

func hasReady(count int) func(*snapshot) bool {
	return func(s *snapshot) bool { return len(s.routes.Route(0)) == count }
}

// lists returns a predicate: does a snapshot's routing map contain node n in the wanted state? The incarnation and
// the address must match too.
func lists(n *testNode, want routing.State) func(*snapshot) bool {
	node := n.cfg.Self
	node.State = want
	return func(s *snapshot) bool { return slices.Contains(s.routes.Nodes(), node) }
}

// listsAsLeft is like lists, for a dead node that announced its shutdown.
func listsAsLeft(n *testNode) func(*snapshot) bool {
	node := n.cfg.Self
	node.State, node.Left = routing.Dead, true
	return func(s *snapshot) bool { return slices.Contains(s.routes.Nodes(), node) }
}

func (n *testNode) logCount(snippet string) int { return n.logs.FilterMessageSnippet(snippet).Len() }
