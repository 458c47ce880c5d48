//go:build faults

package scenarios

import (
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/internal/netsim"
	"likewise/e2e/internal/runner"
)

func TestMain(m *testing.M) {
	os.Exit(netsim.RunInNamespace(func() int { return testcluster.Run(m) }))
}

// allScenarios lists the scenarios in the order in which they run.
// Consecutive scenarios with the same cluster configuration share a cluster.
var allScenarios = slices.Concat(
	nodeScenarios, topologyScenarios, isolationScenarios, networkScenarios, standbyScenarios,
	databaseScenarios, commitScenarios, clockScenarios, promotionScenarios, restoreScenarios, changeScenarios,
)

// With -short, TestScenarios runs four scenarios, and logs exceeded time limits without failing.
//
// R20, R43, R44
func TestScenarios(t *testing.T) {
	options, scenarios := optionsFromEnv(t), allScenarios
	if testing.Short() {
		options.LogTimeLimits, scenarios = true, shortScenarios(t)
	}
	r := runner.New(t, options)
	for _, scenario := range scenarios {
		t.Run(scenario.Name, func(t *testing.T) { r.Run(t, scenario) })
	}
}

// shortScenarios returns the four scenarios that run with the flag -short. To save time, they share one cluster, whose
// nodes have a drain timeout of only 4 s.
func shortScenarios(t *testing.T) (scenarios []runner.Scenario) {
	shared := &runner.ClusterConfig{
		ProxiedDatabase: true,
		ConfigureNodes:  func(_ testing.TB, cfg *cluster.Config) { cfg.Args = []string{"--drain-timeout", "4s"} },
	}
	for _, name := range []string{"node_kill", "rolling_restart", "region_isolated", "reset_after_commit"} {
		i := slices.IndexFunc(allScenarios, func(s runner.Scenario) bool { return s.Name == name })
		require.NotEqual(t, -1, i, "there is no scenario %s", name)
		scenario := allScenarios[i]
		scenario.Cluster = shared
		scenarios = append(scenarios, scenario)
	}
	return scenarios
}

func optionsFromEnv(t *testing.T) runner.Options {
	options := runner.Options{Seed: uint64(rand.Uint32()), Counting: os.Getenv("LIKEWISE_COUNTING")}
	require.Contains(t, []string{"", "sync", "async"}, options.Counting, "LIKEWISE_COUNTING")
	if seed := os.Getenv("LIKEWISE_SEED"); seed != "" {
		var err error
		options.Seed, err = strconv.ParseUint(seed, 10, 64)
		require.NoError(t, err, "LIKEWISE_SEED")
	}
	return options
}
