package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// Deployment tells the other commands of the same user where a demo, or a node with --data, listens.
type Deployment struct {
	PID         int           `json:"pid"`
	Regions     []RegionAddrs `json:"regions"`
	DatabaseURL string        `json:"database_url"` // may hold a password; empty for a node's own PostgreSQL
}

// RegionAddrs holds the host:port addresses of a region's nodes. Both lists have the same order.
type RegionAddrs struct {
	Name     string   `json:"name"`
	Addrs    []string `json:"addrs"`
	OpsAddrs []string `json:"ops_addrs"`
}

// ErrOtherDemo means that another demo of this user is running.
var ErrOtherDemo = errors.New("another demo is running")

// demoStatePath prefers the runtime directory, which the system cleans even if the demo is killed.
func demoStatePath() (string, error) {
	cache, err := os.UserCacheDir()
	if dir := cmp.Or(os.Getenv("XDG_RUNTIME_DIR"), cache); dir != "" {
		return filepath.Join(dir, "likewise-demo.json"), nil
	}
	return "", err
}

// lastDeployment returns the state that the folder's last node has published. Without a folder, it returns the last
// demo's state.
func (d DataDir) lastDeployment() (state Deployment, _ error) {
	path := d.Path(nodeFile)
	if d == "" {
		path, _ = demoStatePath() // reading an empty path fails
	}

	raw, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(raw, &state)
	}
	return state, err
}

// Running returns the state of the node that runs on dir, or of this user's running demo if dir is "". It ignores the
// file of a process that has exited.
func Running(dir DataDir) (state Deployment, running bool) {
	state, err := dir.lastDeployment()
	if err != nil || state.PID <= 0 || syscall.Kill(state.PID, 0) != nil {
		return Deployment{}, false
	}

	return state, true
}

// PublishIn writes a node's state to its folder. The caller holds the folder's lock. PublishIn also flushes the folder's
// entries, so that a new cluster keeps its name after a power failure.
func (s Deployment) PublishIn(dir DataDir) error {
	if err := os.Truncate(dir.Path(nodeFile), 0); err != nil {
		return err
	}

	raw, _ := json.Marshal(s) // strings and integers always encode
	return dir.appendTo(nodeFile, string(raw))
}

// Publish writes a demo's state to a file that only this user can read. It returns [ErrOtherDemo] instead of replacing
// the state of a running demo.
func (s Deployment) Publish() (remove func() error, _ error) {
	if other, running := Running(""); running && other.PID != s.PID {
		return nil, fmt.Errorf("%w as process %d", ErrOtherDemo, other.PID)
	}

	path, err := demoStatePath()
	if err != nil {
		return nil, fmt.Errorf("find a directory for the demo's state: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("write the demo's state: %w", err)
	}

	raw, _ := json.Marshal(s) // strings and integers always encode
	if err := os.WriteFile(path, raw, 0o600); err != nil {
		return nil, fmt.Errorf("write the demo's state: %w", err)
	}

	return func() error { return os.Remove(path) }, nil
}
