//go:build faults

package postgres

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/process"
)

func TestCleanupStopsAbandonedServerEvenIfPaused(t *testing.T) {
	parent := publicTempDir(t)
	t.Setenv("TMPDIR", parent)
	s := startServer(t, Options{})
	removeAbandoned(t.Context(), parent)
	require.FileExists(t, filepath.Join(s.data.path, "postmaster.pid"), "a locked folder must stay")

	require.NoError(t, s.Signal(syscall.SIGSTOP))
	require.NoError(t, process.AwaitStop(t.Context(), s.Pid()))
	require.NoError(t, s.temp.lock.Close()) // as the kernel does when the owner of the lock is killed
	removeAbandoned(t.Context(), parent)
	<-s.child.Load().Done()
	remaining, err := os.ReadDir(parent)
	require.NoError(t, err)
	require.Empty(t, remaining)
}
