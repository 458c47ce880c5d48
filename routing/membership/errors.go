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
	// PeerAddr is the other process's peer address. It is empty if that process has not announced itself yet.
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

// TopologyConflictError means that the cluster uses another database than the starting node:
// their topologies have the same epoch but different hashes.
type TopologyConflictError struct {
	// Node and PeerAddr are the name and the peer address of one node of the cluster.
	Node, PeerAddr string
	// Epoch is the epoch of both topologies.
	Epoch int64
}

func newTopologyConflictError(other member) error {
	return &TopologyConflictError{Node: other.name, PeerAddr: other.PeerAddr, Epoch: other.TopologyEpoch}
}

func (e *TopologyConflictError) Error() string {
	return fmt.Sprintf("node %q (%s) has a different topology for epoch %d, so the two nodes use different databases", e.Node, e.PeerAddr, e.Epoch)
}
