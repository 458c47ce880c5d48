package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"likewise/deploy/local/process"
)

const tempPrefix = "likewise-postgres-"

// tempDir holds a server's temporary files. The process that created the folder holds a file lock in it.
// The kernel releases the lock when that process dies, so an unlocked folder is abandoned.
type tempDir struct {
	path string
	lock *os.File
}

// newTempDir creates a temporary folder that the server's account can enter.
// It also removes the folders that killed processes have abandoned.
func newTempDir(ctx context.Context) (*tempDir, error) {
	owner, err := defaultAccount()
	if err != nil {
		return nil, err
	}

	parent, err := filepath.Abs(os.TempDir())
	if err != nil || owner.checkAccess(filepath.Join(parent, tempPrefix)) != nil {
		parent = "/tmp"
	}
	removeAbandoned(ctx, parent)

	d := &tempDir{}
	if d.path, err = os.MkdirTemp(parent, tempPrefix); err != nil {
		return nil, fmt.Errorf("creating a temporary folder: %w", err)
	}
	if err := errors.Join(d.acquireLock(), os.Chmod(d.path, 0o711)); err != nil { //nolint:gosec // the server's account must enter the folder
		return nil, errors.Join(fmt.Errorf("preparing the temporary folder: %w", err), d.remove())
	}

	return d, nil
}

func (d *tempDir) lockFile() string   { return filepath.Join(d.path, "lock") }
func (d *tempDir) mountPoint() string { return filepath.Join(d.path, "disk") }

// acquireLock creates and locks the lock file, which marks the folder as in use. The file gets its final name only
// after it is locked. Otherwise removeAbandoned could find the file unlocked, and would delete the folder.
func (d *tempDir) acquireLock() (err error) {
	if d.lock, err = os.Create(d.lockFile() + ".new"); err != nil {
		return err
	}
	if err := tryLock(d.lock); err != nil {
		return err
	}
	return os.Rename(d.lock.Name(), d.lockFile())
}

func tryLock(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

// remove unmounts the folder's tmpfs, if any, and removes the folder. A second call does nothing.
func (d *tempDir) remove() error {
	defer d.lock.Close()
	unmountDisk(d.mountPoint())
	return os.RemoveAll(d.path)
}

// removeAbandoned cleans up after tests and demos that were killed. It finds their temporary folders in the folder
// parent, stops any PostgreSQL server that still runs there, and removes these temporary folders. It skips the
// folders of other users. It ignores errors, because the next call tries again.
func removeAbandoned(ctx context.Context, parent string) {
	paths, _ := filepath.Glob(filepath.Join(parent, tempPrefix+"*"))
	for _, path := range paths {
		info, err := os.Lstat(path)
		if err != nil || !info.IsDir() {
			continue
		}
		if uid, _ := ownerOf(info); int(uid) != os.Geteuid() {
			continue
		}

		d := &tempDir{path: path}
		if d.lock, err = os.Open(d.lockFile()); err != nil {
			continue
		}
		if tryLock(d.lock) == nil && stopOrphans(ctx, path) == nil {
			_ = d.remove()
		}
		_ = d.lock.Close()
	}
}

// stopOrphans stops the servers whose data is below dir, and waits for their exit. A server normally exits when the
// test that started it dies, but a server that was paused with SIGSTOP stays behind.
func stopOrphans(ctx context.Context, dir string) error {
	pids, err := process.All()
	if err != nil {
		return err
	}

	postmasters := slices.DeleteFunc(pids, func(pid int) bool { return !isPostmasterIn(dir, pid) })
	for _, postmaster := range postmasters {
		children, err := process.ChildrenOf(postmaster)
		if err != nil {
			return err
		}

		_ = syscall.Kill(postmaster, immediateShutdown) // each of these processes may have exited by now
		for _, pid := range append(children, postmaster) {
			_ = syscall.Kill(pid, syscall.SIGCONT)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	return process.AwaitEnd(ctx, postmasters...)
}

// isPostmasterIn reports whether a process is a PostgreSQL postmaster whose data folder is inside dir. It reads the
// process's command line, because the file postmaster.pid might be on a tmpfs that this process cannot see.
func isPostmasterIn(dir string, pid int) bool {
	cmdline, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // empty if the process has exited
	args := strings.Split(string(cmdline), "\x00")
	return len(args) > 2 && filepath.Base(args[0]) == "postgres" && args[1] == "-D" && strings.HasPrefix(args[2], dir+"/")
}
