package routing

import (
	"cmp"
	"slices"
	"sync/atomic"
)

// Map is one node's view of the cluster at one moment: the topology and the nodes. It is immutable
// and safe for concurrent use. Get the map once per request, so that the whole request uses one view.
//
// Callers must not modify the slices that its methods return.
type Map struct {
	topology     Topology
	nodes        []Node // sorted by name
	ready        map[Region][]Node
	withSlots    []Region // regions that are the home of a slot
	withoutSlots []Region // regions that have a ready node but no slot

	routes    [Slots]atomic.Pointer[[]Node]  // cache of Route; filled on first use
	homeSlots atomic.Pointer[map[string]int] // the number of slots by home node; filled on first use
}

// NewMap returns the map of a topology and a list of nodes. Node names must be unique. NewMap copies the list.
func NewMap(t Topology, nodes []Node) *Map {
	m := &Map{
		topology:  t,
		nodes:     slices.SortedFunc(slices.Values(nodes), func(a, b Node) int { return cmp.Compare(a.Name, b.Name) }),
		ready:     make(map[Region][]Node),
		withSlots: t.Regions(),
	}

	for _, n := range m.nodes {
		if n.State == Ready {
			m.ready[n.Region] = append(m.ready[n.Region], n)
		}
	}

	for r := range m.ready {
		if !slices.Contains(m.withSlots, r) {
			m.withoutSlots = append(m.withoutSlots, r)
		}
	}
	slices.Sort(m.withoutSlots)

	return m
}

// SingleNode returns the map of a node that runs without other nodes.
// The node is the home node of every slot, regardless of self.State.
func SingleNode(t Topology, self Node) *Map {
	self.State = Ready
	return NewMap(t, []Node{self})
}

// Topology returns the map's topology.
func (m *Map) Topology() Topology { return m.topology }

// Nodes returns the nodes in all states, sorted by name.
func (m *Map) Nodes() []Node { return m.nodes }

// Serving returns the region that should write the slot. That is the home region if it has a ready node.
// Otherwise it is the region of the first node in [Map.Route]. If no node is ready, it is the home region.
func (m *Map) Serving(s Slot) Region {
	if route := m.Route(s); len(route) > 0 {
		return route[0].Region
	}
	return m.topology.Home(s)
}

// HomeNode returns the node that should batch the slot's writes, or false if no node is ready. The home node has no
// exclusive right to the slot: any node can commit a write to any slot.
func (m *Map) HomeNode(s Slot) (Node, bool) {
	route := m.Route(s)
	if len(route) == 0 {
		return Node{}, false
	}
	return route[0], true
}

// HomeShare returns the fraction of all slots, from 0 to 1, whose home node has the given name.
func (m *Map) HomeShare(name string) float64 {
	if m.homeSlots.Load() == nil {
		counts := map[string]int{}
		for slot := range Slots {
			if home, ok := m.HomeNode(Slot(slot)); ok {
				counts[home.Name]++
			}
		}
		m.homeSlots.Store(&counts)
	}

	return float64((*m.homeSlots.Load())[name]) / Slots
}

// Route returns all ready nodes, in the order in which a caller should try them for the slot.
// The first node is the home node.
//
// The order is: nodes of the slot's home region, nodes of regions that are the home of other slots, and nodes of
// regions without slots. Rendezvous hashing orders the regions within each group, and the nodes within each region.
func (m *Map) Route(s Slot) []Node {
	if route := m.routes[s].Load(); route != nil {
		return *route
	}

	route := m.route(s)
	m.routes[s].Store(&route)
	return route
}

func (m *Map) route(s Slot) []Node {
	home := m.topology.Home(s)
	route := nodesByWeight(m.ready[home], s)

	for _, tier := range [][]Region{m.withSlots, m.withoutSlots} {
		for _, r := range regionsByWeight(tier, s) {
			if r != home {
				route = append(route, nodesByWeight(m.ready[r], s)...)
			}
		}
	}

	return slices.Clip(route)
}
