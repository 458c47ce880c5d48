//go:build faults

package commands

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/wait"
)

func TestServeStartsInRegionWithoutSlots(t *testing.T) {
	t.Parallel()
	f := newFixtures(t)
	database := migratedURL(t, "eu,us")
	requireOutput(t, statusOK, "(?s)Nodes in eu serve no slot once the new epoch is active.*Running nodes use epoch 2 within seconds",
		"topology", "apply", "--database-url", database, "--regions", "us", "--yes")

	n := startNode(t, f.clusterNode("eu-1", database, "--region", "new"))
	require.Contains(t, n.log.String(), "this region serves no slots")
	require.Equal(t, statusOK, n.stop())
}

func TestSingleNodeFollowsAppliedTopology(t *testing.T) {
	t.Parallel()
	database := migratedURL(t, "eu")
	n := startNode(t, singleNode(database))
	require.True(t, n.hasMetric(t, "likewise_regions_map_epoch 1"))
	requireOutput(t, statusOK, "", "topology", "apply", "--database-url", database, "--serve", "us=0-84", "--yes")
	wait.Until(t, "the node uses epoch 2", func() bool { return n.hasMetric(t, "likewise_regions_map_epoch 2") })
	requireLike(t, n, "cat", "alice")
	require.Equal(t, statusOK, n.stop())
}

// hasMetric reports whether the node's metrics contain a line.
func (n *running) hasMetric(t *testing.T, line string) bool {
	t.Helper()
	return strings.Contains(metricsAt(t, apiclient.HTTP1(t), "http://"+n.ops), "\n"+line+"\n")
}
