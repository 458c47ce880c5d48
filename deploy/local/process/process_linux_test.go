//go:build environments

package process_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likewise/deploy/local/process"
	"likewise/e2e/harness/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func shell(script string) process.Spec {
	return process.Spec{Path: "/bin/sh", Args: []string{"-c", script}, Env: os.Environ()}
}

// startShell runs a script, and returns when the script has printed "ready".
func startShell(t *testing.T, script string) *process.Process {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close()
	spec := shell(script)
	spec.Output = log
	p, err := process.Start(spec)
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	wait.Until(t, "the script is ready", func() bool { return strings.Contains(process.Tail(log.Name()), "ready") })
	return p
}

func TestStopEndsChildAndReportsHowItExited(t *testing.T) {
	t.Parallel()
	t.Run("ends a paused child", func(t *testing.T) {
		p := startShell(t, "echo ready; exec sleep 600")
		require.NoError(t, p.Signal(syscall.SIGSTOP))
		require.NoError(t, p.Stop(t.Context(), syscall.SIGTERM, wait.Timeout))
		require.ErrorIs(t, p.Signal(syscall.SIGTERM), os.ErrProcessDone)
	})
	t.Run("returns the exit status", func(t *testing.T) {
		p := startShell(t, "trap 'exit 7' TERM; echo ready; while :; do sleep 0.01; done")
		require.ErrorContains(t, p.Stop(t.Context(), syscall.SIGTERM, wait.Timeout), "exit status 7")
	})
	t.Run("kills a child that ignores the signal", func(t *testing.T) {
		p := startShell(t, "trap '' TERM; echo ready; exec sleep 600")
		require.ErrorIs(t, p.Stop(t.Context(), syscall.SIGTERM, time.Millisecond), process.ErrKilled)
		require.False(t, p.Running())
	})
}

func TestKillEndsProcessGroup(t *testing.T) {
	t.Parallel()
	p := startShell(t, "sleep 600 & echo ready; wait")
	children, err := process.ChildrenOf(p.Pid())
	require.NoError(t, err)
	require.Len(t, children, 1)
	p.Kill()
	require.NoError(t, process.AwaitEnd(t.Context(), children...))
}

func TestChildProcessListOmitsZombies(t *testing.T) {
	t.Parallel()
	p := startShell(t, "sleep 600 & sleep 600 & echo ready; wait")
	require.NoError(t, p.Signal(syscall.SIGSTOP))
	require.NoError(t, process.AwaitStop(t.Context(), p.Pid()))
	children, err := process.ChildrenOf(p.Pid())
	require.NoError(t, err)
	require.Len(t, children, 2)

	// The paused parent cannot reap the killed child, so the child stays a zombie.
	require.NoError(t, syscall.Kill(children[0], syscall.SIGKILL))
	require.NoError(t, process.AwaitEnd(t.Context(), children[0]))
	require.ErrorIs(t, process.AwaitStop(t.Context(), children[0]), process.ErrNotFound)
	remaining, err := process.ChildrenOf(p.Pid())
	require.NoError(t, err)
	require.Equal(t, children[1:], remaining)
}

func TestStartFailsIfNamespaceCannotBeEntered(t *testing.T) {
	t.Parallel()
	errNoNamespace := errors.New("no such namespace")
	_, err := process.Start(process.Spec{Path: "/bin/sh", Within: func(func() error) error { return errNoNamespace }})
	require.ErrorIs(t, err, errNoNamespace)
}

func TestRunErrorIncludesEndOfChildProcessLog(t *testing.T) {
	t.Parallel()
	for _, script := range []string{"echo last; exit 3", "echo first; seq 5000; echo last; exit 3"} {
		err := process.Run(t.Context(), shell(script), filepath.Join(t.TempDir(), "log"))
		require.ErrorContains(t, err, "exit status 3")
		require.ErrorContains(t, err, "last")
		require.NotContains(t, err.Error(), "first")
	}
}
