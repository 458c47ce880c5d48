package e2e

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// No write fails while "likewise topology apply" moves all slots from the region eu to the region us.
// The command changes only the database, so the nodes must discover the new topology themselves.
func TestTopologyChangeCausesNoFailedWrite(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, cluster.Config{Regions: []string{"eu", "us"}, NodesPerRegion: 1})
	eu, us := c.Node("eu-1"), c.Node("us-1")
	rec, keys := c.NewRecorder(t), c.KeysAt(t, "eu-1", "cat", 3)
	requireUSCommits := func() {
		commits := func(n *cluster.Node) int {
			return int(c.Metric(t, n, "likewise_storage_writes_total", "outcome=changed"))
		}
		euBefore, usBefore, opsBefore := commits(eu), commits(us), len(rec.Ops())
		for _, key := range keys {
			rec.Do(t.Context(), eu, testcluster.Set(key, storage.Like))
			rec.Do(t.Context(), us, testcluster.Set(key, storage.Dislike))
			rec.Do(t.Context(), eu, testcluster.Set(key, storage.None))
		}
		require.Equal(t, euBefore, commits(eu), "changes that eu committed")
		require.Equal(t, usBefore+workload.Summarize(rec.OpsSince(opsBefore)).Changed, commits(us), "changes that us committed")
	}

	stop := writeContinuously(t, rec, c.Nodes(), keys)
	awaitWrites(t, rec.History, 50)
	c.Command(t, "topology", "apply", "--database-url", c.Config.DatabaseURL, "--yes", "--serve", "us=0-127")
	awaitSecondEpoch(t, c, eu)
	awaitSecondEpoch(t, c, us)
	awaitWrites(t, rec.History, 50)
	stop()
	requireUSCommits()

	// A node can start in a region without slots, and then forwards all writes.
	require.NoError(t, eu.Restart(t.Context()))
	c.AwaitHealthy(t)
	awaitSecondEpoch(t, c, eu)
	requireUSCommits()

	requireSucceeded(t, rec.Ops())
	c.Verify(t, rec.History)
}

// R32
func TestCountingModeSwitchKeepsCountsCorrectUnderTraffic(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, cluster.Config{Regions: []string{"eu", "us"}, NodesPerRegion: 1, Counting: "async"})
	database := "--database-url=" + c.Config.DatabaseURL
	require.Contains(t, c.Command(t, "topology", "counting", database), "256 slots async")

	running, stop := c.RunWorkload(t, workload.Config{Seed: 1, ClientsPerRegion: 4, Videos: 5, Rate: 500, AttemptTimeout: wait.Timeout})
	for _, mode := range []string{"sync", "async"} {
		awaitWrites(t, running.History(), 100)
		require.Contains(t, c.Command(t, "topology", "counting", mode, database), "256 slots "+mode)
	}
	awaitWrites(t, running.History(), 100)
	stop()
	c.Verify(t, running.History())
}

func awaitSecondEpoch(t testing.TB, c *testcluster.Cluster, n *cluster.Node) {
	t.Helper()
	wait.Until(t, n.Name()+" uses the new topology", func() bool { return c.Metric(t, n, "likewise_routing_topology_epoch") == 2 })
}

// writeContinuously writes each key through each node in a loop. stop waits until the in-flight writes have returned.
func writeContinuously(t *testing.T, rec *testcluster.Recorder, nodes []*cluster.Node, keys []workload.Key) (stop func()) {
	return storagetest.RunJob(t, func(running context.Context) {
		for round := 0; running.Err() == nil; round++ {
			var ops []workload.Op
			for _, key := range keys {
				for i := range nodes {
					ops = append(ops, testcluster.Set(key, storage.Reaction((round+i)%3)))
				}
			}
			rec.DoAll(context.WithoutCancel(running), nodes, ops)
		}
	})
}

// awaitWrites waits until the history has n more acknowledged writes.
func awaitWrites(t *testing.T, h *workload.History, n int) {
	t.Helper()
	before := len(h.Ops())
	wait.Until(t, "more writes are acknowledged", func() bool { return workload.Summarize(h.OpsSince(before)).Acknowledged >= n })
}
