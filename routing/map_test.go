package routing

import (
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// sixNodes returns two ready nodes in each of the regions a, b and c.
func sixNodes() []Node {
	var nodes []Node
	for _, name := range []string{"a-1", "a-2", "b-1", "b-2", "c-1", "c-2"} {
		nodes = append(nodes, Node{Name: name, Region: Region(name[:1]), Incarnation: 1, State: Ready})
	}
	return nodes
}

func setState(nodes []Node, region Region, s State) []Node {
	nodes = slices.Clone(nodes)
	for i := range nodes {
		if nodes[i].Region == region {
			nodes[i].State = s
		}
	}
	return nodes
}

func TestMapFailsOverToTheNextRegion(t *testing.T) {
	t.Parallel()
	for _, state := range []State{Joining, Leaving, Dead} {
		m := NewMap(threeRegions(t), setState(sixNodes(), "b", state))
		require.Empty(t, m.ready["b"])
		takenOver := map[Region]int{}
		for s := range Slots {
			serving := m.Serving(Slot(s))
			if home := m.Topology().Home(Slot(s)); home != "b" {
				require.Equal(t, home, serving, "other regions keep their slots")
				continue
			}
			order := slices.DeleteFunc(regionsByWeight([]Region{"a", "b", "c"}, Slot(s)), func(r Region) bool { return r == "b" })
			require.Equal(t, order[0], serving)
			takenOver[serving]++
		}
		require.Len(t, takenOver, 2, "both other regions take over some slots")
	}
}

// R40, R43
func TestRouteListsEachReadyNodeOnceGroupedByRegion(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		nodes := sixNodes()
		nodes = append(nodes, Node{Name: "x-1", Region: "x"}) // region x has no slots
		for i := range nodes {
			nodes[i].State = rapid.SampledFrom([]State{Joining, Ready, Leaving, Dead}).Draw(t, nodes[i].Name)
		}
		topology, err := NewTopology(1, Contiguous([]Region{"a", "b", "c"}))
		require.NoError(t, err)
		m := NewMap(topology, nodes)
		s := Slot(rapid.Byte().Draw(t, "slot"))

		route := m.Route(s)
		ready := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.State != Ready })
		require.ElementsMatch(t, ready, route)
		var regions []Region
		for _, n := range route {
			regions = append(regions, n.Region)
		}
		regions = slices.Compact(regions)
		require.Len(t, regions, len(m.ready), "the nodes of a region are adjacent")

		home, hasHome := m.HomeNode(s)
		require.Equal(t, len(route) > 0, hasHome)
		if hasHome {
			require.Equal(t, route[0], home)
			require.Equal(t, regions[0], m.Serving(s))
			require.Equal(t, len(m.ready[topology.Home(s)]) > 0, regions[0] == topology.Home(s))
			require.Equal(t, len(m.ready["x"]) > 0, regions[len(regions)-1] == "x", "a region without slots comes last")
		} else {
			require.Equal(t, topology.Home(s), m.Serving(s))
		}
		require.Equal(t, route, m.Route(s))
	})
}

func TestNewMapCopiesAndSortsNodes(t *testing.T) {
	t.Parallel()
	nodes := sixNodes()
	slices.Reverse(nodes)
	m := NewMap(threeRegions(t), nodes)
	nodes[0].State = Dead
	require.Equal(t, sixNodes(), m.Nodes())
}

func TestRouteIsSafeForConcurrentUse(t *testing.T) {
	t.Parallel()
	m := NewMap(threeRegions(t), sixNodes())
	want := NewMap(threeRegions(t), sixNodes())
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for s := range Slots {
				assert.Equal(t, want.Route(Slot(s)), m.Route(Slot(s)))
			}
		})
	}
	readers.Wait()
}

// R54
func TestHomeSharesOfReadyNodesSumToOne(t *testing.T) {
	m, sum := NewMap(threeRegions(t), setState(sixNodes(), "c", Leaving)), 0.0
	for _, name := range []string{"a-1", "a-2", "b-1", "b-2"} {
		require.InDelta(t, 0.25, m.HomeShare(name), 0.1)
		sum += m.HomeShare(name)
	}
	require.InDelta(t, 1, sum, 0)
	require.Zero(t, m.HomeShare("c-1"))
}
