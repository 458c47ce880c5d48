package main

import (
	"testing"

	"github.com/stretchr/testify/require"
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
