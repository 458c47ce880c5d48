//go:build faults

package scenarios

import (
	"context"
	"fmt"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/e2e/internal/runner"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

// R46
var restoreScenarios = []runner.Scenario{{
	Name:      "restore_under_load",
	Invariant: "After pg_restore of an earlier dump, running nodes show the restored counts and accept writes within 10 s.",
	Cluster:   &runner.ClusterConfig{}, // its own cluster, because a restore rewinds the change log
	Limits:    runner.Limits{RecoveryTime: databaseRecovery},
	Run:       runRestore,
}}

func runRestore(s *runner.ScenarioContext) {
	const dumpedLikes, lostLikes = 3, 4
	p := newProbe(s)
	p.addLikes(dumpedLikes, dumpedLikes)
	archive, err := s.Primary().Dump(s.T.Context(), runner.Database)
	require.NoError(s.T, err)
	s.AwaitAckedWrites(300)
	p.addLikes(lostLikes, dumpedLikes+lostLikes)

	s.During(runner.Fault{
		Name:   "restore an earlier dump",
		Inject: func(ctx context.Context) error { return s.Restore(ctx, archive) },
		Proof: func(ctx context.Context) (string, error) {
			recount, err := s.OpenStore().Recount(ctx, storage.VideoID(p.video))
			if err == nil && recount.Rows.Likes != dumpedLikes {
				err = fmt.Errorf("the database has %d likes, want %d", recount.Rows.Likes, dumpedLikes)
			}
			return fmt.Sprintf("the video has %d likes again", dumpedLikes), err
		},
		UnavailableRegions: runner.Regions(),
	}, 0)

	p.awaitExactLikes(dumpedLikes)
	p.addLikes(1, dumpedLikes+1)
	p.awaitFollowerReads(databaseRecovery, s.NodesOutside(runner.PrimaryRegion))
	s.AwaitAckedWrites(500)
	requireNoFalseAlarm(s)
}

// addLikes makes n new users like the probe's video. It then waits until the video's like count at every node equals
// the parameter [total].
func (p *probe) addLikes(n int, total int64) {
	p.awaitWrites(databaseRecovery, p.s.Nodes(), p.newUsers(n))
	p.awaitExactLikes(total)
}

// awaitExactLikes waits until each node returns counts with an as-of after this call. These counts must be exact.
func (p *probe) awaitExactLikes(likes int64) {
	since := time.Now() // the primary runs on this machine, so it has the same clock
	p.awaitCounts(databaseRecovery, p.s.Nodes(), fmt.Sprintf("exactly %d likes", likes), func(c *likewisev1.Counts) bool {
		return c.GetAsOf().AsTime().After(since) && assert.Equal(p.s.T, likes, c.GetLikes())
	})
}
