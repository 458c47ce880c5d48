package netsim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// device is a TUN device. Each Read and each Write transfers exactly one packet.
type device interface {
	io.ReadWriteCloser
	SetReadDeadline(time.Time) error
}

// port is the router's connection to one TUN device, like a socket on a network switch. It is not a TCP port.
type port struct {
	name   string
	device device
	random *rand.Rand // used only by the goroutine that reads the device
}

func (p *port) send(packet []byte) error {
	if _, err := p.device.Write(packet); err != nil {
		return fmt.Errorf("sending a packet to %s: %w", p.name, err)
	}
	return nil
}

// router forwards packets between ports, and applies latency and faults.
type router struct {
	rtt     time.Duration
	seed    uint64
	hosts   map[netip.Addr]*host
	ports   []*port
	delayed *delayQueue

	mu     sync.Mutex
	faults []*ActiveFault // guarded by mu
}

func newRouter(cfg Config) *router {
	return &router{rtt: cfg.RTT, seed: cfg.Seed, hosts: map[netip.Addr]*host{}, delayed: newDelayQueue()}
}

// connect attaches a device to the router, so that packets for the given hosts are written to that device. Call it
// before [router.run].
func (r *router) connect(d device, hosts ...*host) {
	random := rand.New(rand.NewPCG(r.seed, uint64(len(r.ports)))) //nolint:gosec // faults must be repeatable
	p := &port{name: hosts[0].Name, device: d, random: random}
	r.ports = append(r.ports, p)

	for _, h := range hosts {
		h.port = p
		r.hosts[h.addr] = h
	}
}

// run routes packets until ctx ends or a device fails.
func (r *router) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, p := range r.ports {
		g.Go(func() error { return r.receive(p) })
		g.Go(func() error {
			<-ctx.Done()
			return p.device.SetReadDeadline(time.Unix(1, 0)) // interrupts receive
		})
	}

	g.Go(func() error { return r.delayed.run(ctx) })
	return g.Wait()
}

// receive reads packets from the TUN device of p and routes them. To stop receive, the router sets a read deadline on
// the device; receive then returns nil.
func (r *router) receive(p *port) error {
	buf := make([]byte, maxPacketSize)
	for {
		n, err := p.device.Read(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("receiving a packet from %s: %w", p.name, err)
		}

		if err := r.route(p, buf[:n]); err != nil {
			return err
		}
	}
}

// route delivers, queues or drops one packet. The caller may reuse packet afterwards.
func (r *router) route(source *port, packet []byte) error {
	h := parseHeader(packet)
	from := r.hosts[h.from]
	to := r.hosts[h.to]
	if from == nil || to == nil || from.port != source {
		return nil // for example, IPv6 neighbour discovery
	}

	for _, delay := range r.impair(from, to, h.service) {
		delay += r.latency(from, to)
		if delay > 0 {
			r.delayed.add(time.Now().Add(delay), to.port, packet)
		} else if err := to.port.send(packet); err != nil {
			return err
		}
	}
	return nil
}

// impair finds the active faults that match a packet, and returns the result of [applyFaults] for those faults.
func (r *router) impair(from, to *host, service Service) []time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()

	var matching []*ActiveFault
	for _, f := range r.faults {
		if f.matches(from, to, service) {
			matching = append(matching, f)
		}
	}
	return applyFaults(matching, from.port.random)
}

// latency returns the one-way delay between two hosts when no fault is active.
func (r *router) latency(from, to *host) time.Duration {
	if from.Region == to.Region || from.Region == "" || to.Region == "" {
		return 0
	}
	return r.rtt / 2
}
