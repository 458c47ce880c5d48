//go:build faults && soak

package scenarios

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/internal/runner"
)

// TestSoak runs random scenarios on one cluster for the duration in LIKEWISE_SOAK, and stops at the
// first failure. Its workload saturates the machine, so it checks the invariants but no limits on times or errors.
func TestSoak(t *testing.T) {
	duration, err := time.ParseDuration(os.Getenv("LIKEWISE_SOAK"))
	require.NoError(t, err, "LIKEWISE_SOAK must be a duration, such as 10m")
	options := optionsFromEnv(t)
	options.LogTimeLimits, options.RetryRestarts = true, true
	r := runner.New(t, options)

	candidates := slices.DeleteFunc(slices.Clone(allScenarios), func(s runner.Scenario) bool { return s.Cluster != nil })
	random := rand.New(rand.NewPCG(options.Seed, 0))
	rounds := 0
	for end := time.Now().Add(duration); time.Now().Before(end) && !t.Failed(); {
		scenario := candidates[random.IntN(len(candidates))]
		t.Run(scenario.Name, func(t *testing.T) {
			rounds++
			r.Run(t, soakRound(scenario, rounds))
		})
	}
}

// soakRound returns the scenario with no limits, a heavier workload, and a new name.
// The new name gives the round its own videos, users and seed.
func soakRound(scenario runner.Scenario, round int) runner.Scenario {
	configure := scenario.ConfigureWorkload
	scenario.Name, scenario.Limits = fmt.Sprint("round", round), runner.Limits{}
	scenario.ConfigureWorkload = func(cfg *workload.Config) {
		if configure != nil {
			configure(cfg)
		}
		cfg.Rate, cfg.ClientsPerRegion, cfg.Videos = 0, 32, 150
		cfg.Mix.CountReadShare, cfg.Mix.BatchShare, cfg.Mix.ToggledShare = 0.4, 0.7, 0.02
	}
	return scenario
}
