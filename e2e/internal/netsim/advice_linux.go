package netsim

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
)

const containerAdvice = "Start a container with --privileged, or with --cap-add SYS_ADMIN --cap-add NET_ADMIN --device /dev/net/tun " +
	"and without seccomp and AppArmor profiles."

// withNamespaceAdvice takes an error from starting a process in new namespaces, and adds advice on how to fix it.
func withNamespaceAdvice(err error) error {
	switch {
	case errors.Is(err, syscall.EPERM):
		return withAdvice(err, "Run as root, or allow user namespaces: sysctl -w kernel.unprivileged_userns_clone=1 (Debian) "+
			"or kernel.apparmor_restrict_unprivileged_userns=0 (Ubuntu).")
	case errors.Is(err, syscall.ENOSPC):
		return withAdvice(err, "Raise the sysctl limits user.max_user_namespaces, user.max_net_namespaces, "+
			"user.max_mnt_namespaces and user.max_ipc_namespaces.")
	case errors.Is(err, syscall.EINVAL):
		return withAdvice(err, "Use a kernel with CONFIG_USER_NS, CONFIG_NET_NS and CONFIG_IPC_NS.")
	default:
		return err
	}
}

// withTUNOpenAdvice takes an error from opening /dev/net/tun, and adds advice on how to fix it.
func withTUNOpenAdvice(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return withAdvice(err, "Run as root, or let all users open the device: chmod 666 "+tunPath+".")
	}
	return withAdvice(err, "Load the TUN driver as root: modprobe tun.")
}

// withTUNCreateAdvice takes an error from creating a TUN device, and adds advice on how to fix it.
func withTUNCreateAdvice(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return withAdvice(err, "Run as root, or let user namespaces configure networks: "+
			"sysctl -w kernel.apparmor_restrict_unprivileged_userns=0.")
	}
	return err
}

func withAdvice(err error, advice string) error {
	return fmt.Errorf("%w\n%s\n%s", err, advice, containerAdvice)
}
