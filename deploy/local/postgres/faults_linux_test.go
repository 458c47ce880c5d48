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

// This test mounts a tmpfs, so it needs root.
func TestFullDiskFailsWritesUntilSpaceIsFreed(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{DiskSize: 128 << 20})
	const insert = "INSERT INTO likes SELECT generate_series(1, 10000)"
	require.NoError(t, s.exec(t.Context(), "CREATE TABLE likes (n INT8)"))
	require.NoError(t, s.FillDisk())
	require.ErrorContains(t, s.exec(t.Context(), insert), "No space left on device")
	require.NoError(t, s.FreeDisk())
	require.NoError(t, s.exec(t.Context(), insert))
	require.NoError(t, s.Close(t.Context()))
	require.NoDirExists(t, s.temp.path)
}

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
