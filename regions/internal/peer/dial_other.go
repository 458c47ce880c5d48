//go:build !linux

package peer

import "net"

// newDialer returns a plain dialer, because only Linux has TCP_USER_TIMEOUT.
func newDialer() *net.Dialer { return &net.Dialer{Timeout: dialTimeout} }
