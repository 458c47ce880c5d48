package netsim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
)

// Network is a set of hosts and the router that connects them. It is safe for concurrent use.
type Network struct {
	hosts      map[string]*host
	router     *router
	namespaces namespaces
}

// Open creates the hosts' namespaces and devices. The process must run inside [RunInNamespace],
// and can have only one open network at a time. No packet is delivered before [Network.Run].
func Open(ctx context.Context, cfg Config) (*Network, error) {
	hosts, err := assignAddresses(cfg.Hosts)
	if err != nil {
		return nil, err
	}

	n := newNetwork(cfg, hosts)
	if err := n.openDevices(ctx, hosts); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

func newNetwork(cfg Config, hosts []*host) *Network {
	n := &Network{hosts: map[string]*host{}, router: newRouter(cfg), namespaces: namespaces{}}
	for _, h := range hosts {
		n.hosts[h.Name] = h
	}
	return n
}

// openDevices creates the TUN devices. The hosts that set [HostConfig.InHarness] share one device. Every other host
// gets its own device.
func (n *Network) openDevices(ctx context.Context, hosts []*host) error {
	var inHarness, inNamespace []*host
	for _, h := range hosts {
		if h.InHarness {
			inHarness = append(inHarness, h)
		} else {
			inNamespace = append(inNamespace, h)
		}
	}

	d, err := openHarnessDevice(inHarness)
	if err != nil {
		return fmt.Errorf("opening the device of the harness: %w", err)
	}
	n.router.connect(d, inHarness...)

	for _, h := range inNamespace {
		if ctx.Err() != nil {
			return fmt.Errorf("opening the network: %w", context.Cause(ctx))
		}

		d, err := n.namespaces.create(h)
		if err != nil {
			return fmt.Errorf("creating host %q: %w", h.Name, err)
		}
		n.router.connect(d, h)
	}
	return nil
}

// Run routes packets until ctx ends, and then returns nil. If a device fails, Run stops routing
// and returns the error.
func (n *Network) Run(ctx context.Context) error { return n.router.run(ctx) }

// Close removes the devices. Call it after Run has returned. The kernel removes a host's namespace
// when the last process in the namespace exits.
func (n *Network) Close() error {
	var errs []error
	for _, p := range n.router.ports {
		errs = append(errs, p.device.Close())
	}
	return errors.Join(append(errs, n.namespaces.close())...)
}

// Addr returns the address of a host, or the zero address if the host does not exist.
func (n *Network) Addr(host string) netip.Addr {
	if h := n.hosts[host]; h != nil {
		return h.addr
	}
	return netip.Addr{}
}

// Within returns a function that calls fn in the network namespace of a host. Sockets and processes
// that fn creates stay in that namespace. Goroutines that fn starts run outside the namespace.
func (n *Network) Within(host string) func(fn func() error) error {
	return func(fn func() error) error {
		if h := n.hosts[host]; h != nil && h.InHarness {
			return fn()
		}
		return n.namespaces.run(host, fn)
	}
}

// Dialer returns a TCP dialer that connects from the given host's address. It works only for a host that sets
// [HostConfig.InHarness]. For any other host, use [Network.Within].
func (n *Network) Dialer(host string) *net.Dialer {
	h := n.hosts[host]
	if h == nil || !h.InHarness {
		return &net.Dialer{Control: func(string, string, syscall.RawConn) error {
			return fmt.Errorf("the harness has no host %q to dial from", host)
		}}
	}
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: h.addr.AsSlice()}, Control: setDialOptions}
}
