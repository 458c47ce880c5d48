package netsim

import "fmt"

// Service is what a connection is for. The port of its server says so, in
// packets of either direction.
type Service uint8

// The services, each at its one port, since each host has an address of its
// own.
const (
	// Any stands for all services in a Link.
	Any Service = iota
	// API is what clients call.
	API
	// Peer is what nodes call of each other.
	Peer
	// Gossip is how nodes learn of each other, by UDP and TCP.
	Gossip
	// Database is PostgreSQL, for nodes and for standbys.
	Database
	// Ops is what operators call: metrics and AdminService.
	Ops
	// Other is everything else, packets without ports too.
	Other

	services = iota
)

const (
	frontPort    = 8080
	peerPort     = 7947
	gossipPort   = 7946
	databasePort = 5432
	opsPort      = 8180
)

// Port returns the port at which every host serves s, 0 for Any and Other.
func (s Service) Port() uint16 {
	switch s {
	case API:
		return frontPort
	case Peer:
		return peerPort
	case Gossip:
		return gossipPort
	case Database:
		return databasePort
	case Ops:
		return opsPort
	default:
		return 0
	}
}

// String returns the name of s in lower case.
func (s Service) String() string {
	switch s {
	case Any:
		return "any"
	case API:
		return "front"
	case Peer:
		return "peer"
	case Gossip:
		return "gossip"
	case Database:
		return "database"
	case Ops:
		return "ops"
	case Other:
		return "other"
	default:
		return fmt.Sprintf("service %d", uint8(s))
	}
}

func serviceAt(port uint16) Service {
	switch port {
	case frontPort:
		return API
	case peerPort:
		return Peer
	case gossipPort:
		return Gossip
	case databasePort:
		return Database
	case opsPort:
		return Ops
	default:
		return Other
	}
}
