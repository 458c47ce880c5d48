//go:build faults

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/demo"
)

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
