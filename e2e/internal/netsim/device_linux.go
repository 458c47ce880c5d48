package netsim

import (
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	tunPath    = "/dev/net/tun"
	deviceName = "netsim"
	// deviceQueueLength is the number of packets that a TUN device buffers while the router is busy. A short queue
	// would overflow during a burst, and cause packet loss that the test did not ask for.
	deviceQueueLength = 20_000
)

// openHarnessDevice creates the TUN device of the test process. To avoid changing the machine's real network, it fails
// unless the current network namespace looks new: only the loopback device is up.
func openHarnessDevice(hosts []*host) (device, error) {
	links, err := netlink.LinkList()
	if err != nil {
		return nil, fmt.Errorf("listing network devices: %w", err)
	}

	for _, link := range links {
		if flags := link.Attrs().Flags; flags&net.FlagUp != 0 && flags&net.FlagLoopback == 0 {
			return nil, fmt.Errorf("device %s is up: call Open inside RunInNamespace, for one network at a time", link.Attrs().Name)
		}
	}

	return openDevice(hosts...)
}

// openDevice creates a TUN device with the hosts' addresses in the current thread's namespace.
func openDevice(hosts ...*host) (device, error) {
	f, err := openTUN()
	if err != nil {
		return nil, err
	}

	if err := configureDevice(hosts); err != nil {
		return nil, errors.Join(fmt.Errorf("configuring the TUN device: %w", err), f.Close())
	}
	return f, nil
}

func configureDevice(hosts []*host) error {
	link, err := netlink.LinkByName(deviceName)
	if err != nil {
		return err
	}
	if err := netlink.LinkSetTxQLen(link, deviceQueueLength); err != nil {
		return fmt.Errorf("setting the queue length: %w", err)
	}

	for _, h := range hosts {
		addr := &net.IPNet{IP: h.addr.AsSlice(), Mask: net.CIDRMask(prefixBits, h.addr.BitLen())}
		if err := netlink.AddrAdd(link, &netlink.Addr{IPNet: addr}); err != nil {
			return fmt.Errorf("adding address %s: %w", addr, err)
		}
	}

	return netlink.LinkSetUp(link)
}

// enableLoopback brings up the loopback device of the current thread's namespace.
func enableLoopback() error {
	link, err := netlink.LinkByName("lo")
	if err == nil {
		err = netlink.LinkSetUp(link)
	}
	if err != nil {
		return fmt.Errorf("enabling the loopback device: %w", err)
	}
	return nil
}

// openTUN creates a TUN device. The kernel removes the device when the file is closed.
func openTUN() (*os.File, error) {
	fd, err := unix.Open(tunPath, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, withTUNOpenAdvice(fmt.Errorf("opening %s: %w", tunPath, err))
	}

	if err := createTUN(fd); err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), tunPath), nil
}

func createTUN(fd int) error {
	req, err := unix.NewIfreq(deviceName)
	if err != nil {
		return fmt.Errorf("naming a TUN device: %w", err)
	}

	req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, req); err != nil {
		return withTUNCreateAdvice(fmt.Errorf("creating a TUN device: %w", err))
	}

	// These offload flags stop the kernel from splitting TCP data into small packets. The router then handles fewer
	// packets and uses less CPU.
	const offloads = unix.TUN_F_CSUM | unix.TUN_F_TSO4 | unix.TUN_F_TSO_ECN
	if err := unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, offloads); err != nil {
		return fmt.Errorf("enabling offloads on a TUN device: %w", err)
	}
	return nil
}
