package netsim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// Network is the hosts and the router between them. Its methods are safe for
// concurrent use.
type Network struct {
	hosts  map[string]*host
	router *router
	places *places

	mu     sync.Mutex
	faults []*ActiveFault // on the network now; guarded by mu
}

// Open makes the hosts. It works in a program that RunInNamespace has started, for
// one network at a time. Nothing passes before Run.
func Open(ctx context.Context, cfg Config) (*Network, error) {
	hosts, err := plan(cfg.Hosts)
	if err != nil {
		return nil, err
	}
	if len(hosts) > maxNumbered {
		return nil, fmt.Errorf("Hosts: want at most %d, have %d", maxNumbered-1, len(hosts)-1)
	}
	n := newNetwork(cfg, hosts)
	if err := n.build(ctx, hosts, cfg.Seed); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// newNetwork connects nothing.
func newNetwork(cfg Config, hosts []*host) *Network {
	n := &Network{hosts: make(map[string]*host), router: newRouter(cfg, hosts), places: &places{}}
	for _, h := range hosts {
		n.hosts[h.Name] = h
	}
	n.router.forecast(nil)
	return n
}

func (n *Network) build(ctx context.Context, hosts []*host, seed uint64) error {
	var here []*host
	for _, h := range hosts {
		if h.InHarness {
			here = append(here, h)
		}
	}
	d, err := openHere(addresses(here))
	if err != nil {
		return fmt.Errorf("opening the device of the harness: %w", err)
	}
	n.router.connect(Harness, d, seed, here...)
	for _, h := range hosts {
		if h.InHarness {
			continue
		}
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("opening the network: %w", context.Cause(ctx))
		}
		d, err := n.places.open(h.Name, addresses([]*host{h}))
		if err != nil {
			return fmt.Errorf("opening host %q: %w", h.Name, err)
		}
		n.router.connect(h.Name, d, seed, h)
	}
	return nil
}

func addresses(hosts []*host) []netip.Prefix {
	prefixes := make([]netip.Prefix, 0, len(hosts))
	for _, h := range hosts {
		prefixes = append(prefixes, netip.PrefixFrom(h.addr, prefixBits))
	}
	return prefixes
}

// Run carries packets until ctx ends, which is a clean stop: nil. It fails
// when any part of it fails, and then nothing passes any more.
func (n *Network) Run(ctx context.Context) error { return n.router.run(ctx) }

// Close removes the devices. Call it after Run has returned, and nothing else
// after it. A namespace goes when the last process in it has ended.
func (n *Network) Close() error {
	var errs []error
	for _, p := range n.router.ports {
		errs = append(errs, p.device.Close())
	}
	return errors.Join(append(errs, n.places.close())...)
}

// Addr returns the address of a host, and the zero Addr for a name that is no
// host's.
func (n *Network) Addr(host string) netip.Addr {
	if h, ok := n.hosts[host]; ok {
		return h.addr
	}
	return netip.Addr{}
}

// Within returns a function that runs another one in the namespace of a host,
// on the caller's goroutine, locked to its thread, and then brings the thread
// back. Sockets and processes that the other one opens there stay there;
// goroutines that it starts are not there. For hosts in the harness it just
// runs it.
func (n *Network) Within(host string) func(func() error) error {
	h, ok := n.hosts[host]
	switch {
	case !ok:
		return func(func() error) error { return n.unknown(host) }
	case h.InHarness:
		return func(fn func() error) error { return fn() }
	default:
		return func(fn func() error) error { return n.places.within(host, fn) }
	}
}

func (n *Network) unknown(host string) error {
	return fmt.Errorf("the network has no host %q", host)
}

// Dialer dials TCP from the address of a host in the harness. For other hosts,
// and names that are no host's, dialing fails: a process on the host can dial,
// or whoever opens the socket Within it.
func (n *Network) Dialer(client string) *net.Dialer {
	h, ok := n.hosts[client]
	switch {
	case !ok:
		return refusingDialer(n.unknown(client))
	case !h.InHarness:
		return refusingDialer(fmt.Errorf("host %q has a namespace of its own: dial within it", client))
	default:
		return boundDialer(h.addr)
	}
}

// Impair puts weather on the given ways, until it is healed. Several faults may
// be on one way: the worst of each kind holds. Names that are no host's and no
// region's select nothing, so Affected stays 0.
func (n *Network) Impair(weather Impairment, ways ...Link) *ActiveFault {
	b := &ActiveFault{weather: weather, ways: slices.Clone(ways), network: n}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults = append(n.faults, b)
	n.router.forecast(n.faults)
	return b
}

func (n *Network) heal(b *ActiveFault) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if i := slices.Index(n.faults, b); i >= 0 {
		n.faults = slices.Delete(n.faults, i, i+1)
		n.router.forecast(n.faults)
	}
}

// Stats are what was sent one way so far.
type Stats struct {
	Packets, Bytes int64
	// Taken is how many of the packets were dropped.
	Taken int64
}

// Stats returns what was sent between each two hosts for each service, for
// those ways on which anything was.
func (n *Network) Stats() map[Link]Stats {
	out := make(map[Link]Stats)
	hosts := n.router.hosts
	for i, from := range hosts {
		for j, to := range hosts {
			for s := Any + 1; s < services; s++ {
				c := &n.router.counters[n.router.link(i, j)*services+int(s)]
				if packets := c.packets.Load(); packets > 0 {
					way := Link{From: from.Name, To: to.Name, Service: s}
					out[way] = Stats{Packets: packets, Bytes: c.bytes.Load(), Taken: c.taken.Load()}
				}
			}
		}
	}
	return out
}
