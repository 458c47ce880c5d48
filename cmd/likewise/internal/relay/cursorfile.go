package relay

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// lockCursorFile excludes other relays until the caller closes the returned file, or the process ends.
// The lock is on a second file, because each save replaces the cursor file.
func lockCursorFile(path string) (*os.File, error) {
	lock, err := os.OpenFile(path+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}

	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		lock.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("another relay uses %s: stop that relay, or name another file", path)
		}
		return nil, fmt.Errorf("lock %s: %w", lock.Name(), err)
	}

	return lock, nil
}

func readCursorFile(path string) (Position, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return Position{}, err
	}

	var saved Position
	if json.Unmarshal(data, &saved) != nil || saved.Slots == "" {
		return Position{}, fmt.Errorf("%s is not a cursor file: name another file, or delete it to start anew", path)
	}

	return saved, nil
}

// writeCursorFile replaces the file atomically. After a crash or a power failure, the file holds the old position or the new one.
func writeCursorFile(path string, position Position) error {
	temp, err := os.OpenFile(path+".tmp", os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(temp).Encode(position), temp.Sync(), temp.Close()); err != nil {
		return err
	}

	if err := os.Rename(temp.Name(), path); err != nil {
		return err
	}

	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()

	return dir.Sync()
}
