package runner

import (
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/workload"
	"likewise/e2e/check/stored"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/e2e/internal/netsim"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

const (
	// PrimaryRegion is the region of the PostgreSQL primary.
	PrimaryRegion = "eu"
	// PrimaryHost is the primary's host in the simulated network.
	PrimaryHost = "primary"
)

// Regions returns all regions.
func Regions() []string { return []string{PrimaryRegion, "us", "ap"} }

// StandbyRegions returns the regions that have a standby.
func StandbyRegions() []string { return Regions()[1:] }

// StandbyHost returns the host of a region's standby.
func StandbyHost(region string) string { return region + "-standby" }

// ClientHost returns the host of a region's workload clients.
func ClientHost(region string) string { return region + "-clients" }

func proxyHost(node string) string { return node + "-database" }

func nodeNames(region string) []string { return []string{region + "-1", region + "-2"} }

// ClusterConfig lists the differences between a scenario's cluster and the default cluster.
type ClusterConfig struct {
	// SynchronousReplication makes each commit wait for one standby.
	SynchronousReplication bool
	// SmallDisk puts the primary's data on a disk that a scenario can fill.
	SmallDisk bool
	// ProxiedDatabase puts a proxy between each node and the primary. See [Cluster.Proxy].
	ProxiedDatabase bool
	// ConfigureNodes, if not nil, changes the nodes' binaries, flags or environment.
	ConfigureNodes func(testing.TB, *cluster.Config)
}

// Cluster is a [testcluster.Cluster] with a simulated network, a primary and standbys.
type Cluster struct {
	*testcluster.Cluster
	// Network connects all hosts.
	Network *netsim.Network

	config    *ClusterConfig // nil for the default cluster
	lifetime  *lifetime
	dir       string // holds the logs
	primary   *postgres.Server
	standbys  map[string]*postgres.Standby // by region
	proxies   map[string]*pgproxy.Proxy    // by node name
	clients   map[string]*http.Client      // by region
	changeLog changeLogVerifier
}

// lifetime is a testing.TB that postpones its cleanups until [lifetime.end] is called. A cluster that is started with
// it keeps running after the current subtest, so the next scenario can reuse the cluster.
type lifetime struct {
	testing.TB
	cleanups []func()
	failed   bool // a scenario or the final drain failed on the cluster
}

func (l *lifetime) Cleanup(f func()) { l.cleanups = append(l.cleanups, f) }
func (l *lifetime) Failed() bool     { return l.failed }

// end runs the registered cleanups in reverse order. The cleanups report failures to the given test, because the
// subtest that registered them may have ended.
func (l *lifetime) end(t testing.TB) {
	l.TB = t
	for _, cleanup := range l.cleanups {
		defer cleanup() // runs even if another cleanup stops the test
	}
}

func (c *Cluster) start(options Options) {
	t := c.lifetime
	config := ClusterConfig{}
	if c.config != nil {
		config = *c.config
	}

	c.makeDir(t)
	c.startNetwork(t, config, options.Seed)
	c.startDatabases(t, config)

	nodes := cluster.Config{
		Regions:       Regions(),
		HostOf:        c.hostOf,
		Counting:      options.Counting,
		Dir:           filepath.Join(c.dir, "nodes"),
		DatabaseURL:   c.socketURL(t),
		DatabaseURLOf: func(node string) string { return c.nodeURL(t, node) },
		FollowerURLOf: c.standbyURL,
		// Tombstones and change log entries expire quickly, so that scenarios also exercise the jobs that delete them.
		// Idempotency keys last longer than a scenario, because a node must recognize any request that a client
		// repeats.
		Env:          []string{"LIKEWISE_TOMBSTONE_LIFETIME=10s", "LIKEWISE_CHANGES_RETENTION=40s", "LIKEWISE_IDEMPOTENCY_LIFETIME=3m"},
		StartTimeout: 90 * time.Second,
	}
	if config.ConfigureNodes != nil {
		config.ConfigureNodes(t, &nodes)
	}

	c.Cluster = testcluster.StartWithProductDefaults(t, nodes)
	require.NoError(t, stored.KeepDeletedChanges(t.Context(), nodes.DatabaseURL))
	t.Cleanup(c.drainNodes)
}

// drainNodes sends SIGTERM to all nodes, and checks that each node exits with status 0.
// After a failed scenario it does nothing, and a later cleanup kills the nodes.
func (c *Cluster) drainNodes() {
	t := c.lifetime
	if t.failed {
		return
	}

	c.HTTP.CloseIdleConnections() // a draining node waits for its clients to disconnect
	for _, client := range c.clients {
		client.CloseIdleConnections()
	}

	ForEach(c.Nodes(), func(n *cluster.Node) { assert.NoError(t, n.Terminate(context.WithoutCancel(t.Context()))) })
	for _, n := range c.Nodes() {
		if !assert.NoError(t, n.Err(), "the exit of %s", n.Name()) {
			t.failed = true // keeps the logs
		}
	}
}

func (c *Cluster) makeDir(t testing.TB) {
	var err error
	c.dir, err = os.MkdirTemp("", "likewise-scenarios-") //nolint:usetesting // the folder must survive a failed test
	require.NoError(t, err)

	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the logs and the history are in %s", c.dir)
		} else {
			os.RemoveAll(c.dir)
		}
	})
}

