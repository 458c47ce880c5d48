//go:build faults

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/e2e/internal/runner"
	"likewise/storage"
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
			requireNoFalseAlarm(s)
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
	{
		Name:      "two_primaries",
		Invariant: "A node on a copy of the database commits no forwarded write, appears in status within 30 s, and cannot join again.",
		Cluster:   &runner.ClusterConfig{},
		// No client calls ap-2. So the checkers find a lost write only if ap-2 has committed a forwarded write to the copy.
		ConfigureWorkload: func(cfg *workload.Config) { cfg.Regions[2].Addrs = cfg.Regions[2].Addrs[:1] },
		Run:               runTwoPrimaries,
	},
}

// R46, R53
func runTwoPrimaries(s *runner.ScenarioContext) {
	ctx := s.T.Context()
	stray := s.Node("ap-2")
	standby := s.Standby("ap")

	// The node's URL lists all servers, so the node finds the promoted standby.
	cut := s.Inject(cutLinks(s, "ap-2 from the primary", primaryLinks(stray.Name())))
	awaitStatus(s, `ap-2: the database accepts no writes`)
	requireNoFalseAlarm(s)
	_, err := standby.Promote(ctx)
	require.NoError(s.T, err)

	awaitStatus(s, fmt.Sprintf(`(?s)eu-1, .*ap-1: writes go to %s:.* ap-2: writes go to %s:`,
		s.Network.Addr(runner.PrimaryHost), s.Network.Addr(runner.StandbyHost("ap"))))
	s.Within(defaultLimit, "ap-2 commits its own client's write", func(ctx context.Context) error {
		return s.NewRecorder(s.T).Do(ctx, stray, testcluster.Set(workload.Key{Video: "lost", User: "al"}, storage.Like)).Err
	})
	s.AwaitAckedWrites(500)
	cut.Heal()

	_ = stray.RestartWithEnv(ctx, "LIKEWISE_DATABASE_URL="+standby.URL(runner.Database)) // the node may exit before it is healthy
	wait.Until(s.T, "ap-2 exits", func() bool { return stray.Err() != nil })
	require.Contains(s.T, stray.LogTail(), "another copy of this database")

	require.NoError(s.T, stray.RestartWithEnv(ctx, "LIKEWISE_DATABASE_URL="+s.Primary().URL(runner.Database)))
	awaitMetric(s, 30*time.Second, s.Nodes(), "one primary", func(n float64) bool { return n == 0 }, "likewise_routing_topology_conflicts")
}

// awaitStatus runs "likewise status" at eu-1 until the output matches a pattern, for up to 30 s.
func awaitStatus(s *runner.ScenarioContext, pattern string) {
	s.Within(30*time.Second, "status prints "+pattern, func(ctx context.Context) error {
		// The command exits with status 1 if it finds a problem.
		output, _ := exec.CommandContext(ctx, s.Config.Binary, "status", "--addr", s.Node("eu-1").OpsAddr()).Output()
		if !regexp.MustCompile(pattern).Match(output) {
			return errors.New(string(output))
		}
		return nil
	})
}

// requireNoFalseAlarm requires that no node has ever reported two primaries.
func requireNoFalseAlarm(s *runner.ScenarioContext) {
	for _, n := range s.Nodes() {
		require.NotContains(s.T, s.Log(s.T, n), "a node uses another primary")
	}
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
