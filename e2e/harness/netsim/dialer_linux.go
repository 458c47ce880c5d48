package netsim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// giveUpAfter is for how long what was not delivered is sent again.
const giveUpAfter = 2 * time.Second

// boundDialer dials from addr. The kernel chooses the port when it knows the
// destination, so that connections to many share the ports there are. What is sent
// into a cut is given up soon: nothing of it arrives long after the cut has healed.
func boundDialer(addr netip.Addr) *net.Dialer {
	return &net.Dialer{
		LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(addr, 0)),
		ControlContext: func(_ context.Context, _, _ string, c syscall.RawConn) error {
			var failed error
			if err := c.Control(func(fd uintptr) {
				failed = errors.Join(
					unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1),
					unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(giveUpAfter.Milliseconds())))
			}); err != nil {
				return err
			}
			if failed != nil {
				return fmt.Errorf("binding to %s alone: %w", addr, failed)
			}
			return nil
		},
	}
}
