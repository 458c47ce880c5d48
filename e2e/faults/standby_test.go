//go:build faults

package faults

import (
	"crypto/rand"
	mathrand "math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/postgres"
	"likewise/deploy/local/wan"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// batchSize is the most videos that one BatchGetCounts request may name.
const batchSize = 100

// standbyTest has a node in each of three regions. The region eu reads the primary. The regions us and ap each read their own standby.
type standbyTest struct {
	*countLoad
	eu, us, ap *cluster.Node
}

// R42: a region reads counts from its own standby, and each count has a correct as-of.
// Clients write and read in all regions, while the standby in us pauses its replay and catches up again.
func TestStandbyCountsHaveCorrectAsOfWhileReplayLags(t *testing.T) {
	parallelIfShort(t)
	url := storagetest.URL(t)
	standbys := map[string]*postgres.Standby{"us": storagetest.Standby(t), "ap": storagetest.Standby(t)}
	c := testcluster.Start(t, cluster.Config{
		NodesPerRegion: 1, RTT: wan.Uniform(40 * time.Millisecond), DatabaseURL: url,
		FollowerURLOf: func(region string) string {
			if standbys[region] == nil {
				return ""
			}
			return storagetest.StandbyURL(t, standbys[region], url)
		},
		// With a maximum age of 60 s, nodes keep serving counts from a standby whose replay is paused.
		Args: []string{"--counts-max-age=60s"},
	})
	s := standbyTest{newCountLoad(t, c, 2*batchSize), c.Node("eu-1"), c.Node("us-1"), c.Node("ap-1")}
	stopWriters := s.repeat(c.Nodes(), 4, 200*time.Millisecond, s.like)
	stopReaders := s.repeat(c.Nodes(), 1, 60*time.Millisecond, s.readRandomly)

	t.Run("each region reads its own server", s.testSources)
	require.NoError(t, standbys["us"].PauseReplay(t.Context()))
	t.Run("the as-of stands still while replay is paused", s.testPausedAsOf)
	t.Run("counts are current within 2 s after replay resumes", func(t *testing.T) {
		require.NoError(t, standbys["us"].ResumeReplay(t.Context()))
		resumed := time.Now()
		s.awaitStandbyCounts(t, s.us) // the next heartbeat takes up to 0.6 s, and the cache's next poll 0.25 s
		checkRecoveryTime(t, time.Since(resumed), 2*time.Second)
	})
	t.Run("each count includes all likes before its as-of", func(t *testing.T) {
		want := shortOr[int64](20_000, 100_000)
		wait.Until(t, "the clients have checked enough counts", func() bool {
			return s.counts.Load() >= want && s.standbyCounts.Load() >= want/4 && s.likes.Load() >= want/100
		})
		stopWriters()
		stopReaders()
		t.Logf("%d likes; checked %d counts, %d of them from a standby", s.likes.Load(), s.counts.Load(), s.standbyCounts.Load())
		require.Nil(t, s.violation.Load())
	})
}

// readRandomly reads the counts of either the first or the second half of the videos. Only reads of the second half
// ever set a maximum staleness or a consistency token. These options can make the node cache counts from the primary.
// The first half is read without them, so that the test also checks counts that come from the lagging standby.
func (s standbyTest) readRandomly(n *cluster.Node) {
	req := &likewisev1.BatchGetCountsRequest{VideoIds: s.videos[batchSize:]}
	switch choice := mathrand.IntN(16); {
	case choice == 0:
		req.MaxStaleness = durationpb.New(2 * time.Second)
	case choice == 1:
		req.MaxStaleness = durationpb.New(100 * time.Millisecond)
	case choice == 2:
		req.ConsistencyToken = *s.lastToken.Load()
	case choice >= 8:
		req.VideoIds = s.videos[:batchSize]
	}
	s.read(n, req)
}

// getCounts repeats a request until it succeeds. On a busy machine, a node's read of the database may time out.
func (s standbyTest) getCounts(t *testing.T, n *cluster.Node, req *likewisev1.GetCountsRequest) (counts *likewisev1.Counts) {
	t.Helper()
	wait.Until(t, n.Name()+" returns counts", func() bool {
		resp, err := s.cluster.Client(n).GetCounts(t.Context(), req)
		counts = resp.GetCounts()
		return err == nil
	})
	return counts
}

// served returns how many counts a node has served from a source: "follower" (a standby) or "primary".
func (s standbyTest) served(t *testing.T, n *cluster.Node, source string) float64 {
	t.Helper()
	return s.cluster.Metric(t, n, "likewise_regions_counts_total", "source="+source)
}

func (s standbyTest) testSources(t *testing.T) {
	for _, n := range []*cluster.Node{s.us, s.ap} {
		s.awaitStandbyCounts(t, n)
		require.Positive(t, s.served(t, n, "follower"))
		require.Positive(t, s.cluster.Metric(t, n, "likewise_storage_follower_reads_total", "outcome=answered"))
	}
	require.Equal(t, likewisev1.CountSource_PRIMARY, s.getCounts(t, s.eu, &likewisev1.GetCountsRequest{VideoId: s.videos[0]}).GetSource())
	require.Zero(t, s.served(t, s.eu, "follower"))
}

func (s standbyTest) testPausedAsOf(t *testing.T) {
	paused, pause := time.Now(), shortOr(3*time.Second, 20*time.Second)
	var asOf time.Time
	for video, fallbacks := rand.Text(), 0; time.Since(paused) < pause; storage.Sleep(t.Context(), 500*time.Millisecond) {
		counts := s.getCounts(t, s.us, &likewisev1.GetCountsRequest{VideoId: video})
		if counts.GetSource() == likewisev1.CountSource_PRIMARY {
			// The standby was too slow, so the node read the primary and cached that count. Switch to a video that is
			// not in the cache, so that the next read goes to the standby again.
			video, fallbacks = rand.Text(), fallbacks+1
			require.Less(t, fallbacks, 5, "the node does not read its standby")
			continue
		}
		if asOf.IsZero() {
			asOf = counts.GetAsOf().AsTime()
		}
		require.Equal(t, asOf, counts.GetAsOf().AsTime())
	}
	require.WithinRange(t, asOf, paused.Add(-wait.Timeout), paused)
	wait.Until(t, "the node reports the pause and the lag", func() bool {
		return s.cluster.Metric(t, s.us, "likewise_storage_follower_lag_seconds") >= pause.Seconds() &&
			s.cluster.Metric(t, s.us, "likewise_storage_follower_state", "state=paused") == 1
	})
	s.awaitStandbyCounts(t, s.ap) // the other standby is unaffected
}
