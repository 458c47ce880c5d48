package nodetest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"likewise/regions"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

// cluster is a group of nodes that share one database and call each other over mutual TLS.
type cluster struct {
	nodes []*node
	front *node // the first node, which the test's clients call

	// These fields let a test send a write that the first node must forward. When [user] reacts to the video "cat",
	// [home] is the node that normally commits the write, and [second] is the node that takes over if [home] fails.
	// Neither is the first node. The fields are set only in a cluster of three or more nodes.
	user         storage.UserID
	home, second *node
}

// oneRegion is a cluster of three nodes in one region.
var oneRegion = []routing.Region{"here", "here", "here"}

// patientHop is the timeout of a call between two test nodes. It is long enough for a TLS handshake, even on an
// overloaded machine.
const patientHop = 4 * time.Second

// startCluster starts one node for each entry of layout. The nodes are named "a", "b", and so on.
// Entries of the same region must be adjacent. Call it in fake time, because each node of a cluster takes a second to drain.
func startCluster(t *testing.T, layout []routing.Region, options ...nodeOption) cluster {
	t.Helper()
	var (
		c       cluster
		entries []routing.Node
	)
	ca, db := testkit.NewCA(t), testkit.NewDatabase()
	for i, region := range layout {
		n := startNode(t, fmt.Sprintf("%c", 'a'+i), append([]nodeOption{withDatabase(db), func(cfg *Config, _ *Deps) {
			cfg.Region, cfg.Peers = region, peersConfig(t, ca)
			cfg.Peers.HopTimeout, cfg.Deadline, cfg.DrainTimeout = patientHop, 5*patientHop, 10*time.Second
		}}, options...)...)
		c.nodes, entries = append(c.nodes, n), append(entries, n.routingNode())
	}
	m := routing.NewMap(testkit.Topology(t, 1, slices.Compact(slices.Clone(layout))...), entries)
	for _, n := range c.nodes {
		n.routes.Set(m)
	}
	c.front = c.nodes[0]
	for i := 0; c.user == "" && len(c.nodes) >= 3; i++ {
		user := storage.UserID(fmt.Sprint("user", i))
		route := m.Route(routing.Slot(rpc.SlotOf("cat", user)))
		if home, second := c.node(route[0].Name), c.node(route[1].Name); home != c.front && second != c.front {
			c.user, c.home, c.second = user, home, second
		}
	}
	return c
}

func (c cluster) node(name string) *node {
	return c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == name })]
}

// peersConfig returns a node's settings for calls between nodes, with a new certificate that the given CA signs.
func peersConfig(t *testing.T, ca testkit.CA) *regions.PeersConfig {
	t.Helper()
	return &regions.PeersConfig{Listen: "127.0.0.1:0", ReadTLS: ca.TLS(t, regions.PeerName)}
}
