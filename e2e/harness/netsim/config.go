package netsim

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"
)

// Harness is the host that every network has: the program itself, in no
// region.
const Harness = "harness"

// HostConfig is one host. Its address follows from its place in the list.
type HostConfig struct {
	// Name is unique among the names of hosts and regions.
	Name string
	// Region is where the host lies. Empty is nowhere: no distance from
	// anything, and hit only by faults that name the host.
	Region string
	// InHarness makes the host an address of this process, without a namespace of its own.
	InHarness bool
	// ProxyFor is the name of another host, as which this one counts: faults that
	// hit traffic of that host hit this one's too, and it lies where that host
	// lies. So a proxy in the harness can stand in for a server. Only for
	// InHarness; Region is then left empty or is the same.
	ProxyFor string
}

// Config is what Open makes.
type Config struct {
	// Hosts are all of them but the one named Harness.
	Hosts []HostConfig
	// RTT is the round trip between two different regions; within one there
	// is none. It is asked with a and b in either order, and each direction
	// takes half of what it says for that order. Nil is none.
	RTT time.Duration
	// Seed decides which packets are lost or doubled, and by how much jitter
	// delays them.
	Seed uint64
}

// host is a host with its address and with the host as which it counts, often
// itself.
type host struct {
	HostConfig
	addr netip.Addr
	as   *host
	port *port
}

// The network is 10.77.0.0/16: the third byte is the region's, from 1 in the
// order in which regions appear, 0 for hosts in none.
const (
	prefixBits = 16
	maxRegions = 255
	maxHosts   = 250 // in a region
)

func address(region, number int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 77, byte(region), byte(number)}) //nolint:gosec // plan bounds both
}

// plan gives each host its address; the first is that of the harness.
func plan(configs []HostConfig) ([]*host, error) {
	p := planner{names: make(map[string]*host), regions: make(map[string]int), taken: make(map[string]int)}
	p.add(HostConfig{Name: Harness, InHarness: true})
	for _, c := range configs {
		p.add(c)
	}
	for _, h := range p.hosts {
		if p.names[h.as.Region] != nil {
			p.refuse("Hosts: %q is both a host and a region", h.as.Region)
		}
	}
	return p.hosts, errors.Join(p.errs...)
}

type planner struct {
	hosts   []*host
	names   map[string]*host
	regions map[string]int // region → its number
	taken   map[string]int // region → hosts in it
	errs    []error
}

func (p *planner) refuse(format string, args ...any) {
	p.errs = append(p.errs, fmt.Errorf(format, args...))
}

func (p *planner) add(c HostConfig) {
	h := &host{HostConfig: c}
	h.as = h
	if c.ProxyFor != "" {
		p.stand(h)
	}
	switch {
	case c.Name == "" || strings.HasPrefix(c.Name, exceptMark) || strings.HasPrefix(c.Region, exceptMark):
		p.refuse("Hosts: want names, and none that begins with %q, have %q in region %q", exceptMark, c.Name, c.Region)
	case p.names[c.Name] != nil:
		p.refuse("Hosts: %q is there twice", c.Name)
	}
	p.names[c.Name] = h
	p.hosts = append(p.hosts, h)
	h.addr = p.next(h.as.Region)
}

// stand makes h count as another host.
func (p *planner) stand(h *host) {
	as := p.names[h.ProxyFor]
	switch {
	case as == nil:
		p.refuse("Hosts: %q is of %q, which is not listed before it", h.Name, h.ProxyFor)
	case !h.InHarness:
		p.refuse("Hosts: %q is of %q, so its kind must be InHarness", h.Name, h.ProxyFor)
	case h.Region != "" && h.Region != as.as.Region:
		p.refuse("Hosts: %q is of %q, which lies in %q, not in %q", h.Name, h.ProxyFor, as.as.Region, h.Region)
	default:
		h.as = as.as
	}
}

func (p *planner) next(region string) netip.Addr {
	if _, ok := p.regions[region]; !ok && region != "" {
		p.regions[region] = len(p.regions) + 1
	}
	p.taken[region]++
	if len(p.regions) > maxRegions || p.taken[region] > maxHosts {
		p.refuse("Hosts: want at most %d regions and %d hosts in each", maxRegions, maxHosts)
		return netip.Addr{}
	}
	return address(p.regions[region], p.taken[region])
}
