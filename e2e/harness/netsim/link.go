package netsim

import "strings"

// Link selects packets by source, destination and service. From and To each hold a host name, a
// region name or the result of [Except]. An empty name matches every host that is in a region.
//
// A Link selects one direction. For example, a node in "eu" calls the peer port of a node in "us".
// The replies then match Link{From: "us", To: "eu", Service: Peer}.
type Link struct {
	From, To string
	Service  Service
}

// Bidirectional returns each link in both directions.
func Bidirectional(links ...Link) []Link {
	both := make([]Link, 0, 2*len(links))
	for _, l := range links {
		both = append(both, l, Link{From: l.To, To: l.From, Service: l.Service})
	}
	return both
}

const exceptPrefix = "!"

// Except returns a value for [Link.From] or [Link.To]. The value matches every host that is in a region, apart from
// the named host or the hosts of the named region. For example, Bidirectional(Link{From: region, To: Except(region)})
// selects all packets that enter or leave a region.
func Except(name string) string { return exceptPrefix + name }

func (l Link) matches(from, to *host, service Service) bool {
	return (l.Service == Any || l.Service == service) && from.matches(l.From) && to.matches(l.To)
}

// matches reports whether name, the From or To of a Link, selects the host.
func (h *host) matches(name string) bool {
	if name == "" {
		return h.Region != ""
	}
	if excluded, ok := strings.CutPrefix(name, exceptPrefix); ok {
		return h.Region != "" && !h.matches(excluded)
	}
	return name == h.Name || name == h.ProxyFor || name == h.Region
}

// Service identifies a kind of connection by the server's port. Every host has its own address,
// so all hosts use the same ports.
type Service uint16

const (
	// Any makes a [Link] match packets of all ports and protocols.
	Any Service = 0
	// API carries requests from clients to nodes.
	API Service = 8080
	// Peer carries requests between nodes.
	Peer Service = 7947
	// Gossip carries the membership protocol, over UDP and TCP.
	Gossip Service = 7946
	// Database carries PostgreSQL queries and replication.
	Database Service = 5432
	// Ops carries requests for metrics and to AdminService.
	Ops Service = 8180
)

// Port returns the service's port number, which is the same on every host.
func (s Service) Port() uint16 { return uint16(s) }

// serviceOf returns the [Service] of the first given port that is one of the Service constants. It returns [Any] if
// there is no such port.
func serviceOf(ports ...uint16) Service {
	for _, port := range ports {
		switch s := Service(port); s {
		case API, Peer, Gossip, Database, Ops:
			return s
		}
	}
	return Any
}
