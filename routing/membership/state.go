package membership

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"likewise/routing"
)

// forgetAfter is how long a dead node stays in the map. It is long enough for an operator to see
// the dead node, and short enough that the names of replaced pods do not pile up.
const forgetAfter = 10 * time.Minute

// state is this node's knowledge of the cluster. Its methods do no I/O and read no clock.
type state struct {
	self      member
	announced bool  // this node may publish its entry
	sent      entry // the last entry that this node passed to memberlist
	sendErr   error // not nil if sent has the state Leaving and its broadcast timed out

	others map[identity]member
	// duplicate is the last process that used this node's name and incarnation at another address.
	duplicate *member

	topology     routing.Topology
	highestEpoch int64 // the highest topology epoch that a node has reported; see expireEpoch
}

func newState(self routing.Node, topology routing.Topology) state {
	s := state{
		self: member{
			identity: identity{self.Name, self.Incarnation},
			entry:    entry{Region: self.Region, PeerAddr: self.PeerAddr, State: self.State},
		},
		others: make(map[identity]member),
	}
	s.setTopology(topology)
	return s
}

// markAlive stores another process that the failure detector considers alive.
func (s *state) markAlive(m member) {
	s.others[m.identity] = m
	s.highestEpoch = max(s.highestEpoch, m.TopologyEpoch)
}

// markDead records that another process has left or failed.
func (s *state) markDead(id identity, now time.Time) {
	if m, ok := s.others[id]; ok {
		m.deadSince = now
		s.others[id] = m
	}
}

// forgetDead drops the dead processes that the map does not list, or has listed as dead for forgetAfter.
func (s *state) forgetDead(now time.Time) {
	owners := s.owners()
	maps.DeleteFunc(s.others, func(id identity, m member) bool {
		listed := slices.ContainsFunc(owners, func(owner member) bool { return owner.identity == id })
		return !m.alive() && (!listed || now.Sub(m.deadSince) >= forgetAfter)
	})
}

// liveOthers returns the other live processes, including those without an entry.
func (s *state) liveOthers() []member {
	return slices.DeleteFunc(slices.Collect(maps.Values(s.others)), func(m member) bool { return !m.alive() })
}

// owners returns the process that owns each node name, sorted by name. A process without an entry
// owns no name. A live process wins over a dead one, and then the higher incarnation wins.
func (s *state) owners() []member {
	members := slices.AppendSeq([]member{s.self}, maps.Values(s.others))
	members = slices.DeleteFunc(members, func(m member) bool { return !m.hasEntry() })
	slices.SortFunc(members, func(a, b member) int {
		return cmp.Or(cmp.Compare(a.name, b.name), trueFirst(a.alive(), b.alive()), cmp.Compare(b.incarnation, a.incarnation))
	})
	return slices.CompactFunc(members, func(a, b member) bool { return a.name == b.name })
}

// nodes returns the nodes of the map, sorted by name.
func (s *state) nodes() []routing.Node {
	var nodes []routing.Node
	for _, m := range s.owners() {
		nodes = append(nodes, m.node())
	}
	return nodes
}

// setTopology makes this node use t. After a restore of the database, t may have a lower epoch.
func (s *state) setTopology(t routing.Topology) {
	s.topology = t
	s.self.TopologyEpoch, s.self.TopologyHash = t.Epoch, t.Hash()
	s.highestEpoch = max(s.highestEpoch, t.Epoch)
}

// behind reports whether a node has reported a higher topology epoch than this node uses.
func (s *state) behind() bool { return s.highestEpoch > s.topology.Epoch }

// expireEpoch lowers highestEpoch to the highest epoch that a live node still uses, because a restore
// may have removed the reported epoch. beforeRead is highestEpoch from before a successful read
// of the topology. An epoch that was reported during that read stays.
func (s *state) expireEpoch(beforeRead int64) {
	if s.highestEpoch != beforeRead {
		return
	}
	s.highestEpoch = s.topology.Epoch
	for _, m := range s.owners() {
		if m.alive() {
			s.highestEpoch = max(s.highestEpoch, m.TopologyEpoch)
		}
	}
}

// nameConflicts counts the names that more than one live process uses.
// A conflict is normal for a few seconds after a crashed node restarts.
func (s *state) nameConflicts() (conflicts int) {
	processes := map[string]int{s.self.name: 1}
	for _, m := range s.liveOthers() {
		if processes[m.name]++; processes[m.name] == 2 {
			conflicts++
		}
	}
	return conflicts
}

// nameOwner returns the process that owns this node's name. Normally that process is this node.
func (s *state) nameOwner() member {
	owners := s.owners()
	return owners[slices.IndexFunc(owners, func(m member) bool { return m.name == s.self.name })]
}

// topologyVote divides the live nodes that use this node's topology epoch. The nodes that agree use
// the same topology, and include this node. The nodes that disagree use another database.
// In disagree, admitted nodes come first.
func (s *state) topologyVote() (agree, disagree []member) {
	agree = []member{s.self}
	for _, m := range s.owners() {
		switch {
		case m.identity == s.self.identity, !m.alive(), m.TopologyEpoch != s.self.TopologyEpoch:
		case m.TopologyHash == s.self.TopologyHash:
			agree = append(agree, m)
		default:
			disagree = append(disagree, m)
		}
	}
	slices.SortStableFunc(disagree, func(a, b member) int { return trueFirst(a.Admitted, b.Admitted) })
	return agree, disagree
}

// trueFirst is a comparison function that sorts true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	default:
		return 1
	}
}
