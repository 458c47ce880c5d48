//go:build !linux

package graceful

import (
	"net"
	"syscall"
)

// These functions need socket options of Linux. On other systems, the clients of a starting node
// wait, and a shutdown resets the connections in the accept queue.

func dropSYN(string, string, syscall.RawConn) error { return nil }
func reserve(net.Listener) error                    { return nil }
func startListening(net.Listener) error             { return nil }
func rejectNewConns(net.Listener)                   {}
func hasBacklog(net.Listener) bool                  { return false }
