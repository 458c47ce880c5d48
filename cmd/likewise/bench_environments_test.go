//go:build environments

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

func TestBenchWritesJSONAndPlot(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "benchmarks start or use one")
	plot := filepath.Join(t.TempDir(), "commit.svg")
	status, stdout, stderr := invoke(t, "bench", "commit", "--postgres-url", storagetest.EmptyURL(t),
		"--warm-up", "100ms", "--duration", "500ms", "--clients", "16", "--json", "-", "--plot", plot)
	require.Equal(t, statusOK, status, stderr)
	var result map[string]any
	require.NoError(t, json.Unmarshal([]byte(stdout), &result))
	require.Equal(t, "commit", result["benchmark"])
	require.InDelta(t, 0, result["drift"], 0)
	drawn, err := os.ReadFile(plot)
	require.NoError(t, err)
	require.Contains(t, string(drawn), "<svg")
}
