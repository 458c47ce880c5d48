package e2e

import (
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"likewise/deploy/local/workload"
	"likewise/e2e/harness/apiclient"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// R13: the plain and the percent-encoded form of an id name the same video, and the database stores the id unchanged.
func TestVideoIDInRESTPathIsStoredUnchanged(t *testing.T) {
	t.Parallel()
	c, user := sharedCluster(t), uniqueID("user")
	node, userToken, grpc := c.Nodes()[0], token(t, user), apiclient.GRPC(t)
	ids := append(strings.Split("aA0-._~:@+=,|", ""), "..", "...", "a:b", "41", strings.Repeat("x", 255))
	for _, id := range ids {
		var encoded strings.Builder
		for _, char := range []byte(id) {
			fmt.Fprintf(&encoded, "%%%02x", char)
		}
		for _, segment := range []string{id, encoded.String()} {
			requireHTTP(t, http.StatusOK, userToken, "PUT "+node.Addr()+"/v1/videos/"+segment+"/reaction", `{"reaction":"LIKE"}`)
		}
		got := mustSend[*likewisev1.GetReactionResponse](t, grpc, node, apiclient.NewRequest(userToken, &likewisev1.GetReactionRequest{VideoId: id}))
		require.Equal(t, like, got.GetReaction(), id)
	}
	require.Equal(t, userRows{Reactions: len(ids), Changes: len(ids)}, rowsOf(t, c, user))
}

// Counts near the int64 limit must keep every digit and never wrap around. The test inserts counts without any
// reactions. It has its own node, because such counts would fail other tests' checks on the shared cluster.
func TestCountsNearInt64LimitStayExactAndDoNotOverflow(t *testing.T) {
	t.Parallel()
	c := singleNode(t)
	node, conn := c.Nodes()[0], storagetest.Conn(t, c.Config.DatabaseURL)
	insertShards := func(video string, shards int, likes, dislikes int64) {
		storagetest.Exec(t, conn, `INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)
			SELECT $1, slot, $3, $4, 1, now() FROM generate_series(0, $2::INT8 - 1) AS slot`, video, shards, likes, dislikes)
	}
	const notAFloat64 = 1<<53 + 1 // the smallest integer that a JavaScript number cannot hold
	insertShards("one-shard", 1, notAFloat64, math.MaxInt64)
	insertShards("two-shards", 2, math.MaxInt64, notAFloat64)
	insertShards("full", storage.Slots, math.MaxInt64, 0)

	t.Run("counts keep every digit and sums saturate", func(t *testing.T) {
		req := apiclient.NewRequest("", &likewisev1.BatchGetCountsRequest{VideoIds: []string{"one-shard", "two-shards"}, MaxStaleness: durationpb.New(0)})
		for _, cl := range apiclient.All(t) {
			outcomes := mustSend[*likewisev1.BatchGetCountsResponse](t, cl, node, req).GetOutcomes()
			require.Equal(t, "9007199254740993:9223372036854775807", formatCounts(outcomes[0].GetCounts()), cl.Name)
			require.Equal(t, "9223372036854775807:18014398509481986", formatCounts(outcomes[1].GetCounts()), cl.Name)
		}
		body, _ := requireHTTP(t, http.StatusOK, "", "GET "+node.Addr()+"/v1/videos/one-shard/reaction-counts?maxStaleness=0s")
		require.Regexp(t, `"likes": *"9007199254740993"`, body, "JSON must hold a count as a string")
	})

	t.Run("a like that overflows its counter shard is refused", func(t *testing.T) {
		cl, userToken := apiclient.GRPC(t), token(t, "alice")
		_, err := cl.Send(t.Context(), node, likeRequest(userToken, "full"))
		require.Equal(t, connect.CodeInternal, connect.CodeOf(err))
		require.NotNil(t, workload.ErrorDetail[*likewisev1.NothingChanged](err), "error: %v", err)
		require.Zero(t, rowsOf(t, c, "alice"))

		_, err = cl.Send(t.Context(), node, apiclient.NewRequest(userToken, &likewisev1.SetReactionRequest{VideoId: "full", Reaction: dislike}))
		require.NoError(t, err, "the count of dislikes is not full")
	})
}
