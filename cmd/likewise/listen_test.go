package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/demo"
)

// R53. The test is not parallel, because other tests' nodes take and release the default port.
func TestOpsListenFallsBackToFreePortOnlyByDefault(t *testing.T) {
	b := newBench(t)
	database := b.database(t, "eu")
	if taken, err := openly(t.Context(), defaultOpsListen); err == nil {
		defer taken.Close()
	} else {
		require.ErrorIs(t, err, syscall.EADDRINUSE)
	}

	n := startNode(t, b.alone(database))
	require.NotEqual(t, defaultOpsListen, n.ops)
	require.Contains(t, n.log.String(), "the default port of --ops-listen is in use")
	require.True(t, n.says(t, "likewise_regions_map_epoch 1"))

	status, _, stderr := invoke(t, b.alone(database, "--ops-listen", defaultOpsListen)...)
	require.Equal(t, statusCannot, status, stderr)
	require.Contains(t, stderr, "--ops-listen: "+defaultOpsListen+" is in use")
}

// R8
func TestVideoCommandCallsOpsListener(t *testing.T) {
	noDemo(t)
	b := newBench(t)
	n := startNode(t, b.alone(b.database(t, "eu")))
	state, err := json.Marshal(demo.State{PID: os.Getpid(), Regions: []demo.RegionState{{Name: "eu", Addrs: []string{n.addr}, OpsAddrs: []string{n.ops}}}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(os.Getenv("XDG_RUNTIME_DIR"), "likewise-demo.json"), state, 0o600))

	status, stdout, stderr := invoke(t, "video", "cat", "disabled")
	require.Equal(t, statusOK, status, stderr)
	require.Contains(t, stdout, "DISABLED (was ACTIVE)")

	status, _, stderr = invoke(t, "video", "cat", "active", "--addr", n.addr, "--token", "any")
	require.Equal(t, statusNo, status)
	require.Contains(t, stderr, "only on --ops-listen")
}
