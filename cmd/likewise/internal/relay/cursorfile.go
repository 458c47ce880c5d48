package relay

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// checkpoint is the content of a cursor file.
type checkpoint struct {
	Position
	// Finished has the ids of the events after Position that are delivered or set aside. A count of events would not
	// suffice, because the same cursor gives another page after new writes.
	Finished map[string]bool `json:"finished,omitempty"`
	// Seen is the cursor after a page with events in Finished. The node refuses this cursor if a restore has lost the page.
	Seen string `json:"seen,omitempty"`
}

func (c *checkpoint) read(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	if err := json.Unmarshal(data, c); err != nil || c.Slots == "" {
		return fmt.Errorf("%s is not a cursor file: name another file, or delete it to start anew", path)
	}
	return nil
}

// resolveLinks follows symbolic links to a file, which need not exist yet. Without this step, each link would have its
// own lock, and replaceFile would replace the link. The caller notices a wrong path when it opens the file.
func resolveLinks(path string) string {
	for range 40 { // Linux follows at most 40 links
		target, err := os.Readlink(path)
		if err != nil {
			break
		}

		if !filepath.IsAbs(target) {
			dir, _ := filepath.EvalSymlinks(filepath.Dir(path)) // the folder exists, because it holds the link
			target = filepath.Join(dir, target)
		}
		path = target
	}

	return path
}

// lockFile excludes other processes until the caller closes the returned file, or the process ends.
// A lock needs its own file, because replaceFile would replace a locked file with an unlocked file.
func lockFile(path string, flags int) (*os.File, error) {
	lock, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}

	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|flags); err != nil {
		lock.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}

	return lock, nil
}

// replaceFile replaces a file atomically. After a crash or a power failure, the file holds the old data or the new data.
func replaceFile(path string, data []byte) error {
	temp, err := os.OpenFile(path+".tmp", os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}

	_, err = temp.Write(data)
	if err := errors.Join(err, temp.Sync(), temp.Close()); err != nil {
		return err
	}

	if err := os.Rename(temp.Name(), path); err != nil {
		return err
	}

	return syncParent(path)
}

// syncParent makes the name of a new file durable.
func syncParent(path string) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()

	return dir.Sync()
}
