package netsim

import "strings"

// Link selects packets by source, destination and service. From and To each hold a host name, a
// region name or the result of [Except]. An empty name matches every host that is in a region.
//
// A Link matches packets in one direction only. For example, Link{From: "us", To: "eu", Service: Peer} matches the peer
// requests and the peer replies that "us" sends to "eu", but no packet that "eu" sends.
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

// Except returns a value for [Link.From] or [Link.To] that means "every host except the named host or region". The
// value never matches a host without a region, such as [Harness].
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
	// API is the port on which a Likewise node serves clients.
	API Service = 8080
	// Peer is the port on which a Likewise node serves other Likewise nodes.
	Peer Service = 7947
	// Gossip carries the membership protocol, over UDP and TCP.
	Gossip Service = 7946
	// Database carries PostgreSQL queries and replication.
	Database Service = 5432
	// Ops is the port on which a Likewise node serves metrics and the admin API.
	Ops Service = 8180
)

// Port returns the service's port number, which is the same on every host.
func (s Service) Port() uint16 { return uint16(s) }

// serviceOf returns the first of the ports that belongs to a known [Service], or [Any] if none does.
func serviceOf(ports ...uint16) Service {
	for _, port := range ports {
		switch s := Service(port); s {
		case API, Peer, Gossip, Database, Ops:
			return s
		}
	}
	return Any
}
