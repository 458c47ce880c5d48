package postgres

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

const (
	diskFolder  = "disk"
	ballastFile = "ballast"
)

// disk is a file system in memory, of a size of its own. Nil is none.
type disk struct {
	dir string
}

// mountDisk mounts one in a folder.
func mountDisk(folder string, size int64) (*disk, error) {
	d := &disk{dir: filepath.Join(folder, diskFolder)}
	if err := os.Mkdir(d.dir, 0o700); err != nil {
		return nil, fmt.Errorf("making a folder for the disk: %w", err)
	}
	err := syscall.Mount("likewise", d.dir, "tmpfs", syscall.MS_NOSUID|syscall.MS_NODEV, fmt.Sprintf("size=%d,mode=0711", size))
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("mounting a disk: %w: run this as root, or in a mount namespace of its own", err)
	}
	if err != nil {
		return nil, fmt.Errorf("mounting a disk of %d bytes: %w", size, err)
	}
	return d, nil
}

// unmount also works while somebody uses the disk. Doing so again does nothing.
func (d *disk) unmount() error {
	if d == nil {
		return nil
	}
	err := syscall.Unmount(d.dir, syscall.MNT_DETACH)
	if err != nil && !errors.Is(err, syscall.EINVAL) && !errors.Is(err, fs.ErrNotExist) { // EINVAL: nothing is mounted there
		return fmt.Errorf("unmounting the disk: %w", err)
	}
	return nil
}

// releaseDisk unmounts what a process that was killed left in a folder.
func releaseDisk(folder string) {
	_ = (&disk{dir: filepath.Join(folder, diskFolder)}).unmount() // then the folder cannot be removed
}

func (d *disk) room() (int64, error) {
	var stat syscall.Statfs_t
	if err := syscall.Statfs(d.dir, &stat); err != nil {
		return 0, err
	}
	return int64(stat.Bavail) * stat.Bsize, nil //nolint:gosec // far below 2^63
}

// fillTries is how often the room that is left is taken: somebody else may take
// a part of it meanwhile.
const fillTries = 1000

func (d *disk) fill() error {
	ballast, err := os.OpenFile(d.ballast(), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer ballast.Close()
	for range fillTries {
		room, err := d.room()
		if err != nil || room == 0 {
			return err
		}
		info, err := ballast.Stat()
		if err != nil {
			return err
		}
		// A failed fallocate releases all its pages. Request only half of the free space, because the database also takes pages.
		err = syscall.Fallocate(int(ballast.Fd()), 0, info.Size(), room/2)
		if err != nil && !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EINTR) {
			return os.NewSyscallError("fallocate", err)
		}
	}
	return errRace
}

var errRace = errors.New("somebody makes room as fast as it is taken")

func (d *disk) free() error {
	err := os.Remove(d.ballast())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (d *disk) ballast() string { return filepath.Join(d.dir, ballastFile) }
