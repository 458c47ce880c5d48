//go:build unguarded

package negative

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/wan"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/pgproxy"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/storage/storagetest"
)

// patience bounds everything that should happen soon. It is long, because the
// machine may be busy.
const patience = 30 * time.Second

// stage says which nodes there are.
type stage struct {
	// clusters are how many there are on one database, which know nothing of each
	// other. Zero: 1.
	clusters int
	// regions have a node each in every cluster. Empty: eu.
	regions []string
	rtt     time.Duration // between regions
	args    []string      // of every node
	linked  bool          // the first node's way to the database leads through a proxy
	replica bool          // the last node reads counts from a standby
}

// arena is nodes on a database of their own.
type arena struct {
	url     string    // of the database
	conn    *pgx.Conn // to look into it
	nodes   []*cluster.Node
	doors   []likewisev1connect.ReactionServiceClient // of the nodes
	link    *pgproxy.Proxy                            // from the first node to the database
	standby *postgres.Standby                         // the last node's
	http    *http.Client
	acts    int // how many there were: each has users of its own
}

// build starts the nodes of a stage without some guards. They run until the test
// has ended.
func (s stage) build(t *testing.T, binary, off string) *arena {
	t.Helper()
	a := &arena{url: storagetest.EmptyURL(t)}
	a.http = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 128, DisableCompression: true}}
	t.Cleanup(a.http.CloseIdleConnections)
	if len(s.regions) == 0 {
		s.regions = []string{"eu"}
	}
	if s.replica {
		a.standby = storagetest.Standby(t)
	}
	for i := range max(1, s.clusters) {
		cfg := cluster.Config{
			Binary: binary, Regions: s.regions, NodesPerRegion: 1, RTT: wan.Uniform(s.rtt),
			DatabaseURL: a.url, JWTSecret: secret,
			Args: append([]string{"--gossip-rejoin", "500ms"}, s.args...),
			Env:  []string{"LIKEWISE_UNGUARDED=" + off, "LIKEWISE_RECONCILE_RATE=0"},
		}
		if s.linked && i == 0 {
			cfg.DatabaseURLOf = a.throughLink(t)
		}
		if s.replica && i == s.clusters-1 {
			cfg.ReplicaURLOf = func(string) string { return storagetest.StandbyURL(t, a.standby, a.url) }
		}
		a.start(t, cfg)
	}
	a.conn = storagetest.Conn(t, a.url)
	a.awaitHealth(t)
	return a
}

// throughLink puts the proxy up, and returns how each node reaches the database.
func (a *arena) throughLink(t *testing.T) func(node string) string {
	t.Helper()
	target, err := pgproxy.Target(a.url)
	require.NoError(t, err)
	a.link, err = pgproxy.New(t.Context(), target)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, a.link.Close()) })
	through, err := a.link.URL(a.url)
	require.NoError(t, err)
	return func(node string) string {
		if node == "eu-1" {
			return through
		}
		return a.url
	}
}

func (a *arena) start(t *testing.T, cfg cluster.Config) {
	t.Helper()
	c, err := cluster.Start(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { a.close(t, c) })
	for _, n := range c.Nodes() {
		a.nodes = append(a.nodes, n)
		a.doors = append(a.doors, workload.Dial(a.http, n.Addr()))
	}
}

func (a *arena) close(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	if t.Failed() {
		for _, n := range c.Nodes() {
			t.Logf("the log of %s ends with\n%s", n.Name(), n.LogTail())
		}
	}
	for _, n := range c.Nodes() {
		n.Kill() // how it drains is shown elsewhere
	}
	require.NoError(t, c.Close(context.WithoutCancel(t.Context())))
}

// awaitHealth waits until every node of a cluster knows the others as ready, and
// avoids none.
func (a *arena) awaitHealth(t *testing.T) {
	t.Helper()
	for _, n := range a.nodes {
		eventually(t, n.Name()+" avoids no node", func() bool {
			return a.metric(t, n, "likewise_routing_nodes", `state="ready"`) != 1 && // of its cluster, or it runs without a map
				a.metric(t, n, "likewise_regions_peers_avoided") == 0
		})
	}
}

// metric adds up the samples of a node that begin with a name and hold all of the
// labels.
func (a *arena) metric(t *testing.T, n *cluster.Node, name string, labels ...string) float64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.OpsAddr()+"/metrics", http.NoBody)
	require.NoError(t, err)
	resp, err := a.http.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	sum := 0.0
	for line := range strings.Lines(string(text)) {
		sample, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if sample != name && !strings.HasPrefix(sample, name+"{") || !containsAll(sample, labels) {
			continue
		}
		var v float64
		_, err := fmt.Sscan(value, &v)
		require.NoError(t, err, line)
		sum += v
	}
	return sum
}

func containsAll(text string, parts []string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

// eventually waits for a condition, and fails the test if it does not come.
func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for began := time.Now(); !is(); wait(t.Context(), 10*time.Millisecond) {
		require.Less(t, time.Since(began), patience, what)
	}
}

// wait waits for d or until ctx ends.
func wait(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}
