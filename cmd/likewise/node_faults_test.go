//go:build faults

package main

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
	"likewise/e2e/harness/wait"
)

func TestServeStartsInRegionWithoutSlots(t *testing.T) {
	t.Parallel()
	f := newFixtures(t)
	database := f.database(t, "eu,us")
	status, stdout, stderr := invoke(t, "topology", "apply", "--database-url", database, "--regions", "us", "--yes")
	require.Equal(t, cli.StatusOK, status, stderr)
	require.Contains(t, stdout, "Nodes in eu serve no slot once the new epoch is active.")
	require.Contains(t, stdout, "Running nodes use epoch 2 within seconds")

	n := startNode(t, f.clusterNode("eu-1", database))
	require.Contains(t, n.log.String(), "this region serves no slots")
	require.Equal(t, cli.StatusOK, n.stop(), "%s", n.log)

	status, _, stderr = invoke(t, f.clusterNode("eu-1", database, "--region", "mars")...)
	require.Equal(t, cli.StatusUsage, status, stderr)
	require.Contains(t, stderr, "--region: this database serves the regions us, not mars")
}

func TestSingleNodeFollowsAppliedTopology(t *testing.T) {
	t.Parallel()
	f := newFixtures(t)
	database := f.database(t, "eu")
	n := startNode(t, f.singleNode(database))
	require.True(t, n.hasMetric(t, "likewise_regions_map_epoch 1"))
	status, _, stderr := invoke(t, "topology", "apply", "--database-url", database, "--serve", "us=0-84", "--yes")
	require.Equal(t, cli.StatusOK, status, stderr)
	wait.Until(t, "the node uses epoch 2", func() bool { return n.hasMetric(t, "likewise_regions_map_epoch 2") })
	token, err := cli.SigningFlags{}.Mint("alice", time.Hour)
	require.NoError(t, err)
	status, stdout, stderr := invoke(t, "set", "cat", "LIKE", "--addr", n.addr, "--token", token)
	require.Equal(t, cli.StatusOK, status, stderr)
	require.Contains(t, stdout, "LIKE (was NONE)")
	require.Equal(t, cli.StatusOK, n.stop(), "%s", n.log)
}

// hasMetric reports whether the node's metrics contain a line.
func (n *running) hasMetric(t *testing.T, line string) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.ops+"/metrics", http.NoBody)
	require.NoError(t, err)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return err == nil && strings.Contains(string(text), "\n"+line+"\n")
}
