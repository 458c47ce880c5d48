//go:build faults

package routing

import (
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
)

// R46
func TestGossipAdoptsARestoredTopologyAndForgetsTheLostEpoch(t *testing.T) {
	t.Parallel()
	var db database
	db.put(threeRegions(t, 1))
	w := newWires()
	n1 := start(t, w, spec{name: "node-1", state: Ready, topology: db.read, look: 50 * time.Millisecond})
	n2 := start(t, w, spec{name: "node-2", state: Ready, topology: db.read, look: 50 * time.Millisecond, seeds: []*node{n1}})
	n1.logged(t, "settled")
	n2.logged(t, "settled")

	// A higher epoch, a lower epoch, and the same epoch with other regions.
	for _, stored := range []Topology{threeRegions(t, 3), threeRegions(t, 2), twoRegions(t)} {
		db.put(stored)
		for _, n := range []*node{n1, n2} {
			n.sees(t, "the stored topology on both nodes", func(m *Map) bool {
				return len(m.Route(0)) == 2 && !slices.ContainsFunc(m.Nodes(), func(n Node) bool { return n.TopologyHash != stored.Hash() })
			})
			require.Eventually(t, func() bool {
				return int64(testutil.ToFloat64(n.metrics.epochHeard)) == stored.Epoch
			}, soon, 10*time.Millisecond)
		}
	}
}
