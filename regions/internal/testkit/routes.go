package testkit

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/routing"
)

// Routes holds a routing map that a test can replace while a node runs.
type Routes struct{ current atomic.Pointer[routing.Map] }

// Map returns the current map.
func (r *Routes) Map() *routing.Map { return r.current.Load() }

// Set replaces the map.
func (r *Routes) Set(m *routing.Map) { r.current.Store(m) }

// Put replaces the routing map with a new map that holds the given nodes. The new map assigns all slots to one
// region, named "here".
func (r *Routes) Put(tb testing.TB, epoch int64, nodes ...routing.Node) {
	tb.Helper()
	r.Set(routing.NewMap(Topology(tb, epoch), nodes))
}

// Topology returns a topology that divides the slots evenly among the regions. If no region is given, a single
// region named "here" gets all slots.
func Topology(tb testing.TB, epoch int64, regions ...routing.Region) routing.Topology {
	tb.Helper()
	if len(regions) == 0 {
		regions = []routing.Region{"here"}
	}
	topology, err := routing.NewTopology(epoch, routing.Contiguous(regions))
	require.NoError(tb, err)
	return topology
}
