package netsim

import (
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// retransmitTimeout limits how long a dialed connection retransmits unacknowledged data. Without
// the limit, a request sent during a cut could arrive long after the cut has healed.
const retransmitTimeout = 2 * time.Second

// setDialOptions is the Control function of the dialers that [Network.Dialer] returns.
func setDialOptions(_, _ string, conn syscall.RawConn) error {
	var optionErr error
	err := conn.Control(func(fd uintptr) {
		optionErr = errors.Join(
			// Binding to a source address normally reserves a source port. With this option the kernel picks the
			// port only when connecting, so connections to different servers can share a port, and ports do not run
			// out.
			unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1),
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(retransmitTimeout.Milliseconds())),
		)
	})
	return errors.Join(err, optionErr)
}
