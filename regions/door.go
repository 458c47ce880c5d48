package regions

import (
	"context"
	"errors"
	"fmt"
	"net"
)

// listenConfig is how a front door listens. Multipath TCP, which is on by default,
// does not let a listener refuse who comes and let in who is there.
func listenConfig() *net.ListenConfig {
	var lc net.ListenConfig
	lc.SetMultipathTCP(false)
	return &lc
}

// Listen takes an address for a Server long before it serves. Until the Server
// opens, whoever calls is refused, and goes elsewhere at once, certain that nobody
// saw the call: the kernel would let him in and take his call, which then waits for
// as long as the node takes to start.
//
// Of port 0, which nobody can know yet, and where the system is not Linux, callers
// wait.
func Listen(ctx context.Context, addr string) (net.Listener, error) {
	lc := listenConfig()
	held := !anyPort(addr)
	if held {
		lc.Control = shut
	}
	l, err := lc.Listen(ctx, "tcp", addr)
	if err != nil || !held {
		return l, err
	}
	if err := hold(l); err != nil {
		return nil, errors.Join(fmt.Errorf("hold %s: %w", addr, err), l.Close())
	}
	return l, nil
}

// anyPort reports whether the system is to choose the port.
func anyPort(addr string) bool {
	_, port, err := net.SplitHostPort(addr)
	return err == nil && (port == "" || port == "0")
}

// Open lets callers in whom Listen refuses: the addresses accept from then on, and
// Run serves those who came. Run does it too; whoever says that the node serves
// calls it before.
func (s *Server) Open() error {
	var errs []error
	for _, l := range []net.Listener{s.frontListener, s.peerListener, s.cfg.OpsListener} {
		if l == nil {
			continue
		}
		if err := hear(l); err != nil {
			errs = append(errs, fmt.Errorf("listen at %s: %w", l.Addr(), err))
		}
	}
	return errors.Join(errs...)
}
