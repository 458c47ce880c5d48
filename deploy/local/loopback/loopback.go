// Package loopback chooses listen addresses for child processes.
//
// A child that cannot inherit a listener binds its port some time after its parent
// chose the port, and again after each restart. This package keeps the port unused meanwhile:
//
//   - On Linux, each parent process has its own IP address, so two processes never choose the same address.
//   - A process hands out ports in sequence, so it does not choose a port that a restarting child needs.
//   - The ports are below the ephemeral range, so no outgoing connection takes one.
//
// On other systems all processes share 127.0.0.1. Each process begins at a random port, so collisions are rare.
package loopback

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

// Shared is the loopback address that every system has, and that all processes share.
const Shared = "127.0.0.1"

const firstPort, portCount = 20000, 12000

//nolint:gochecknoglobals,gosec // the whole process shares one sequence of ports, and a port is no secret
var (
	portOffset = rand.Int64N(portCount)
	portsTried atomic.Int64
)

// Host returns this process's own loopback address on Linux, and [Shared] elsewhere.
// Clients that connect to the address still have the source address 127.0.0.1.
func Host() string {
	if runtime.GOOS != "linux" {
		return Shared
	}
	pid := os.Getpid() // has at most 22 bits
	return fmt.Sprintf("127.%d.%d.%d", 128+pid>>16, pid>>8&0xff, pid&0xff)
}

// FreePort returns the next port of this process's sequence that is free on host.
func FreePort(ctx context.Context, host string) (int, error) {
	for range portCount {
		port := firstPort + int((portOffset+portsTried.Add(1))%portCount)
		if IsFree(ctx, net.JoinHostPort(host, strconv.Itoa(port))) {
			return port, nil
		}
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
	}
	return 0, fmt.Errorf("%s has no free port between %d and %d", host, firstPort, firstPort+portCount)
}

// FreeAddr is like [FreePort], but returns host:port.
func FreeAddr(ctx context.Context, host string) (string, error) {
	port, err := FreePort(ctx, host)
	return net.JoinHostPort(host, strconv.Itoa(port)), err
}

// IsFree reports whether no TCP listener is bound to addr. It connects instead of listening,
// because a concurrently forked child would inherit a trial listener and hold the port until its exec.
func IsFree(ctx context.Context, addr string) bool {
	dialer := net.Dialer{Timeout: time.Second}
	conn, err := dialer.DialContext(ctx, "tcp", addr)
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}
