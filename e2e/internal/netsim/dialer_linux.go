package netsim

import (
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// retransmitTimeout is how long a connection from [Network.Dialer] retransmits lost data before it fails. Without this
// limit, a request sent during a network partition could arrive long after the partition has ended.
const retransmitTimeout = 2 * time.Second

// setDialOptions is the Control function of the dialers that [Network.Dialer] returns.
func setDialOptions(_, _ string, conn syscall.RawConn) error {
	var optionErr error
	err := conn.Control(func(fd uintptr) {
		optionErr = errors.Join(
			// This option keeps tests from running out of source ports. It lets connections to different servers share
			// a source port, although the dialer binds each socket to a source address.
			unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1),
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(retransmitTimeout.Milliseconds())),
		)
	})
	return errors.Join(err, optionErr)
}
