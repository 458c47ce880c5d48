// Package loopback chooses listen addresses for child processes.
//
// The parent process chooses a port, but the child binds the port only later, and again after each restart. While the
// port is unbound, another program could take it. This package prevents that in three ways:
//
//   - On Linux, each parent process has its own IP address, so two processes never choose the same address.
//   - A process hands out ports in sequence, so it does not choose a port that a restarting child needs.
//   - The ports are below the ephemeral range, so no outgoing connection takes one.
//
// On systems other than Linux, all processes share 127.0.0.1. Each process begins its sequence of ports at a random
// port, so two processes rarely choose the same port.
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
)

// Shared is the loopback address that every system has, and that all processes share.
const Shared = "127.0.0.1"

const firstPort, portCount = 20000, 12000

//nolint:gochecknoglobals,gosec // the whole process shares one sequence of ports, and a port is no secret
var (
	portOffset = rand.Int64N(portCount)
	portsTried atomic.Int64
)

// Host returns the loopback address on which this process's servers should listen. On Linux, the address is derived
// from the process ID, so it is unique to this process. On other systems, it is [Shared]. The source address of local
// clients is always 127.0.0.1.
func Host() string {
	if runtime.GOOS != "linux" {
		return Shared
	}
	pid := os.Getpid() // has at most 22 bits
	return fmt.Sprintf("127.%d.%d.%d", 128+pid>>16, pid>>8&0xff, pid&0xff)
}

// FreePort returns a TCP port that is free on host. All calls in a process step through one range of ports in order,
// so a port is returned again only after the whole range has been tried.
func FreePort(ctx context.Context, host string) (int, error) {
	for range portCount {
		port := firstPort + int((portOffset+portsTried.Add(1))%portCount)
		if err := CheckFree(ctx, host, port); !errors.Is(err, syscall.EADDRINUSE) {
			return port, err
		}
	}
	return 0, fmt.Errorf("%s has no free port between %d and %d", host, firstPort, firstPort+portCount)
}

// FreeAddr is like [FreePort], but returns host:port.
func FreeAddr(ctx context.Context, host string) (string, error) {
	port, err := FreePort(ctx, host)
	return net.JoinHostPort(host, strconv.Itoa(port)), err
}

// CheckFree checks that a TCP port on an IPv4 host is free, by briefly binding the port. It returns
// [syscall.EADDRINUSE] if the port is taken, even by a program that does not accept connections yet.
func CheckFree(ctx context.Context, host string, port int) error {
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", host)
	if err != nil {
		return err
	}

	// Hold ForkLock while the socket is open, so that no new child process inherits the socket and keeps the port
	// bound. Do not call net.Listen while holding the lock: on macOS, net.Listen also takes ForkLock and could
	// deadlock.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	defer func() { _ = syscall.Close(fd) }()

	_ = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) // ignores connections in TIME_WAIT, as servers do
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: ips[0].As4(), Port: port}); err != nil {
		return fmt.Errorf("cannot listen on %s:%d: %w", host, port, err)
	}
	return nil
}
