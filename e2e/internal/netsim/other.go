//go:build !linux

package netsim

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"
)

var errNotLinux = errors.New("the simulated network needs Linux network namespaces, but this system is " + runtime.GOOS)

// RunInNamespace prints that it needs Linux, and returns 1.
func RunInNamespace(func() int) int {
	fmt.Fprintln(os.Stderr, errNotLinux)
	return 1
}

type namespaces struct{}

func (namespaces) create(*host) (device, error)   { return nil, errNotLinux }
func (namespaces) run(string, func() error) error { return errNotLinux }
func (namespaces) close() error                   { return nil }

func openHarnessDevice([]*host) (device, error) { return nil, errNotLinux }

func setDialOptions(string, string, syscall.RawConn) error { return errNotLinux }
