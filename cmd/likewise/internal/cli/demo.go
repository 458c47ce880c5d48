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

// DemoState tells the other commands of the same user where a running demo listens.
type DemoState struct {
	PID         int          `json:"pid"`
	Regions     []DemoRegion `json:"regions"`
	DatabaseURL string       `json:"database_url"` // holds a password
}

// DemoRegion holds the host:port addresses of a region's nodes. Both lists have the same order.
type DemoRegion struct {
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

// RunningDemo returns the state of this user's running demo. It ignores the file that a killed demo left behind.
func RunningDemo() (state DemoState, running bool) {
	path, _ := demoStatePath() // reading an empty path fails
	raw, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(raw, &state) != nil || state.PID <= 0 || syscall.Kill(state.PID, 0) != nil {
		return DemoState{}, false
	}

	return state, true
}

// Publish writes the state to a file that only this user can read. It returns [ErrOtherDemo] instead of replacing
// the state of a running demo.
func (s DemoState) Publish() (remove func() error, _ error) {
	if other, running := RunningDemo(); running && other.PID != s.PID {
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
