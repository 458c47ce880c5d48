package graceful

import (
	"context"
	"errors"
	"fmt"
	"net"
)

// Listen reserves a TCP address, but refuses connections until Server.Open is called. A refused
// client can try another node at once. With a plain listener, the client's request would wait in
// the kernel until the node has started.
//
// For port 0, and on systems other than Linux, Listen returns a plain listener.
func Listen(ctx context.Context, addr string) (net.Listener, error) {
	var config net.ListenConfig
	config.SetMultipathTCP(false) // multipath TCP does not support the filter of rejectNewConns
	if _, port, err := net.SplitHostPort(addr); err == nil && (port == "" || port == "0") {
		return config.Listen(ctx, "tcp", addr)
	}

	config.Control = dropSYN
	listener, err := config.Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}

	if err := reserve(listener); err != nil {
		return nil, errors.Join(fmt.Errorf("reserve %s: %w", addr, err), listener.Close())
	}
	return listener, nil
}
