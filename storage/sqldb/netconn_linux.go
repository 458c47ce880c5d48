package sqldb

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// keepAliveDialer returns a dialer whose connections fail if sent data stays
// unacknowledged for tcpUserTimeout. withKeepAlive sets this timeout for the server's end.
func keepAliveDialer() net.Dialer {
	return net.Dialer{
		Timeout:         dialTimeout,
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: keepAliveIdle, Interval: keepAliveIdle / 3, Count: 3},
		Control: func(_, _ string, raw syscall.RawConn) error {
			return raw.Control(func(fd uintptr) {
				// The call fails on a non-TCP socket, which does not need the option.
				_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(tcpUserTimeout.Milliseconds()))
			})
		},
	}
}
