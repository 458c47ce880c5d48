//go:build faults

package scenarios

import (
	"context"
	"fmt"
	"time"

	"likewise/e2e/internal/runner"
)

const (
	standbyFaultDuration = 6 * time.Second
	// freshCountsLimit is the time in which a node must show fresh counts, during and after a fault of its standby.
	freshCountsLimit = 5 * time.Second
	// followerReadsLimit is the time in which a healed standby must start, catch up and serve reads again.
	followerReadsLimit = 15 * time.Second
)

var standbyScenarios = []runner.Scenario{
	standbyScenario("standby_replay_paused", "When a standby stops replaying, its region still gets fresh counts, and no operation fails.",
		pauseReplay),
	standbyScenario("standby_kill", "When a standby is killed, its region reads counts from the primary until the standby is back.",
		func(s *runner.ScenarioContext, region string) runner.Fault {
			return killServer(runner.StandbyHost(region), s.Standby(region))
		}),
	standbyScenario("standby_pause", "When a standby does not reply, its region reads counts from the primary.",
		func(s *runner.ScenarioContext, region string) runner.Fault {
			return pauseServer(runner.StandbyHost(region), s.Standby(region))
		}),
	standbyScenario("standby_link_cut", "When a standby is cut off from the primary, its region still gets fresh counts with their true age.",
		func(s *runner.ScenarioContext, region string) runner.Fault {
			return cutLinks(s, "the replication to "+region, primaryLinks(runner.StandbyHost(region)))
		}),
}

// standbyScenario returns a scenario that injects a fault into one region's standby. The region's nodes must keep
// showing fresh counts, and must read from the standby again after the fault has healed.
func standbyScenario(name, invariant string, newFault func(s *runner.ScenarioContext, region string) runner.Fault) runner.Scenario {
	return runner.Scenario{
		Name: name, Invariant: invariant,
		Limits: runner.Limits{NoFailures: true, NoUnknown: true, MaxUnavailability: 4 * time.Second, RecoveryTime: 10 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			region := s.RandomStandbyRegion()
			readers := s.NodesIn(region)
			p := newProbeWithOneLike(s)
			s.During(newFault(s, region), standbyFaultDuration,
				func() { p.awaitWrites(defaultLimit, s.NodesOutside(region), p.newUsers(1)) },
				func() {
					for range 4 {
						s.Sleep(time.Second)
						p.awaitFreshCounts(freshCountsLimit, readers)
					}
					p.awaitLikes(freshCountsLimit, readers, 2)
				},
			)
			p.awaitFreshCounts(freshCountsLimit, s.Nodes())
			p.awaitFollowerReads(followerReadsLimit, readers)
		},
	}
}

func pauseReplay(s *runner.ScenarioContext, region string) runner.Fault {
	return runner.Fault{
		Name:   "pause the replay of " + runner.StandbyHost(region),
		Inject: s.Standby(region).PauseReplay,
		Proof: func(context.Context) (string, error) {
			lag := s.Metric(s.T, s.NodesIn(region)[0], "likewise_storage_follower_lag_seconds")
			if lag < standbyFaultDuration.Seconds()/2 {
				return "", fmt.Errorf("the standby's lag is only %.1f s", lag)
			}
			return fmt.Sprintf("the standby's lag is %.1f s", lag), nil
		},
		Heal: s.Standby(region).ResumeReplay,
	}
}
