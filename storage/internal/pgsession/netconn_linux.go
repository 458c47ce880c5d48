package pgsession

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// setUserTimeout makes a socket fail if sent data stays unacknowledged for TCPUserTimeout.
func setUserTimeout(_, _ string, raw syscall.RawConn) error {
	return raw.Control(func(fd uintptr) {
		// The call fails on a non-TCP socket, which does not need the option.
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(TCPUserTimeout.Milliseconds()))
	})
}
