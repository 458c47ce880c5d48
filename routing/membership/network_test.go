package membership

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

// network connects memberlist transports in memory, without latency.
type network struct {
	mu         sync.Mutex
	hosts      int
	transports map[string]*transport // by address
	blocked    map[[2]string]bool    // by source and destination address

	sawPlaintext atomic.Bool // a packet contained an unencrypted entry
}

func newNetwork() *network {
	return &network{transports: map[string]*transport{}, blocked: map[[2]string]bool{}}
}

// newAddr returns an unused address. Each address sorts after all the addresses that newAddr returned before.
func (n *network) newAddr() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts++
	return fmt.Sprintf("127.0.0.%d:7946", n.hosts)
}

func (n *network) listen(addr string) *transport {
	n.mu.Lock()
	defer n.mu.Unlock()
	t := &transport{
		network: n, addr: netip.MustParseAddrPort(addr),
		packets: make(chan *memberlist.Packet, 256), streams: make(chan net.Conn, 256),
	}
	n.transports[addr] = t
	return t
}

// block drops all traffic in one direction.
func (n *network) block(from, to []*testNode) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, a := range from {
		for _, b := range to {
			n.blocked[[2]string{a.addr, b.addr}] = true
		}
	}
}

func (n *network) partition(a, b []*testNode) {
	n.block(a, b)
	n.block(b, a)
}

// blockedAddr returns an unused address that is partitioned from the given nodes.
func (n *network) blockedAddr(nodes []*testNode) string {
	addr := n.newAddr()
	n.partition([]*testNode{{addr: addr}}, nodes)
	return addr
}

func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.blocked)
}

// link looks up the path between two addresses. The result [target] is the transport at the address [to], or nil
// if no open transport is there. The result [blocked] is true if the network drops traffic from [from] to [to].
func (n *network) link(from, to string) (target *transport, blocked bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if t := n.transports[to]; t != nil && !t.closed.Load() {
		target = t
	}
	return target, n.blocked[[2]string{from, to}]
}

// transport implements memberlist.Transport. A closed transport neither sends nor receives.
type transport struct {
	network *network
	addr    netip.AddrPort
	packets chan *memberlist.Packet
	streams chan net.Conn
	closed  atomic.Bool
}

func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.addr.Addr().AsSlice(), int(t.addr.Port()), nil
}

func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }
func (t *transport) StreamCh() <-chan net.Conn           { return t.streams }

func (t *transport) Shutdown() error {
	t.closed.Store(true)
	return nil
}

func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	if bytes.Contains(b, []byte("peer_addr")) {
		t.network.sawPlaintext.Store(true)
	}
	if target, blocked := t.network.link(t.addr.String(), addr); target != nil && !blocked && !t.closed.Load() {
		select {
		case target.packets <- &memberlist.Packet{Buf: bytes.Clone(b), From: net.UDPAddrFromAddrPort(t.addr), Timestamp: time.Now()}:
		default: // the receive buffer is full
		}
	}
	return time.Now(), nil
}

func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return t.dial(ctx, "tcp", addr)
}

// dial times out if either direction is blocked, and is refused if the address has no open transport.
func (t *transport) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	target, blocked := t.network.link(t.addr.String(), addr)
	if _, replyBlocked := t.network.link(addr, t.addr.String()); blocked || replyBlocked {
		<-ctx.Done()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
	}
	if target == nil || t.closed.Load() {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	client, server := net.Pipe()
	target.streams <- server
	return client, nil
}
