package cockroach

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// MissingError means that no usable cockroach binary was found.
type MissingError struct {
	// Path is the file that could not be run. It is empty if no cockroach binary was found on the PATH.
	Path string
	// Cause is the error from searching for the binary, or from running "cockroach version" to test the binary.
	Cause error
}

func (e *MissingError) Error() string {
	if e.Path != "" {
		return fmt.Sprintf("CockroachDB cannot be run as %s: %v", e.Path, e.Cause)
	}
	return `CockroachDB is missing: put its program "cockroach" on the PATH, or name it in COCKROACH_BINARY; it is not downloaded here`
}

func (e *MissingError) Unwrap() error { return e.Cause }

// versionTimeout is enough to load a binary of 300 MB from a slow disk.
const versionTimeout = 30 * time.Second

// findBinary returns the absolute path of the cockroach binary, and its version, such as "v25.4.1". If the parameter
// [given] is empty, findBinary searches the PATH.
func findBinary(ctx context.Context, given string) (path, version string, err error) {
	if path, err = exec.LookPath(cmp.Or(given, "cockroach")); err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return "", "", &MissingError{Path: given, Cause: err}
	}

	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, path, "version")
	cmd.WaitDelay = time.Second
	output, err := cmd.CombinedOutput()
	firstLine, _, _ := strings.Cut(strings.TrimSpace(string(output)), "\n")
	if err != nil {
		return "", "", &MissingError{Path: path, Cause: fmt.Errorf("%w: %s", err, firstLine)}
	}

	_, afterLabel, _ := strings.Cut(string(output), "Build Tag:")
	if _, err := fmt.Sscan(afterLabel, &version); err != nil {
		return "", "", &MissingError{Path: path, Cause: fmt.Errorf(`its command "version" prints no build tag: %s`, firstLine)}
	}
	return path, version, nil
}
