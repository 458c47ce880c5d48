package netsim

import (
	"context"
	"net"
	"syscall"
)

// refusingDialer fails every call for the same reason.
func refusingDialer(reason error) *net.Dialer {
	return &net.Dialer{
		ControlContext: func(context.Context, string, string, syscall.RawConn) error { return reason },
	}
}
