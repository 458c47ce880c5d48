// Package testcluster starts likewise nodes as real processes for a test, and verifies what they did.
//
// A test starts a [Cluster], sends operations through a [Recorder] or a workload, and passes
// the recorded history to [Cluster.Verify]. The package's TestMain must call [Main].
package testcluster

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/wait"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// Secret signs the tokens that a cluster accepts.
const Secret = "a secret of the end-to-end tests and of nothing else"

// Token returns a user's bearer token, signed with [Secret]. Any goroutine of the test may call it.
func Token(t testing.TB, user string, scopes ...string) string {
	t.Helper()
	token, err := auth.IssueToken([]byte(Secret), auth.Claims{Subject: user, Scopes: scopes}, 24*time.Hour)
	if err != nil {
		t.Errorf("signing a token for %q: %v", user, err)
	}
	return token
}

// Cluster is a running set of nodes on one database.
type Cluster struct {
	*cluster.Cluster
	// Config is the configuration that the nodes were started with, defaults included.
	Config cluster.Config
	// HTTP is a client for the nodes' listeners.
	HTTP *http.Client
}

// Start starts a cluster, waits until it is healthy, and stops it when the test ends.
// If the test fails, Start logs the end of each node's log.
//
// An empty cfg starts two nodes in each of the regions eu, us and ap, on a fresh database. The nodes run no reconcile
// job. The deadline of a call is 30 s, and the peer timeout is [wait.Timeout]. Flags in cfg.Args override these
// defaults.
func Start(t testing.TB, cfg cluster.Config) *Cluster {
	t.Helper()
	return StartWithProductDefaults(t, withTestSettings(cfg))
}

// StartWithProductDefaults is like [Start], but the nodes keep the product's timeouts and background jobs.
func StartWithProductDefaults(t testing.TB, cfg cluster.Config) *Cluster {
	t.Helper()
	c := start(t, cfg)
	t.Cleanup(func() {
		c.logIfFailed(t)
		require.NoError(t, c.stop(context.WithoutCancel(t.Context())))
	})

	c.AwaitHealthy(t)
	return c
}

// shared is the cluster that Shared starts.
var shared struct { //nolint:gochecknoglobals // all tests of a process share it
	once    sync.Once
	cluster *Cluster // nil if the start failed
}

// Shared is like [Start], but all tests of the process get the same cluster, which runs until the last test has ended.
// Only the first call uses cfg. Each test must use its own videos, and must leave the nodes running.
func Shared(t testing.TB, cfg cluster.Config) *Cluster {
	t.Helper()
	shared.once.Do(func() {
		cfg.DatabaseURL = storagetest.LastingURL(t)
		c := start(t, withTestSettings(cfg))
		storagetest.AtExit(c.stop)
		c.AwaitHealthy(t)
		shared.cluster = c
	})

	require.NotNil(t, shared.cluster, "the shared cluster failed to start in another test")
	t.Cleanup(func() { shared.cluster.logIfFailed(t) })
	return shared.cluster
}

func start(t testing.TB, cfg cluster.Config) *Cluster {
	t.Helper()
	// The transport keeps spare connections that never had a request, and a node closes these after 5 s.
	transport := &http.Transport{MaxIdleConnsPerHost: 128, DisableCompression: true, IdleConnTimeout: 3 * time.Second}
	c := &Cluster{Config: withDefaults(t, cfg), HTTP: &http.Client{Timeout: wait.Timeout, Transport: transport}}

	var err error
	c.Cluster, err = cluster.Start(t.Context(), c.Config)
	require.NoError(t, err)

	if cfg.HostOf != nil {
		transport.DialContext = cfg.HostOf(c.Nodes()[0].Name()).Dial
	}
	return c
}

func withDefaults(t testing.TB, cfg cluster.Config) cluster.Config {
	t.Helper()
	if cfg.Binary == "" {
		cfg.Binary = Binary(t)
	}
	if cfg.Regions == nil {
		cfg.Regions = []string{"eu", "us", "ap"}
	}
	if cfg.DatabaseURL == "" {
		cfg.DatabaseURL = storagetest.EmptyURL(t)
	}
	if cfg.DatabaseURLOf == nil && storagetest.OnCockroachDB() {
		cfg.DatabaseURLOf = func(node string) string {
			region, _, _ := strings.Cut(node, "-")
			return storagetest.GatewayURL(cfg.DatabaseURL, region)
		}
	}
	cfg.JWTSecret = Secret
	if cfg.StartTimeout == 0 {
		cfg.StartTimeout = 5 * time.Minute // a migration on CockroachDB runs many jobs in sequence
	}
	return cfg
}

// withTestSettings lengthens the nodes' timeouts, so that a busy machine does not fail a test. It also turns off the
// reconcile job, which would repair the wrong counts that a test must detect.
func withTestSettings(cfg cluster.Config) cluster.Config {
	cfg.Env = append([]string{
		"LIKEWISE_RECONCILE_RATE=0", // reconcile would repair the drift that a test looks for
		"LIKEWISE_GOSSIP_REJOIN=500ms",
		"LIKEWISE_DEADLINE=30s",                          // the maximum, so that no call times out on a busy machine
		"LIKEWISE_PEER_TIMEOUT=" + wait.Timeout.String(), // a node on a busy machine must not count as failed
	}, cfg.Env...)
	return cfg
}

