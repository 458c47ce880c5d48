package membership

import (
	"cmp"
	"hash/crc32"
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
	// duplicate is another process that has the same name and incarnation as this node, but a different address.
	// It is nil until memberlist reports such a process, and then holds the most recent report.
	duplicate *member

	topology     routing.Topology
	highestEpoch int64 // the highest topology epoch that a node has reported; see expireEpoch
}

func newState(self routing.Node, topology routing.Topology) state {
	s := state{
		self: member{
			identity: identity{self.Name, self.Incarnation},
			entry:    entry{Region: self.Region, PeerAddr: self.PeerAddr, State: self.State, Version: self.Version},
		},
		others: make(map[identity]member),
	}
	s.setTopology(topology)
	return s
}

// markAlive adds m to s.others, or updates it there. m is another process that memberlist considers alive.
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

// forgetDead removes a dead process from s.others after it has been dead for forgetAfter. The delay lets an
// operator see the dead node in the routing map. A dead process that is not in the routing map, for example
// because a restarted process replaced it, is removed at once.
func (s *state) forgetDead(now time.Time) {
	owners := s.owners()
	maps.DeleteFunc(s.others, func(id identity, m member) bool {
		listed := slices.ContainsFunc(owners, func(owner member) bool { return owner.identity == id })
		return !m.alive() && (!listed || now.Sub(m.deadSince) >= forgetAfter)
	})
}

// liveOthers returns all live processes except this one. It includes starting processes that have not published
// their gossip metadata (their entry) yet.
func (s *state) liveOthers() []member {
	return slices.DeleteFunc(slices.Collect(maps.Values(s.others)), func(m member) bool { return !m.alive() })
}

// owners returns the owner of each node name, sorted by name. The owner is the one process that the routing map
// lists under that name. If several processes share a name, owners prefers a live process, and then the higher
// incarnation. It skips processes that have not published their gossip metadata (their entry) yet.
func (s *state) owners() []member {
	members := slices.AppendSeq([]member{s.self}, maps.Values(s.others))
	members = slices.DeleteFunc(members, func(m member) bool { return !m.hasEntry() })

	slices.SortFunc(members, func(a, b member) int {
		return cmp.Or(cmp.Compare(a.name, b.name), trueFirst(a.alive(), b.alive()), cmp.Compare(b.incarnation, a.incarnation))
	})
	return slices.CompactFunc(members, func(a, b member) bool { return a.name == b.name })
}

// nodes returns the nodes that belong in the routing map: one for each node name, sorted by name.
func (s *state) nodes() []routing.Node {
	var nodes []routing.Node
	for _, m := range s.owners() {
		nodes = append(nodes, m.node())
	}
	return nodes
}

// setTopology makes this node use t, even if t has a lower epoch than the current topology. A restore of the
// database can lower the epoch.
func (s *state) setTopology(t routing.Topology) {
	s.topology = t
	s.self.TopologyEpoch = t.Epoch
	s.self.TopologyHash = t.Hash()
	s.self.Primary = crc32.ChecksumIEEE([]byte(t.Primary.Identity))
	s.highestEpoch = max(s.highestEpoch, t.Epoch)
}

// behind reports whether this node's topology is behind the cluster's: another node has reported a higher epoch.
func (s *state) behind() bool { return s.highestEpoch > s.topology.Epoch }

// needsRead reports whether this node should read the topology before the next poll is due. That is the case if the
// node is behind, or if the other nodes' primaries have changed since its last read.
func (s *state) needsRead() bool {
	return s.behind() || !s.self.Stale && s.otherPrimaries() != s.self.Earlier
}

// otherPrimaries returns the primaries of live nodes that differ from this node's primary, in ascending order.
func (s *state) otherPrimaries() (lowest primaries) {
	var all []uint32
	for _, m := range s.owners() {
		if m.alive() && !m.Stale && m.Primary != s.self.Primary {
			all = append(all, m.Primary)
		}
	}

	slices.Sort(all)
	copy(lowest[:], slices.Compact(all))
	return lowest
}

// expireEpoch makes this node stop waiting for a topology epoch that no longer exists, as after a database
// restore. It lowers highestEpoch to the highest epoch that a live node still uses.
//
// Call expireEpoch after a successful read of the topology. beforeRead is the value of highestEpoch when that read
// began. If a node reported a higher epoch during the read, that epoch may be newer than the read, so expireEpoch
// does nothing.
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

// nameConflicts counts the names that more than one live process uses. A conflict is normal for a few seconds after
// a crash and restart, because memberlist still considers the crashed process alive.
func (s *state) nameConflicts() (conflicts int) {
	processes := map[string]int{s.self.name: 1}
	for _, m := range s.liveOthers() {
		processes[m.name]++
		if processes[m.name] == 2 {
			conflicts++
		}
	}
	return conflicts
}

// nameOwner returns the process that the routing map lists under this node's name. That is this process, unless
// another live process has the same name and a higher incarnation.
func (s *state) nameOwner() member {
	owners := s.owners()
	return owners[slices.IndexFunc(owners, func(m member) bool { return m.name == s.self.name })]
}

// topologyVote splits the live nodes by database. A node uses another database if it has another topology for the same
// epoch, or provably another primary. A node is in neither list while the evidence is incomplete or stale.
//
// agree lists the nodes that use this node's database, including this node. disagree lists the nodes that use
// another database, with the admitted nodes (entry.Admitted) first.
func (s *state) topologyVote() (agree, disagree []member) {
	agree = []member{s.self}
	for _, m := range s.owners() {
		switch {
		case m.identity == s.self.identity, !m.alive(), m.Stale, s.self.Stale:
		case m.contradicts(s.self.entry), m.TopologyEpoch == s.self.TopologyEpoch && m.TopologyHash != s.self.TopologyHash:
			disagree = append(disagree, m)
		case m.TopologyHash == s.self.TopologyHash && m.Primary == s.self.Primary:
			agree = append(agree, m)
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
