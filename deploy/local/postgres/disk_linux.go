package postgres

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// mountDisk creates dir and mounts a tmpfs of size bytes on it.
func mountDisk(dir string, size int64) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}

	err := syscall.Mount("likewise", dir, "tmpfs", syscall.MS_NOSUID|syscall.MS_NODEV, fmt.Sprintf("size=%d,mode=0711", size))
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("mounting a tmpfs: %w: run this as root, or in a mount namespace", err)
	}
	return wrap(err, "mounting a tmpfs of %d bytes", size)
}

// unmountDisk unmounts dir, even if a process still uses it. The call fails harmlessly if dir is no mount point.
func unmountDisk(dir string) { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }

// fillDisk grows the file at path until its file system has no free space.
func fillDisk(path string) error {
	filler, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer filler.Close()

	for range 1000 {
		var stat syscall.Statfs_t
		if err := syscall.Statfs(path, &stat); err != nil || stat.Bavail == 0 {
			return err
		}
		info, err := filler.Stat()
		if err != nil {
			return err
		}

		// Request only half of the free space. A request for all of it would fail, and allocate nothing, if PostgreSQL
		// wrote to the disk in the meantime.
		err = syscall.Fallocate(int(filler.Fd()), 0, info.Size(), int64(stat.Bavail)*stat.Bsize/2) //nolint:gosec // far below 2^63
		if err != nil && !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EINTR) {
			return os.NewSyscallError("fallocate", err)
		}
	}

	return errors.New("the server frees space as fast as the filler file grows")
}
