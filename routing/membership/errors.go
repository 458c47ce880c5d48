package membership

import (
	"fmt"
	"strings"
)

// NameTakenError means that another running process had the starting node's name first.
type NameTakenError struct {
	Name string
	// GossipAddr is the address at which the other process answered a ping.
	GossipAddr string
	// PeerAddr is the address at which the other process accepts RPCs from nodes. It is empty if that process is
	// still starting and has not published the address yet.
	PeerAddr string
}

func (e *NameTakenError) Error() string {
	addrs := "gossip address " + e.GossipAddr
	if e.PeerAddr != "" {
		addrs += ", peer address " + e.PeerAddr
	}
	return fmt.Sprintf("another process uses the name %q (%s)", e.Name, addrs)
}

// SeedsRefusedError means that the starting node could join no seed, although some seeds accept
// connections. Those seeds have another gossip key, or their addresses are not gossip addresses.
type SeedsRefusedError struct {
	// Seeds are the IP:port addresses that rejected the node, sorted.
	Seeds []string
}

func (e *SeedsRefusedError) Error() string {
	return "seeds rejected this node, because the gossip key or the address is wrong: " + strings.Join(e.Seeds, ", ")
}

// TopologyConflictError means that the starting node and the other nodes use different databases. One database
// may be a copy of the other.
type TopologyConflictError struct {
	// Node and PeerAddr are the name and the RPC address of one of the nodes that use the other database.
	Node, PeerAddr string
}

func newTopologyConflictError(other member) error {
	return &TopologyConflictError{Node: other.name, PeerAddr: other.PeerAddr}
}

func (e *TopologyConflictError) Error() string {
	return fmt.Sprintf("node %q (%s) uses a different database, or another copy of this database", e.Node, e.PeerAddr)
}
