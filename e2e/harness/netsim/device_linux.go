package netsim

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	tunPath    = "/dev/net/tun"
	deviceName = "wan"
	// deviceQueue is how many packets a device holds while the router is
	// busy: enough for bursts of all connections at once, so that nothing is
	// lost but by the weather.
	deviceQueue = 20_000
)

// openHere opens the device of the program's own namespace, after having made
// sure that it is one of which nobody depends on the network.
func openHere(addrs []netip.Prefix) (device, error) {
	links, err := netlink.LinkList()
	if err != nil {
		return nil, fmt.Errorf("listing the devices: %w", err)
	}
	for _, link := range links {
		if flags := link.Attrs().Flags; flags&net.FlagUp != 0 && flags&net.FlagLoopback == 0 {
			return nil, fmt.Errorf("%s is up: open a network inside of RunInNamespace, one at a time", link.Attrs().Name)
		}
	}
	return openDevice(addrs)
}

// openDevice opens a TUN device in the thread's namespace.
func openDevice(addrs []netip.Prefix) (device, error) {
	f, err := openTUN()
	if err != nil {
		return nil, err
	}
	if err := raise(deviceName, func(h *netlink.Handle, link netlink.Link) error {
		if err := h.LinkSetTxQLen(link, deviceQueue); err != nil {
			return fmt.Errorf("making its queue longer: %w", err)
		}
		for _, addr := range addrs {
			if err := h.AddrAdd(link, &netlink.Addr{IPNet: ipNet(addr)}); err != nil {
				return fmt.Errorf("giving it %s: %w", addr, err)
			}
		}
		return nil
	}); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// openTUN makes a device. The sender's kernel leaves checksums and the cutting
// of TCP into segments to it, and the receiver's kernel takes packets like
// that as they are: so the router carries up to 64 KiB at a time.
func openTUN() (*os.File, error) {
	fd, err := unix.Open(tunPath, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, explainOpen(fmt.Errorf("opening %s: %w", tunPath, err))
	}
	if err := setUp(fd); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), tunPath), nil
}

func setUp(fd int) error {
	req, err := unix.NewIfreq(deviceName)
	if err != nil {
		return fmt.Errorf("naming a TUN device: %w", err)
	}
	req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, req); err != nil {
		return explainMake(fmt.Errorf("making a TUN device: %w", err))
	}
	const segments = unix.TUN_F_CSUM | unix.TUN_F_TSO4 | unix.TUN_F_TSO_ECN
	if err := unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, segments); err != nil {
		return fmt.Errorf("taking over the work of a TUN device's kernel: %w", err)
	}
	return nil
}

func raiseLoopback() error {
	return raise("lo", func(*netlink.Handle, netlink.Link) error { return nil })
}

// raise configures a device of the thread's namespace and sets it up.
func raise(name string, configure func(*netlink.Handle, netlink.Link) error) error {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("opening netlink: %w", err)
	}
	defer h.Close()
	link, err := h.LinkByName(name)
	if err != nil {
		return fmt.Errorf("finding device %s: %w", name, err)
	}
	if err := configure(h, link); err != nil {
		return fmt.Errorf("configuring device %s: %w", name, err)
	}
	if err := h.LinkSetUp(link); err != nil {
		return fmt.Errorf("setting device %s up: %w", name, err)
	}
	return nil
}
