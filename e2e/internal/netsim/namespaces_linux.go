package netsim

import (
	"errors"
	"fmt"
	"runtime"

	"github.com/vishvananda/netns"
)

// namespaces maps the name of a host to the host's network namespace.
type namespaces map[string]netns.NsHandle

// create creates a namespace for a host and returns the TUN device in that namespace.
func (n namespaces) create(h *host) (device, error) {
	var d device
	err := restoringNamespace(func() error {
		ns, err := netns.New()
		if err != nil {
			return fmt.Errorf("creating a network namespace: %w", err)
		}
		n[h.Name] = ns

		if err := enableLoopback(); err != nil {
			return err
		}
		d, err = openDevice(h)
		return err
	})
	return d, err
}

// run calls fn in the namespace of a host.
func (n namespaces) run(host string, fn func() error) error {
	ns, ok := n[host]
	if !ok {
		return fmt.Errorf("the network has no host %q", host)
	}

	return restoringNamespace(func() error {
		if err := netns.Set(ns); err != nil {
			return fmt.Errorf("entering the namespace of %q: %w", host, err)
		}
		return fn()
	})
}

func (n namespaces) close() error {
	var errs []error
	for _, ns := range n {
		errs = append(errs, ns.Close())
	}
	clear(n)
	return errors.Join(errs...)
}

// restoringNamespace calls fn, which can switch the OS thread to another network namespace, and then switches the
// thread back. If switching back fails, the thread stays locked, so that no other goroutine runs in the wrong
// namespace.
func restoringNamespace(fn func() error) (err error) {
	runtime.LockOSThread()
	original, err := netns.Get()
	if err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("opening the current network namespace: %w", err)
	}
	defer original.Close() //nolint:errcheck // the handle is read-only

	defer func() {
		if restoreErr := netns.Set(original); restoreErr != nil {
			err = errors.Join(err, fmt.Errorf("restoring the network namespace: %w", restoreErr))
			return
		}
		runtime.UnlockOSThread()
	}()

	return fn()
}
