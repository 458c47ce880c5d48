package testkit

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Fault is a kind of network failure that affects the traffic from one node to another.
type Fault int

const (
	// Healthy delivers all traffic.
	Healthy Fault = iota
	// Refuse fails each dial with ECONNREFUSED. Open connections continue to work.
	Refuse
	// Stall holds all bytes until the fault ends, and then delivers them. A dial succeeds.
	Stall
	// BlackHole drops all bytes, and a dial in either direction times out after one second.
	// When the fault ends, each connection that lost bytes is reset.
	BlackHole
)

const dialTimeout = time.Second

// Network is a TCP network in memory. Each listener and each dialer belongs to a named node.
// All addresses are ports of 127.0.0.1, but no socket is opened. It is safe for concurrent use.
type Network struct {
	mu        sync.Mutex // guards the network, its listeners and its connections
	lastPort  uint16
	latency   time.Duration
	listeners map[string]*listener // by address
	faults    map[link]Fault
	conns     []*conn // both ends of each connection, until that end is closed
}

// link is one direction between two nodes.
type link struct{ from, to string }

// NewNetwork returns a network without faults or latency. Its connections are reset when the test ends.
func NewNetwork(tb testing.TB) *Network {
	tb.Helper()
	n := &Network{lastPort: 1023, listeners: make(map[string]*listener), faults: make(map[link]Fault)}
	tb.Cleanup(func() { n.resetIf(func(link) bool { return true }) })
	return n
}

// SetLatency sets the time that bytes need from one end of a connection to the other.
func (n *Network) SetLatency(latency time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latency = latency
}

// SetFault applies a fault to the bytes that the node [from] sends to the node [to], both requests and replies. Use
// Partition to apply a fault in both directions.
func (n *Network) SetFault(from, to string, fault Fault) {
	n.mu.Lock()
	defer n.mu.Unlock()

	changed := link{from, to}
	n.faults[changed] = fault

	for _, c := range n.conns {
		if c.in.link == changed {
			if c.in.lostBytes && fault != BlackHole {
				c.resetLocked()
			}
			c.in.changed.Broadcast()
		}
	}
}

// Partition applies a fault to the traffic between the nodes a and b, in both directions.
func (n *Network) Partition(a, b string, fault Fault) {
	n.SetFault(a, b, fault)
	n.SetFault(b, a, fault)
}

// Reset breaks all connections between two nodes. Unread bytes are lost, and both ends get ECONNRESET.
func (n *Network) Reset(a, b string) {
	n.resetIf(func(l link) bool { return l == link{a, b} || l == link{b, a} })
}

func (n *Network) resetIf(matches func(link) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for _, c := range n.conns {
		if matches(c.in.link) {
			c.resetLocked()
		}
	}
}

// Listen returns a listener of the node at an unused address.
func (n *Network) Listen(node string) net.Listener {
	n.mu.Lock()
	addr := n.newAddrLocked()
	n.mu.Unlock()

	return n.ListenAt(node, addr.String())
}

// ListenAt returns a listener of the node at the address of a closed listener, as after a restart.
func (n *Network) ListenAt(node, addr string) net.Listener {
	n.mu.Lock()
	defer n.mu.Unlock()

	l := &listener{network: n, node: node, addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr))}
	l.changed.L = &n.mu
	n.listeners[addr] = l
	return l
}

func (n *Network) newAddrLocked() *net.TCPAddr {
	n.lastPort++
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(n.lastPort)}
}

// Dialer returns the node's dial function, which fits http.Transport.DialContext. Its connections
// support deadlines and CloseWrite.
func (n *Network) Dialer(node string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		c, err := n.connect(node, addr)
		if os.IsTimeout(err) {
			select {
			case <-time.After(dialTimeout):
			case <-ctx.Done():
				err = ctx.Err()
			}
		}
		if err != nil {
			return nil, opError("dial", err)
		}
		return c, nil
	}
}

func (n *Network) connect(node, addr string) (*conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	l, ok := n.listeners[addr]
	if !ok {
		return nil, syscall.ECONNREFUSED
	}

	up := link{node, l.node}
	down := link{l.node, node}
	switch {
	case n.faults[up] == BlackHole || n.faults[down] == BlackHole:
		return nil, os.ErrDeadlineExceeded
	case n.faults[up] == Refuse || l.closed:
		return nil, syscall.ECONNREFUSED
	}

	client := &conn{network: n, local: n.newAddrLocked(), remote: l.addr, in: n.newPipe(down), out: n.newPipe(up)}
	server := &conn{network: n, local: l.addr, remote: client.local, in: client.out, out: client.in}
	n.conns = append(n.conns, client, server)

	l.queue = append(l.queue, server)
	l.changed.Broadcast()
	return client, nil
}

func opError(op string, err error) error { return &net.OpError{Op: op, Net: "tcp", Err: err} }

type listener struct {
	network *Network
	node    string
	addr    net.Addr
	changed sync.Cond
	queue   []*conn // connections that Accept has not returned yet
	closed  bool
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()

	for len(l.queue) == 0 {
		if l.closed {
			return nil, opError("accept", net.ErrClosed)
		}
		l.changed.Wait()
	}

	c := l.queue[0]
	l.queue = slices.Delete(l.queue, 0, 1)
	return c, nil
}

// Close makes new dials fail. Unlike with a real socket, Accept still returns the connections that were already
// queued.
func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()

	l.closed = true
	l.changed.Broadcast()
	return nil
}
