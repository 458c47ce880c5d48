//go:build environments

package environments

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/loopback"
	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
)

// lookPath returns the path of a program, which must be installed.
func lookPath(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/" + name)
	}
	require.NoError(t, err, "install %s, or run make test-environments", name)
	return path
}

// postgresBin returns the folder of the programs of a major version of PostgreSQL.
func postgresBin(t *testing.T, major string) string {
	t.Helper()
	variable := "LIKEWISE_POSTGRES_" + major + "_BIN"
	require.NotEmpty(t, os.Getenv(variable), "set %s, or run make test-environments", variable)
	return os.Getenv(variable)
}

// run runs a program that must succeed, and returns its standard output. The working directory is "example". The
// environment variable LIKEWISE_JWT_SECRET holds the test nodes' JWT secret.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), lookPath(t, name), args...)
	cmd.Dir, cmd.Env, cmd.Stderr = "example", append(os.Environ(), "LIKEWISE_JWT_SECRET="+testcluster.Secret), &stderr
	stdout, err := cmd.Output()
	require.NoError(t, err, "%s%s", stdout, &stderr)
	return strings.TrimSpace(string(stdout))
}

// daemon is a program that runs in the background until the test ends.
type daemon struct {
	*process.Process
	logFile string
}

func startDaemon(t *testing.T, spec process.Spec) daemon {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close()
	spec.Output, spec.OrphanSignal = log, syscall.SIGTERM
	child, err := process.Start(spec)
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = child.Stop(context.WithoutCancel(t.Context()), syscall.SIGTERM, wait.Timeout) // the exit status differs by program
		if t.Failed() {
			t.Logf("the output of %s ends with\n%s", spec.Path, process.Tail(log.Name()))
		}
	})
	return daemon{child, log.Name()}
}

// output returns the daemon's standard output and standard error so far.
func (d daemon) output(t *testing.T) string {
	t.Helper()
	return readFile(t, d.logFile)
}

// await is [wait.Until], but fails at once if the daemon has failed.
func (d daemon) await(t *testing.T, event string, condition func() bool) {
	t.Helper()
	wait.Until(t, event, func() bool {
		require.NoError(t, d.Err())
		return condition()
	})
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func writeFile(t *testing.T, dir, name, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
}

// publicTempDir returns a temporary folder that other accounts can enter.
// If root runs the tests, PostgreSQL and PgBouncer run under another account.
func publicTempDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "likewise-") //nolint:usetesting // only this account can enter t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Chmod(dir, 0o755))
	return dir
}

// sharedAddr returns an unused port of 127.0.0.1 as host:port. The example site listens only on that IP address.
func sharedAddr(t *testing.T) string {
	t.Helper()
	addr, err := loopback.FreeAddr(t.Context(), loopback.Shared)
	require.NoError(t, err)
	return addr
}
