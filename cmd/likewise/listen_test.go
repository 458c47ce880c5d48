package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/demo"
)

// R53
func TestOpsListenFallsBackToFreePortOnlyByDefault(t *testing.T) {
	t.Parallel()
	taken, err := listenTCP(t.Context(), "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	var out logBuffer
	log := newLogger(&out, "json", "info")

	free, err := listenOps(t.Context(), "", taken.Addr().String(), log)
	require.NoError(t, err)
	defer free.Close()
	require.Contains(t, out.String(), `using a free port","ops_listen":"`+free.Addr().String())

	_, err = listenOps(t.Context(), taken.Addr().String(), defaultOpsListen, log)
	require.ErrorContains(t, err, taken.Addr().String()+" is in use")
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
