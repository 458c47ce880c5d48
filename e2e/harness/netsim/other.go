//go:build !linux

package netsim

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
)

var errNotLinux = errors.New("regions that fail need Linux and its network namespaces, this is " + runtime.GOOS)

// RunInNamespace says that it needs Linux, and returns 1.
func RunInNamespace(func() int) int {
	fmt.Fprintln(os.Stderr, errNotLinux)
	return 1
}

type places struct{}

func (*places) open(string, []netip.Prefix) (device, error) { return nil, errNotLinux }
func (*places) within(string, func() error) error           { return errNotLinux }
func (*places) close() error                                { return nil }

func openHere([]netip.Prefix) (device, error) { return nil, errNotLinux }

func boundDialer(netip.Addr) *net.Dialer { return refusingDialer(errNotLinux) }
