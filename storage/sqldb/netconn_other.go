//go:build !linux

package sqldb

import "net"

// keepAliveDialer returns a dialer with TCP keep-alive. Without TCP_USER_TIMEOUT, only
// statement timeouts detect a server that stops acknowledging data.
func keepAliveDialer() net.Dialer {
	return net.Dialer{
		Timeout:         dialTimeout,
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: probeIdleAfter, Interval: probeIdleAfter / 3, Count: 3},
	}
}
