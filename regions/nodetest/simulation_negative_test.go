//go:build unguarded

package nodetest

import (
	"testing"

	"likewise/regions/internal/guard"
	"likewise/regions/internal/testkit"
)

// TestWithoutGuardsSimulationFindsViolation proves that the simulation can detect a defect. It switches one guard (a safety check in the
// node) off, and runs seeds until the checkers report a violation.
func TestWithoutGuardsSimulationFindsViolation(t *testing.T) {
	const maxSeeds = 200
	peers := peersConfig(t, testkit.NewCA(t))
	for name, enabled := range map[string]*bool{
		"repeat-key": &guard.RepeatKey, "doubt": &guard.Doubt, "rev": &guard.Rev,
		"load-covers": &guard.LoadCovers, "poll-covers": &guard.PollCovers, "poll-epoch": &guard.PollEpoch,
	} {
		t.Run(name, func(t *testing.T) {
			*enabled = false
			defer func() { *enabled = true }()
			for seed := uint64(1); seed <= maxSeeds; seed++ {
				if violations := simulate(t, seed, peers); len(violations) > 0 {
					t.Logf("seed %d: %v", seed, violations[0])
					return
				}
			}
			t.Errorf("the checkers found no violation in %d seeds", maxSeeds)
		})
	}
}
