package e2e

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/storagetest"
)

// R15
func TestCountsIncludeCallersOwnWriteDespiteStaleCache(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "on CockroachDB, locked cursors block reads")
	c := singleNode(t, "--counts-max-age", "60m", "--counts-max-stale", "60m")
	node, ann := c.Nodes()[0], token(t, "ann")
	requireShown := func(ownReaction likewisev1.Reaction, counts string) *likewisev1.CountsOutcome {
		t.Helper()
		body, header := requireHTTP(t, http.StatusOK, ann, "GET "+node.Addr()+"/v1/reaction-counts:batchGet?videoIds=dog&videoIds=cat&ownReaction=true")
		require.Equal(t, "private, no-store", header.Get("Cache-Control"))
		var reply likewisev1.BatchGetCountsResponse
		require.NoError(t, protojson.Unmarshal([]byte(body), &reply))
		cat := reply.GetOutcomes()[1]
		require.Equal(t, ownReaction, cat.GetOwnReaction().GetReaction())
		require.Equal(t, counts, formatCounts(cat.GetCounts()))
		return cat
	}

	// The test writes directly to the database, not through the node, so the node's cache is stale until its next poll.
	store := storagetest.Open(t, c.Config.DatabaseURL)
	requireShown(none, "0:0")
	storagetest.Write(t, store, "cat", "bob", storage.Like)
	storagetest.Write(t, store, "cat", "ann", storage.Like)
	requireShown(like, "2:0")
	requireHTTP(t, http.StatusOK, ann, "GET "+node.Addr()+"/v1/videos/cat/reaction-counts?maxStaleness=0s") // caches both likes

	// With asynchronous counting, a background job (the projection) adds each write to the counts later. The counts
	// that the user Ann reads must include her own write even while that job is paused.
	require.NoError(t, projection.SetMode(t.Context(), store.DB, projection.Async, func(int) {}))
	storagetest.Exec(t, storagetest.Conn(t, c.Config.DatabaseURL), "BEGIN; LOCK cursors IN EXCLUSIVE MODE") // pauses the projection
	storagetest.Write(t, store, "cat", "ann", storage.Dislike)
	require.False(t, requireShown(dislike, "1:1").GetCountsMayLackOwnReaction())

	cl, getCounts := apiclient.GRPC(t), &likewisev1.GetCountsRequest{VideoId: "cat", OwnReaction: true}
	require.Equal(t, "1:1", formatCounts(mustSend[*likewisev1.GetCountsResponse](t, cl, node, apiclient.NewRequest(ann, getCounts)).GetCounts()))

	// Move Ann's dislike beyond the part of the change log that a read searches. She then gets the cached counts.
	storagetest.Exec(t, storagetest.Conn(t, c.Config.DatabaseURL), "UPDATE changes SET log_offset = log_offset + 65536 WHERE next = 2")
	require.True(t, requireShown(dislike, "2:0").GetCountsMayLackOwnReaction())

	getCat := "GET " + node.Addr() + "/v1/videos/cat/reaction-counts?ownReaction=true"
	body, _ := requireHTTP(t, http.StatusOK, ann, getCat)
	require.Contains(t, body, "countsMayLackOwnReaction")
	requireHTTP(t, http.StatusServiceUnavailable, ann, getCat+"&maxStaleness=3000s")
	requireHTTP(t, http.StatusOK, ann, getCat+"&allowStaleOwnReaction=true&consistencyToken=AQEAAAAAAAAA") // a token of the year 4253
}

// R15: the node's cache and the primary have Ann's like, but the paused standby lacks it.
func TestStalePageAgreesWithItsCountsAndIncludesToken(t *testing.T) {
	t.Parallel()
	url := storagetest.EmptyURL(t)
	standby := storagetest.Standby(t)
	c := testcluster.Start(t, cluster.Config{
		Regions: []string{"eu"}, NodesPerRegion: 1, DatabaseURL: url,
		FollowerURLOf: func(string) string { return storagetest.StandbyURL(t, standby, url) },
		Args:          []string{"--counts-max-age", "60s"},
	})
	api := c.Client(c.Nodes()[0])
	ctx := verify.WithToken(t.Context(), token(t, "ann"))

	wait.Until(t, "the node reads the standby", func() bool {
		reply, _ := api.GetCounts(ctx, &likewisev1.GetCountsRequest{VideoId: uniqueID("video")})
		return reply.GetCounts().GetSource() == likewisev1.CountSource_FOLLOWER
	})
	require.NoError(t, standby.PauseReplay(ctx))
	written, err := api.SetReaction(ctx, &likewisev1.SetReactionRequest{VideoId: "cat", Reaction: like})
	require.NoError(t, err)

	req := &likewisev1.GetCountsRequest{VideoId: "cat", OwnReaction: true}
	requireShown := func(ownReaction likewisev1.Reaction, counts string) {
		t.Helper()
		reply, err := api.GetCounts(ctx, req)
		require.NoError(t, err)
		require.Equal(t, ownReaction, reply.GetOwnReaction().GetReaction())
		require.Equal(t, counts, formatCounts(reply.GetCounts()))
	}
	requireShown(like, "1:0")

	req.AllowStaleOwnReaction = true
	requireShown(none, "0:0")

	req.ConsistencyToken = written.GetConsistencyToken()
	requireShown(like, "1:0")
}
