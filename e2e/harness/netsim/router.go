package netsim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// device is where packets come from and go to: one a call, whole.
type device interface {
	io.ReadWriteCloser
	SetReadDeadline(time.Time) error
}

// port is where the hosts behind one device are connected to the router.
type port struct {
	name   string
	device device
	random *rand.Rand // only receive uses it
}

func (p *port) send(packet []byte) error {
	if _, err := p.device.Write(packet); err != nil {
		return fmt.Errorf("sending to %s: %w", p.name, err)
	}
	return nil
}

// ended says why p gives nothing more: nil after ctx has ended, for run sets a
// deadline then.
func (p *port) ended(ctx context.Context, err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) && ctx.Err() != nil {
		return nil //nolint:nilerr // it is the deadline that run has set
	}
	return fmt.Errorf("receiving from %s: %w", p.name, err)
}

// router takes packets from one port to another.
type router struct {
	hosts    []*host
	numbers  []uint8 // last two bytes of an address → index of its host + 1
	ports    []*port
	distance []time.Duration // by link
	chart    atomic.Pointer[chart]
	counters []counter // by link and service
	late     *queue
}

// chart is what holds on each link for each service now; nil is nothing.
type chart []*forecast

type counter struct{ packets, bytes, taken atomic.Int64 }

// maxNumbered is bounded by the type of router.numbers.
const maxNumbered = 255

func newRouter(cfg Config, hosts []*host) *router {
	r := &router{
		hosts:    hosts,
		numbers:  make([]uint8, 1<<16),
		distance: make([]time.Duration, len(hosts)*len(hosts)),
		counters: make([]counter, len(hosts)*len(hosts)*services),
		late:     newQueue(),
	}
	for i, from := range hosts {
		b := from.addr.As4()
		r.numbers[int(b[2])<<8|int(b[3])] = uint8(i + 1) // at most maxNumbered
		for j, to := range hosts {
			r.distance[r.link(i, j)] = distance(cfg, from.as.Region, to.as.Region)
		}
	}
	return r
}

func distance(cfg Config, from, to string) time.Duration {
	if from == to || from == "" || to == "" {
		return 0
	}
	return cfg.RTT / 2
}

// connect gives hosts a port at a device. All calls come before run.
func (r *router) connect(name string, d device, seed uint64, hosts ...*host) {
	p := &port{name: name, device: d, random: rand.New(rand.NewPCG(seed, uint64(len(r.ports))))} //nolint:gosec // repeatable
	r.ports = append(r.ports, p)
	for _, h := range hosts {
		h.port = p
	}
}

func (r *router) link(from, to int) int { return from*len(r.hosts) + to }

// forecast looks at the weather for every link.
func (r *router) forecast(faults []*ActiveFault) {
	next := make(chart, len(r.counters))
	for i, from := range r.hosts {
		for j, to := range r.hosts {
			for s := Any + 1; s < services; s++ {
				next[r.link(i, j)*services+int(s)] = look(faults, from, to, s)
			}
		}
	}
	r.chart.Store(&next)
}

func look(faults []*ActiveFault, from, to *host, service Service) *forecast {
	var f *forecast
	for _, b := range faults {
		if !b.takes(from, to, service) {
			continue
		}
		if f == nil {
			f = &forecast{}
		}
		f.Impairment = f.worst(b.weather)
		f.faults = append(f.faults, b)
	}
	return f
}

// run routes until ctx ends or a device fails.
func (r *router) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, p := range r.ports {
		g.Go(func() error { return r.receive(ctx, p) })
	}
	g.Go(func() error { return r.late.run(ctx) })
	g.Go(func() error {
		<-ctx.Done()
		var errs []error
		for _, p := range r.ports {
			errs = append(errs, p.device.SetReadDeadline(time.Unix(1, 0)))
		}
		return errors.Join(errs...)
	})
	return g.Wait()
}

func (r *router) receive(ctx context.Context, p *port) error {
	buf := make([]byte, maxPacket)
	for {
		n, err := p.device.Read(buf)
		if err != nil {
			return p.ended(ctx, err)
		}
		if err := r.route(p, buf[:n]); err != nil {
			return err
		}
	}
}

// route decides what becomes of a packet that came from p. What is to arrive
// at once does so before route returns; packet is the caller's again then.
func (r *router) route(p *port, packet []byte) error {
	h, ok := parse(packet)
	if !ok {
		return nil // IPv6 of a kernel that looks for neighbours, and the like
	}
	i, j := int(r.numbers[h.from])-1, int(r.numbers[h.to])-1
	if i < 0 || j < 0 || r.hosts[i].port != p {
		return nil // there is no such host
	}
	link := r.link(i, j)
	cell := link*services + int(h.service)
	count := &r.counters[cell]
	count.packets.Add(1)
	count.bytes.Add(int64(len(packet) - offloads))

	outlook := fate{copies: 1}
	if f := (*r.chart.Load())[cell]; f != nil {
		outlook = f.meet(p.random)
		if outlook.copies == 0 {
			count.taken.Add(1)
		}
	}
	return r.deliver(r.hosts[j].port, packet, r.distance[link], outlook)
}

func (r *router) deliver(to *port, packet []byte, distance time.Duration, outlook fate) error {
	for _, delay := range outlook.delays[:outlook.copies] {
		if delay += distance; delay > 0 {
			r.late.put(time.Now().Add(delay), to, packet)
			continue
		}
		if err := to.send(packet); err != nil {
			return err
		}
	}
	return nil
}
