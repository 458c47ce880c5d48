package netsim

import "strings"

// Link selects packets by where they come from, where they go, and what the
// connection is for. From and To are the name of a host or of a region, or one
// of these in Except, or empty for any host that lies in a region.
//
// From and To are of the packet, Service is of the connection: the answers of
// a node of "us" at its peer port, to a node of "eu", go the way from "us" to
// "eu" with the service Peer.
type Link struct {
	From, To string
	Service  Service
}

// Both returns the given ways and their reverses.
func Bidirectional(ways ...Link) []Link {
	both := make([]Link, 0, 2*len(ways))
	for _, w := range ways {
		both = append(both, w, Link{From: w.To, To: w.From, Service: w.Service})
	}
	return both
}

const exceptMark = "!"

// Except stands for all hosts that lie in a region, but not the one of that
// name or those of the region of that name. A region is cut off by
// Bidirectional(Link{From: region, To: Except(region)}).
func Except(name string) string { return exceptMark + name }

// String says the way as in "eu > us peer".
func (w Link) String() string {
	return placeName(w.From) + " > " + placeName(w.To) + " " + w.Service.String()
}

func placeName(name string) string {
	if name == "" {
		return "any"
	}
	if other, ok := strings.CutPrefix(name, exceptMark); ok {
		return "all but " + other
	}
	return name
}

// takes says whether a packet of the service from one host to another goes
// this way.
func (w Link) takes(from, to *host, service Service) bool {
	return (w.Service == Any || w.Service == service) && from.is(w.From) && to.is(w.To)
}

// is says whether the name of a host, of a region or of several is one of h's.
func (h *host) is(name string) bool {
	if name == "" {
		return h.as.Region != ""
	}
	if other, ok := strings.CutPrefix(name, exceptMark); ok {
		return h.as.Region != "" && !h.is(other)
	}
	return name == h.Name || name == h.as.Name || name == h.as.Region
}
