//go:build faults

package faults

import (
	"testing"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/wait"
)

// Two nodes do not know each other, so each node commits writes to every slot.
// The same users write through both nodes. The database's locks alone must keep the counts correct.
func TestSplitBrainKeepsHistoryLinearizable(t *testing.T) {
	t.Parallel()
	f := start(t, cluster.Config{})
	rival := f.startRival(t)
	load, stop := f.RunWorkload(t, workload.Config{
		Seed: 1, ClientsPerRegion: 16, Videos: 5, UsersPerClient: 3,
		Mix: workload.Mix{ContendedKeys: 4, ContendedShare: 0.3},
		Regions: []workload.Region{
			{Name: "target", Addrs: []string{f.target.Addr()}},
			{Name: "rival", Addrs: []string{rival.Nodes()[0].Addr()}},
		},
	})
	wait.Until(t, "the nodes acknowledge 1,000 writes", func() bool { return load.Stats().Acknowledged >= 1000 })
	stop()
	f.Verify(t, load.History())
	rival.Verify(t, load.History())
}
