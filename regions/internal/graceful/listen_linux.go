package graceful

import (
	"errors"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// dropSYN is the hook net.ListenConfig.Control. It makes a new socket drop TCP connection requests (SYN), so
// that no client connects before [reserve] has run.
func dropSYN(_, _ string, raw syscall.RawConn) error {
	_ = controlRaw(raw, attachSYNFilter) // without the filter, an early connection is reset
	return nil
}

// reserve makes a TCP listener refuse all connections, but keep its port. Do not use it on a listener that was
// bound to port 0: the kernel would release the port that it chose.
func reserve(l net.Listener) error {
	return control(l, func(fd int) error {
		return errors.Join(
			setReuseAddr(fd, 0), // with SO_REUSEADDR on, another process could bind the port
			os.NewSyscallError("shutdown", unix.Shutdown(fd, unix.SHUT_RD)))
	})
}

// startListening makes a TCP listener accept connections, whether or not it was reserved.
func startListening(l net.Listener) error {
	const backlog = 1<<16 - 1 // the kernel lowers it to net.core.somaxconn
	return control(l, func(fd int) error {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) // fails if there is no filter
		return errors.Join(setReuseAddr(fd, 1), os.NewSyscallError("listen", unix.Listen(fd, backlog)))
	})
}

// rejectNewConns makes a TCP listener drop new SYN segments, while handshakes in progress complete.
// A client retransmits its SYN after a second or more, and is refused once the listener is closed.
func rejectNewConns(l net.Listener) {
	_ = control(l, attachSYNFilter) // fails if the socket supports no filter, as with multipath TCP
}

// hasBacklog reports whether a TCP listener has established connections that Accept has not returned yet.
func hasBacklog(l net.Listener) (waiting bool) {
	_ = control(l, func(fd int) error { // a closed listener has no backlog
		info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		waiting = err == nil && info.Unacked > 0 // for a listener, Unacked is the length of the accept queue
		return nil
	})
	return waiting
}

// attachSYNFilter makes a socket drop each segment that has the flag SYN without the flag ACK.
func attachSYNFilter(fd int) error {
	const (
		flagsOffset = 13 // in the TCP header
		syn         = 0x02
		ack         = 0x10
	)

	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: flagsOffset},
		{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: syn | ack},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: syn, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},      // drop the segment
		{Code: unix.BPF_RET | unix.BPF_K, K: 0xffff}, // keep the segment
	}

	filter := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]} //nolint:gosec // five instructions
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &filter)
}

func setReuseAddr(fd, value int) error {
	return os.NewSyscallError("setsockopt", unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, value))
}

// control calls the function [do] with the file descriptor of the listener's socket. It does nothing if the
// listener has no socket.
func control(l net.Listener, do func(fd int) error) error {
	socket, ok := l.(syscall.Conn)
	if !ok {
		return nil
	}

	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	return controlRaw(raw, do)
}

func controlRaw(raw syscall.RawConn, do func(fd int) error) error {
	var doErr error
	err := raw.Control(func(fd uintptr) { doErr = do(int(fd)) })
	return errors.Join(err, doErr)
}
