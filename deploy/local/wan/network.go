// Package wan simulates the latency between regions that run on one machine.
//
// Each region has an HTTP CONNECT proxy. The proxy delays data to and from another region by half
// the round-trip time. It reads ahead while earlier data waits, so the delay does not reduce throughput.
// TLS and HTTP/2 pass through unchanged. A caller can also cut the link between two regions.
//
// Traffic that bypasses the proxies, such as gossip, is neither delayed nor cut.
package wan

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// RTT returns the round-trip time between two regions.
type RTT func(from, to string) time.Duration

// Uniform returns an RTT that is rtt between different regions, and 0 within a region.
func Uniform(rtt time.Duration) RTT {
	return func(from, to string) time.Duration {
		if from == to {
			return 0
		}
		return rtt
	}
}

// Network is a set of regions and the links between them. Its methods are safe for concurrent use.
type Network struct {
	rtt RTT

	mu       sync.Mutex
	regionOf map[string]string   // by a target's host:port; guarded by mu
	links    map[[2]string]*link // by source and destination region; guarded by mu
	proxies  []*proxy            // guarded by mu
}

// New returns a network in which no server is reachable yet. Register each server with [Network.Place].
func New(rtt RTT) *Network {
	return &Network{rtt: rtt, regionOf: make(map[string]string), links: make(map[[2]string]*link)}
}

// Place records that the server at addr, a host:port, is located in the given region. The proxies connect only to
// servers that Place has registered.
func (n *Network) Place(addr, region string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.regionOf[addr] = region
}

// Listen opens a region's CONNECT proxy on a free loopback port, and returns the proxy's URL.
// Call Listen before [Network.Run].
func (n *Network) Listen(ctx context.Context, region string) (proxyURL string, err error) {
	addr, err := n.Forward(ctx, region, "")
	return "http://" + addr, err
}

// Forward returns a local host:port that forwards TCP connections to target, with the delay of a client in the given
// region. It is for clients that cannot use a CONNECT proxy. Register target with [Network.Place] first.
func (n *Network) Forward(ctx context.Context, region, target string) (addr string, err error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp4", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("opening the proxy of region %q: %w", region, err)
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.proxies = append(n.proxies, &proxy{network: n, region: region, target: target, listener: listener})
	return listener.Addr().String(), nil
}

// Run serves the proxies until ctx ends. It then closes all connections and returns nil.
func (n *Network) Run(ctx context.Context) error {
	n.mu.Lock()
	proxies := n.proxies
	n.mu.Unlock()

	g, ctx := errgroup.WithContext(ctx)
	for _, p := range proxies {
		g.Go(func() error { return p.run(ctx) })
	}
	return g.Wait()
}

// Cut blocks all traffic between two regions. Clients get no error: their data is held back, and new connections hang.
func (n *Network) Cut(a, b string) {
	n.link(a, b).cut()
	n.link(b, a).cut()
}

// Heal undoes Cut. The data that was held back then arrives in order.
func (n *Network) Heal(a, b string) {
	n.link(a, b).heal()
	n.link(b, a).heal()
}

func (n *Network) lookUp(target string) (region string, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	region, ok = n.regionOf[target]
	return region, ok
}

func (n *Network) link(from, to string) *link {
	n.mu.Lock()
	defer n.mu.Unlock()

	key := [2]string{from, to}
	if n.links[key] == nil {
		n.links[key] = &link{delay: n.rtt(from, to) / 2}
	}
	return n.links[key]
}

// link is one direction of the path between two regions.
type link struct {
	delay time.Duration

	mu     sync.Mutex
	healed chan struct{} // nil unless the link is cut; closed by heal; guarded by mu
}

func (l *link) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.healed == nil {
		l.healed = make(chan struct{})
	}
}

func (l *link) heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.healed != nil {
		close(l.healed)
		l.healed = nil
	}
}

// awaitArrival blocks until data that was sent at the given time reaches the other end of the link. That is when the
// link's delay has passed and the link is not cut.
func (l *link) awaitArrival(ctx context.Context, sent time.Time) error {
	if remaining := time.Until(sent.Add(l.delay)); remaining > 0 {
		select {
		case <-time.After(remaining):
		case <-ctx.Done():
		}
	}

	l.mu.Lock()
	healed := l.healed
	l.mu.Unlock()

	if healed != nil {
		select {
		case <-healed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