func (c *Cluster) logIfFailed(t testing.TB) {
	t.Helper()
	if t.Failed() {
		for _, n := range c.Nodes() {
			t.Logf("the log of %s ends with\n%s", n.Name(), n.LogTail())
		}
	}
}

func (c *Cluster) stop(ctx context.Context) error {
	c.HTTP.CloseIdleConnections()
	for _, n := range c.Nodes() {
		n.Kill() // a drain takes seconds, and has its own tests
	}
	return c.Close(ctx)
}

// Node returns the node with a name such as "eu-1", or nil.
func (c *Cluster) Node(name string) *cluster.Node {
	if i := slices.IndexFunc(c.Nodes(), func(n *cluster.Node) bool { return n.Name() == name }); i >= 0 {
		return c.Nodes()[i]
	}
	return nil
}

// Client returns a Connect client for a node's API listener.
func (c *Cluster) Client(n *cluster.Node) likewisev1connect.ReactionServiceClient {
	return workload.Dial(c.HTTP, n.Addr())
}

// AwaitHealthy waits until every node sees all nodes as ready, and no node avoids a peer because an earlier call to
// that peer went unanswered.
func (c *Cluster) AwaitHealthy(t testing.TB) {
	t.Helper()
	if len(c.Nodes()) == 1 {
		return // a single node does not gossip
	}

	for _, n := range c.Nodes() {
		wait.Until(t, n.Name()+" lists all nodes as ready and skips no peer", func() bool {
			return c.Metric(t, n, "likewise_routing_nodes", "state=ready") == float64(len(c.Nodes())) &&
				c.Metric(t, n, "likewise_regions_peers_avoided") == 0
		})
	}
}

// Metric returns the sum of a node's counter or gauge samples that have all the given labels.
// A label has the form "state=ready". The sum is 0 if no sample matches.
func (c *Cluster) Metric(t testing.TB, n *cluster.Node, name string, labels ...string) float64 {
	t.Helper()
	sum, err := c.ReadMetric(t.Context(), n, name, labels...)
	require.NoError(t, err)
	return sum
}

// ReadMetric is like [Cluster.Metric], but returns the error of a failed request.
func (c *Cluster) ReadMetric(ctx context.Context, n *cluster.Node, name string, labels ...string) (sum float64, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.OpsAddr()+"/metrics", http.NoBody)
	if err != nil {
		return 0, err
	}

	resp, err := c.HTTP.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()

	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(resp.Body)
	if err != nil {
		return 0, err
	}

	for _, sample := range families[name].GetMetric() {
		matched := 0
		for _, label := range sample.GetLabel() {
			if slices.Contains(labels, label.GetName()+"="+label.GetValue()) {
				matched++
			}
		}
		if matched == len(labels) {
			sum += sample.GetCounter().GetValue() + sample.GetGauge().GetValue()
		}
	}
	return sum, nil
}

// Log returns a node's whole log.
func (c *Cluster) Log(t testing.TB, n *cluster.Node) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(c.Dir(), n.Name()+".log"))
	require.NoError(t, err)
	return string(text)
}

// HomeNode returns the name of the node that commits a key's writes while all nodes are ready.
// It assumes the topology that the cluster started with.
func (c *Cluster) HomeNode(t testing.TB, key workload.Key) string {
	t.Helper()

	var names []routing.Region
	for _, region := range c.Config.Regions {
		names = append(names, routing.Region(region))
	}
	topology, err := routing.NewTopology(1, routing.Contiguous(names))
	require.NoError(t, err)

	var nodes []routing.Node
	for _, n := range c.Nodes() {
		nodes = append(nodes, routing.Node{Name: n.Name(), Region: routing.Region(n.Region()), State: routing.Ready})
	}

	home, _ := routing.NewMap(topology, nodes).HomeNode(routing.SlotOf(string(key.Video), string(key.User)))
	return home.Name
}

// KeysAt returns n keys for the given video, each with a different user. The named node is the home node of each key.
func (c *Cluster) KeysAt(t testing.TB, node string, video storage.VideoID, n int) (keys []workload.Key) {
	t.Helper()
	for i := 0; len(keys) < n; i++ {
		key := workload.Key{Video: video, User: storage.UserID(fmt.Sprint("user-", i))}
		if c.HomeNode(t, key) == node {
			keys = append(keys, key)
		}
	}
	return keys
}

// Command runs the cluster's binary with an empty environment, and returns its standard output.
// The command must succeed.
func (c *Cluster) Command(t testing.TB, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), c.Config.Binary, args...)
	cmd.Env = []string{}
	cmd.Stderr = &stderr

	stdout, err := cmd.Output()
	require.NoError(t, err, "%s%s", stdout, &stderr)
	return strings.TrimSpace(string(stdout))
}