func (c *Cluster) startNetwork(t testing.TB, config ClusterConfig, seed uint64) {
	hosts := []netsim.HostConfig{{Name: PrimaryHost, Region: PrimaryRegion}}
	for _, region := range Regions() {
		hosts = append(hosts, netsim.HostConfig{Name: ClientHost(region), Region: region, InHarness: true})
		if region != PrimaryRegion {
			hosts = append(hosts, netsim.HostConfig{Name: StandbyHost(region), Region: region})
		}
		for _, node := range nodeNames(region) {
			hosts = append(hosts, netsim.HostConfig{Name: node, Region: region})
			if config.ProxiedDatabase {
				hosts = append(hosts, netsim.HostConfig{Name: proxyHost(node), InHarness: true, ProxyFor: PrimaryHost})
			}
		}
	}

	var err error
	c.Network, err = netsim.Open(t.Context(), netsim.Config{Hosts: hosts, RTT: 40 * time.Millisecond, Seed: seed})
	require.NoError(t, err)

	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	var router sync.WaitGroup
	router.Go(func() { err = c.Network.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		router.Wait()
		assert.NoError(t, err)
		assert.NoError(t, c.Network.Close())
	})

	c.clients = map[string]*http.Client{}
	for _, region := range Regions() {
		transport := &http.Transport{DialContext: c.dialer(ClientHost(region)).DialContext, MaxIdleConnsPerHost: 512, DisableCompression: true}
		c.clients[region] = &http.Client{Transport: transport}
		t.Cleanup(transport.CloseIdleConnections)
	}
}

func (c *Cluster) dialer(host string) *net.Dialer {
	dialer := c.Network.Dialer(host)
	dialer.Timeout = 5 * time.Second // a cut link drops packets without an error
	return dialer
}

func (c *Cluster) hostOf(node string) cluster.Host {
	return cluster.Host{Addr: c.Network.Addr(node), Within: c.Network.Within(node), Dial: c.dialer(netsim.Harness).DialContext}
}

func (c *Cluster) regionClient(region string) *http.Client { return c.clients[region] }

func (c *Cluster) workloadRegions() (regions []workload.Region) {
	for _, name := range Regions() {
		region := workload.Region{Name: name, NodeNames: nodeNames(name)}
		for _, n := range c.NodesIn(name) {
			region.Addrs = append(region.Addrs, n.Addr())
			region.OpsAddrs = append(region.OpsAddrs, n.OpsAddr())
		}
		regions = append(regions, region)
	}
	return regions
}

// awaitServing waits until the cluster is healthy, every node commits a new like, and every standby has replayed these likes.
func (c *Cluster) awaitServing(t testing.TB) {
	const video = "healthcheck"
	c.AwaitHealthy(t)

	recorder := c.NewRecorder(t)
	for _, n := range c.Nodes() {
		like := testcluster.Set(workload.Key{Video: video, User: storage.UserID(rand.Text())}, storage.Like)
		wait.Until(t, n.Name()+" accepts a write", func() bool { return recorder.Do(t.Context(), n, like).Outcome == workload.OK })
	}

	written := time.Now() // the primary runs on this machine, so it has the same clock
	for _, n := range c.NodesOutside(PrimaryRegion) {
		wait.Until(t, n.Name()+" shows fresh counts from its standby", func() bool {
			reply, err := c.Client(n).GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: video})
			counts := reply.GetCounts()
			return err == nil && counts.GetSource() == likewisev1.CountSource_FOLLOWER && IsFresh(counts) && counts.GetAsOf().AsTime().After(written)
		})
	}
}

// IsFresh reports whether counts are less than 2 s old, as they are in a healthy cluster.
func IsFresh(counts *likewisev1.Counts) bool {
	return time.Since(counts.GetAsOf().AsTime()) < 2*time.Second
}

// NodesIn returns the nodes of a region.
func (c *Cluster) NodesIn(region string) []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes()), func(n *cluster.Node) bool { return n.Region() != region })
}

// NodesOutside returns the nodes of all other regions.
func (c *Cluster) NodesOutside(region string) []*cluster.Node {
	return c.NodesExcept(c.NodesIn(region)...)
}

// NodesExcept returns all nodes except the given nodes.
func (c *Cluster) NodesExcept(excluded ...*cluster.Node) []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes()), func(n *cluster.Node) bool { return slices.Contains(excluded, n) })
}

// Names returns the names of nodes. A node's name is also the name of its host.
func Names(nodes []*cluster.Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Name())
	}
	return names
}
