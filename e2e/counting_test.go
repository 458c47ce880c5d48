package e2e

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
)

// R32
func TestCountingModeSwitchesUnderTraffic(t *testing.T) {
	t.Parallel()
	d := deploy(t, func(cfg *cluster.Config) { cfg.NodesPerRegion, cfg.Counting = 1, "async" })
	run := func(args ...string) string {
		out, _ := exec.CommandContext(t.Context(), binary(t), append(args, "--database-url", d.url)...).CombinedOutput()
		return string(out)
	}
	require.Contains(t, run("migrate", "--regions", "eu,us,ap", "--counting", "sync"), "this database has another mode")
	require.Contains(t, run("topology", "counting"), "256 slots async")
	running, stop := d.runTraffic(t, workload.Config{Seed: 1, ClientsPerRegion: 4, Videos: 5})
	for _, mode := range []string{"sync", "async"} {
		acknowledged(t, running, 100, "before the switch to "+mode)
		require.Contains(t, run("topology", "counting", mode), "256 slots "+mode)
	}
	d.requireNothingLost(t, running, stop())
}
