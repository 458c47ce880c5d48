package netsim

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"

	"github.com/vishvananda/netns"
)

// places are the namespaces of the hosts.
type places struct {
	namespaces map[string]netns.NsHandle
}

// open makes a namespace and returns the device in it.
func (p *places) open(name string, addrs []netip.Prefix) (device, error) {
	var d device
	err := away(func() error {
		ns, err := netns.New()
		if err != nil {
			return fmt.Errorf("making a network namespace: %w", err)
		}
		if p.namespaces == nil {
			p.namespaces = make(map[string]netns.NsHandle)
		}
		p.namespaces[name] = ns
		if err := raiseLoopback(); err != nil {
			return err
		}
		d, err = openDevice(addrs)
		return err
	})
	return d, err
}

func (p *places) within(name string, fn func() error) error {
	ns, ok := p.namespaces[name]
	if !ok {
		return fmt.Errorf("entering the namespace of %q: %w", name, net.ErrClosed)
	}
	return away(func() error {
		if err := netns.Set(ns); err != nil {
			return fmt.Errorf("entering the namespace of %q: %w", name, err)
		}
		return fn()
	})
}

func (p *places) close() error {
	var errs []error
	for _, ns := range p.namespaces {
		errs = append(errs, ns.Close())
	}
	p.namespaces = nil
	return errors.Join(errs...)
}

// away runs fn, which may take the thread to another network namespace, and
// brings the thread back. Should it not come back, it stays locked, so that
// nothing else runs on it, and ends with the goroutine.
func away(fn func() error) (err error) {
	runtime.LockOSThread()
	home, err := netns.Get()
	if err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("finding out which namespace this is: %w", err)
	}
	defer func() {
		defer home.Close() //nolint:errcheck // it was only read
		if back := netns.Set(home); back != nil {
			err = errors.Join(err, fmt.Errorf("coming back from a namespace: %w", back))
			return
		}
		runtime.UnlockOSThread()
	}()
	return fn()
}
