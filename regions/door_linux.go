package regions

import (
	"errors"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// deafen makes a TCP listener drop new SYN segments, while handshakes in progress complete.
// A client retransmits its SYN after a second or more, and is refused once the listener is closed.
// deafen does nothing where the kernel cannot filter segments, as for multipath TCP.
//
// A listener that is closed breaks the connections that it has not accepted. To
// their callers they are made: some have sent a call on them, and never learn
// that nobody saw it.
func deafen(l net.Listener) {
	_ = control(l, overhear)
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

// overhear drops the segments that begin connections.
func overhear(fd int) error {
	const (
		flags    = 13   // where in a TCP header they stand
		synOrAck = 0x12 // those that say whether a segment begins a connection
		syn      = 0x02
	)
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: flags},
		{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: synOrAck},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: syn, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0}, // drop it
		{Code: unix.BPF_RET | unix.BPF_K, K: 0xffff},
	}
	filter := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]} //nolint:gosec // five
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &filter)
}

// control lets do have the socket of a TCP listener. It does nothing to others.
func control(l net.Listener, do func(fd int) error) error {
	conn, ok := l.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	return controlRaw(raw, do)
}

func controlRaw(raw syscall.RawConn, do func(fd int) error) (err error) {
	return errors.Join(raw.Control(func(fd uintptr) { err = do(int(fd)) }), err)
}

// shut is a net.ListenConfig's Control for a listener that is to be held: nobody
// gets in between its opening and that.
func shut(_, _ string, raw syscall.RawConn) error {
	_ = controlRaw(raw, overhear) // or somebody may
	return nil
}

// hold makes a TCP listener of a given port refuse whoever calls, and keeps the
// port. It loses one that the kernel has chosen.
func hold(l net.Listener) error {
	return control(l, func(fd int) error {
		return errors.Join(
			reuse(fd, 0), // with it, another process could have the port meanwhile
			os.NewSyscallError("shutdown", unix.Shutdown(fd, unix.SHUT_RD)))
	})
}

// hear makes a TCP listener accept, whether it was held or not.
func hear(l net.Listener) error {
	const backlog = 1<<16 - 1 // the kernel bounds it
	return control(l, func(fd int) error {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) // there may be none
		return errors.Join(reuse(fd, 1), os.NewSyscallError("listen", unix.Listen(fd, backlog)))
	})
}

func reuse(fd, whether int) error {
	return os.NewSyscallError("setsockopt", unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, whether))
}
