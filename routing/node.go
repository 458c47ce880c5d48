package routing

import (
	"errors"
	"fmt"
	"strconv"
)

// State is a node's stage in its life cycle. A map routes only to Ready nodes.
type State uint8

// Gossip transmits the states as numbers, so their values must not change.
const (
	// Joining means that the node runs but does not accept calls yet.
	Joining State = iota
	// Ready means that the node accepts calls.
	Ready
	// Leaving means that the node finishes its calls in flight and wants no new calls.
	Leaving
	// Dead means that the node has stopped or is unreachable. The local failure detector
	// sets this state; a node never announces it.
	Dead
)

// String returns the state's name for metrics and logs.
func (s State) String() string {
	switch s {
	case Joining:
		return "joining"
	case Ready:
		return "ready"
	case Leaving:
		return "leaving"
	case Dead:
		return "dead"
	default:
		return "State(" + strconv.Itoa(int(s)) + ")"
	}
}

// Node describes one node of the cluster. It is a comparable value.
type Node struct {
	// Name is unique among the running nodes: 1 to 63 of the characters a–z A–Z 0–9 - _ .
	// The name decides the node's slots, so it should stay the same across restarts.
	Name   string
	Region Region
	// PeerAddr is the host:port at which the node accepts calls from other nodes.
	PeerAddr string
	// Incarnation increases each time a process starts with this name.
	// It comes from the database, never from the node's clock.
	Incarnation uint64
	State       State
	// Left is true for a Dead node that announced its shutdown.
	Left bool
	// Version is the version of the node's binary.
	Version string
}

// Validate checks that n is valid as a node's description of itself, which excludes the state Dead. The error
// names every invalid field. PeerAddr is not checked.
func (n Node) Validate() error {
	errs := []error{validateName("name", n.Name), n.Region.Validate()}
	if n.Incarnation == 0 {
		errs = append(errs, errors.New("incarnation is 0: get a new one from the database at every start"))
	}
	if n.State > Leaving {
		errs = append(errs, fmt.Errorf("state is %s: must be joining, ready or leaving", n.State))
	}
	return errors.Join(errs...)
}
