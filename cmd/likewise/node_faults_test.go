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
)

func TestARegionThatServesNoMoreStartsItsNodes(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	database := b.database(t, "eu,us")
	status, stdout, stderr := invoke(t, "topology", "apply", "--database-url", database, "--regions", "us", "--yes")
	require.Equal(t, statusOK, status, stderr)
	require.Contains(t, stdout, "Nodes in eu serve no slot once the new epoch is active.")
	require.Contains(t, stdout, "Nodes that run go by epoch 2 within seconds")

	n := startNode(t, b.among("eu-1", database))
	require.Contains(t, n.log.String(), "this region serves no slot any more")
	require.Equal(t, statusOK, n.stop(), "%s", n.log)

	status, _, stderr = invoke(t, b.among("eu-1", database, "--region", "mars")...)
	require.Equal(t, statusUsage, status, stderr)
	require.Contains(t, stderr, "--region: this database serves the regions us, and mars is none of them")
}

func TestANodeAloneSeesATopologyThatWasApplied(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	database := b.database(t, "eu")
	n := startNode(t, b.alone(database))
	require.True(t, n.says(t, "likewise_regions_map_epoch 1"))
	status, _, stderr := invoke(t, "topology", "apply", "--database-url", database, "--serve", "us=0-84", "--yes")
	require.Equal(t, statusOK, status, stderr)
	require.Eventually(t, func() bool { return n.says(t, "likewise_regions_map_epoch 2") }, 20*time.Second, 50*time.Millisecond)
	token, err := mintUser("alice", time.Hour)
	require.NoError(t, err)
	status, stdout, stderr := invoke(t, "set", "cat", "LIKE", "--addr", n.addr, "--token", token)
	require.Equal(t, statusOK, status, stderr)
	require.Contains(t, stdout, "LIKE (was NONE)")
	require.Equal(t, statusOK, n.stop(), "%s", n.log)
}

// says reports whether a line stands in the node's metrics.
func (n *running) says(t *testing.T, line string) bool {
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
