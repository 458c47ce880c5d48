package regions

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// peerDialer makes connections to other nodes. What such a node has not taken within
// undelivered is thrown away, and the connection with it: left to itself, the kernel
// would go on for minutes, and deliver a write long after its caller was told that
// nobody knows.
func peerDialer() *net.Dialer {
	return &net.Dialer{
		Timeout: dialTimeout,
		Control: func(_, _ string, raw syscall.RawConn) error {
			return controlRaw(raw, func(fd int) error {
				return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(undelivered.Milliseconds()))
			})
		},
	}
}

func controlRaw(raw syscall.RawConn, do func(fd int) error) error {
	var doErr error
	err := raw.Control(func(fd uintptr) { doErr = do(int(fd)) })
	return errors.Join(err, doErr)
}
