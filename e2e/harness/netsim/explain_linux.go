package netsim

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
)

const advicePrivileged = "in a container, start that with --privileged, or with --cap-add SYS_ADMIN --cap-add NET_ADMIN --device /dev/net/tun and without its seccomp and AppArmor profiles"

// explainStart adds to the error of starting a program in namespaces of its
// own what to change so that it does not come again.
func explainStart(uid int, err error) error {
	switch {
	case errors.Is(err, syscall.EPERM) && uid == 0:
		return advised(err, "root may not make network namespaces here: "+advicePrivileged)
	case errors.Is(err, syscall.EPERM):
		return advised(err, "users may not make user namespaces here: run it as root, or allow them with sysctl -w kernel.unprivileged_userns_clone=1 (Debian) or kernel.apparmor_restrict_unprivileged_userns=0 (Ubuntu); "+advicePrivileged)
	case errors.Is(err, syscall.ENOSPC):
		return advised(err, "the limit of namespaces is reached: raise user.max_user_namespaces, user.max_net_namespaces, user.max_mnt_namespaces and user.max_ipc_namespaces with sysctl -w")
	case errors.Is(err, syscall.EINVAL):
		return advised(err, "the kernel has no such namespaces: it needs CONFIG_USER_NS, CONFIG_NET_NS and CONFIG_IPC_NS")
	default:
		return err
	}
}

// explainOpen does so for the error of opening /dev/net/tun.
func explainOpen(err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return advised(err, "run it as root, or let users open the device with chmod 666 "+tunPath+", as udev does; "+advicePrivileged)
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENODEV), errors.Is(err, syscall.ENXIO):
		return advised(err, "the kernel needs its driver, which root loads with modprobe tun; "+advicePrivileged)
	default:
		return err
	}
}

// explainMake does so for the error of making a TUN device.
func explainMake(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return advised(err, "user namespaces give no rights over networks here: run it as root, or allow that with sysctl -w kernel.apparmor_restrict_unprivileged_userns=0; "+advicePrivileged)
	}
	return err
}

func advised(err error, advice string) error { return fmt.Errorf("%w\n%s", err, advice) }
