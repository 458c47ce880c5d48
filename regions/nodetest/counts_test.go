package nodetest

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/api"
	"likewise/regions/internal/testkit"
)

// withFollower gives a node a follower database with the given lag. It also lets counts be an hour old, so
// that the node accepts the follower's counts even on a slow test machine.
func withFollower(lag time.Duration) nodeOption {
	return func(cfg *Config, deps *Deps) {
		cfg.Counts.MaxAge, cfg.Counts.MaxStale = time.Hour, time.Hour
		deps.Store.(*testkit.Store).Follower = &testkit.Follower{Lag: lag} //nolint:forcetypeassert // as startNode makes it
		deps.Clock.Observe(testkit.DatabaseTime())
	}
}

// R42: a reply says which database its counts came from, such as a follower or the primary. The node chooses the
// database by how fresh the request needs the counts to be.
func TestCountSourceFollowsRequestedFreshness(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", withFollower(time.Minute))
	alice := n.as(t, "alice")
	ask := func(req *likewisev1.GetCountsRequest) *likewisev1.Counts {
		req.VideoId = "cat"
		resp, err := alice.GetCounts(t.Context(), req)
		require.NoError(t, err)
		return resp.GetCounts()
	}
	require.Equal(t, likewisev1.CountSource_FOLLOWER, ask(&likewisev1.GetCountsRequest{}).GetSource())

	written, err := alice.SetReaction(t.Context(), like("cat"))
	require.NoError(t, err)
	require.True(t, written.GetCountsIncludeChange())
	require.Equal(t, likewisev1.CountSource_FOLLOWER, written.GetCounts().GetSource())
	require.EqualValues(t, 1, written.GetCounts().GetLikes())

	committed, err := api.ParseConsistencyToken(written.GetConsistencyToken())
	require.NoError(t, err)
	withToken := ask(&likewisev1.GetCountsRequest{ConsistencyToken: written.GetConsistencyToken()})
	require.Equal(t, likewisev1.CountSource_PRIMARY, withToken.GetSource())
	require.True(t, withToken.GetAsOf().AsTime().After(committed))
	require.EqualValues(t, 1, withToken.GetLikes())

	strict := ask(&likewisev1.GetCountsRequest{MaxStaleness: durationpb.New(0)})
	require.Equal(t, likewisev1.CountSource_PRIMARY, strict.GetSource())
	batch, err := alice.BatchGetCounts(t.Context(), &likewisev1.BatchGetCountsRequest{
		VideoIds: []string{"dog", "bird"}, ConsistencyToken: written.GetConsistencyToken(),
	})
	require.NoError(t, err)
	for _, item := range batch.GetOutcomes() {
		require.Equal(t, likewisev1.CountSource_PRIMARY, item.GetCounts().GetSource(), item.GetVideoId())
	}

	metrics := n.metrics(t)
	for _, line := range []string{
		`likewise_regions_counts_total{answer="miss",bound="default",source="follower"} `,
		`likewise_regions_counts_total{answer="miss",bound="token",source="primary"} `,
		`likewise_regions_count_loads_total{outcome="ok",source="primary"} `,
		`likewise_regions_counts_age_seconds_count{source="follower"} `,
	} {
		require.Contains(t, metrics, line)
	}

	n.store.Down.Store(true)
	_, err = alice.GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "cow", MaxStaleness: durationpb.New(0)})
	require.NotNil(t, detailOf[*likewisev1.RetryAfter](t, requireCode(t, connect.CodeUnavailable, err)))
}
