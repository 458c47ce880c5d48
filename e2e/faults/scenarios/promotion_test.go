//go:build faults

package scenarios

import (
	"context"
	"errors"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/e2e/internal/runner"
)

// A promotion cannot be undone, so each of these scenarios has its own cluster.
var promotionScenarios = []runner.Scenario{
	{
		Name:      "promotion_sync",
		Invariant: "With synchronous replication, promoting the most advanced standby loses no acknowledged write.",
		Cluster:   &runner.ClusterConfig{SynchronousReplication: true},
		Limits:    runner.Limits{RecoveryTime: 2 * databaseRecovery},
		Run: func(s *runner.ScenarioContext) {
			p := newProbeWithOneLike(s)
			s.During(promoteStandby(s), 0)
			p.awaitWrites(2*databaseRecovery, s.Nodes(), p.newUsers(3))
			p.awaitLikes(2*databaseRecovery, s.Nodes(), 4)
		},
	},
	{
		Name:             "promotion_async",
		Invariant:        "With asynchronous replication, promoting a lagging standby loses acknowledged writes, and the checkers detect the loss.",
		Cluster:          &runner.ClusterConfig{},
		ExpectLostWrites: true,
		Run: func(s *runner.ScenarioContext) {
			lag := s.Inject(cutLinks(s, "all replication", primaryLinks(runner.StandbyHost("us"), runner.StandbyHost("ap"))))
			s.Sleep(time.Second)
			s.AwaitAckedWrites(100)
			s.During(promoteStandby(s), 0)
			lag.Heal()
			s.AwaitAckedWrites(100)
		},
	},
}

// promoteStandby returns a fault that kills the primary and promotes the most advanced standby.
func promoteStandby(s *runner.ScenarioContext) runner.Fault {
	oldPrimaryExited := proveExited(s.Primary().Pid())
	return runner.Fault{
		Name: "promote a standby",
		Inject: func(ctx context.Context) error {
			require.NoError(s.T, s.Primary().Crash(ctx))
			_, err := mostAdvancedStandby(ctx, s).Promote(ctx)
			return err
		},
		Proof: func(ctx context.Context) (string, error) {
			var inRecovery bool
			if err := s.Connect().QueryRow(ctx, "SELECT pg_is_in_recovery()").Scan(&inRecovery); err != nil {
				return "", err
			}
			if inRecovery {
				return "", errors.New("the promoted server is still in recovery")
			}
			return oldPrimaryExited(ctx)
		},
		UnavailableRegions: runner.Regions(),
	}
}

// mostAdvancedStandby returns the standby that has received the most WAL.
func mostAdvancedStandby(ctx context.Context, s *runner.ScenarioContext) (best *postgres.Standby) {
	bestPosition := int64(-1)
	for _, region := range runner.StandbyRegions() {
		position, err := s.Standby(region).Received(ctx)
		require.NoError(s.T, err)
		if position > bestPosition {
			best, bestPosition = s.Standby(region), position
		}
	}
	return best
}
