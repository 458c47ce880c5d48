//go:build !linux

package regions

import (
	"net"
	"syscall"
)

// deafen does nothing: only Linux can refuse who comes and let in who is there.
func deafen(net.Listener) {}

// hasBacklog returns false: it is implemented only for Linux.
func hasBacklog(net.Listener) bool { return false }

// shut, hold and hear do nothing: callers of a node that starts wait until it
// accepts.
func shut(string, string, syscall.RawConn) error { return nil }

func hold(net.Listener) error { return nil }

func hear(net.Listener) error { return nil }
