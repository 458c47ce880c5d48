package cockroach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// versionTimeout is enough to load a binary of 300 MB from a slow disk.
const versionTimeout = 30 * time.Second

var errMissing = errors.New(`CockroachDB is missing: put its program "cockroach" on the PATH, or name it in COCKROACH_BINARY; ` +
	"it is not downloaded here")

// findBinary returns the absolute path of the cockroach binary, and its version, such as "v25.4.1".
// If given is empty, findBinary searches the PATH.
func findBinary(ctx context.Context, given string) (path, version string, err error) {
	const cannotRun = "CockroachDB cannot be run as %s: "

	path, err = exec.LookPath(cmp.Or(given, "cockroach"))
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil && given == "" {
		return "", "", errMissing
	}
	if err != nil {
		return "", "", fmt.Errorf(cannotRun+"%w", given, err)
	}

	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, path, "version")
	cmd.WaitDelay = time.Second
	output, err := cmd.CombinedOutput()
	firstLine, _, _ := strings.Cut(strings.TrimSpace(string(output)), "\n")
	if err != nil {
		return "", "", fmt.Errorf(cannotRun+"%w: %s", path, err, firstLine)
	}

	_, afterLabel, _ := strings.Cut(string(output), "Build Tag:")
	if _, err := fmt.Sscan(afterLabel, &version); err != nil {
		return "", "", fmt.Errorf(cannotRun+`its command "version" prints no build tag: %s`, path, firstLine)
	}
	return path, version, nil
}
