package nodetest

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/proto/likewise/peer/v1/peerv1connect"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

// This file tests forwarding through whole Servers. The package peer tests the details.

// set calls SetReaction at the cluster's first node, as the user c.user.
func (c cluster) set(t *testing.T, req *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error) {
	t.Helper()
	return c.front.as(t, c.user).SetReaction(t.Context(), req)
}

// R40: any node accepts a write, and the home node commits it.
func TestForwardedWriteUpdatesCountCachesOfForwardingAndHomeNode(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		c := startCluster(t, oneRegion)
		for _, n := range []*node{c.front, c.home} {
			_, err := n.as(t, c.user).GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "cat"})
			require.NoError(t, err)
		}
		for range 2 { // the second reply is the stored result of the first write
			resp, err := c.set(t, withKey(like("cat"), "k1"))
			require.NoError(t, err)
			require.True(t, resp.GetChanged())
			require.EqualValues(t, 1, resp.GetVersion())
			require.EqualValues(t, 1, resp.GetCounts().GetLikes())
			require.True(t, resp.GetCountsIncludeChange())
		}
		require.EqualValues(t, 2, c.home.store.Sets.Load())
		for _, n := range []*node{c.front, c.home} {
			n.store.Down.Store(true) // only the cache can answer
			cached, err := n.as(t, c.user).GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "cat"})
			require.NoError(t, err)
			require.EqualValues(t, 1, cached.GetCounts().GetLikes())
		}
		require.Contains(t, c.front.metrics(t), `likewise_regions_forwarded_total{call="set",outcome="served"} 2`)
	})
}

// R11: if one region hangs during a batch read, the client still gets the items of the other region before the
// client's timeout.
func TestForwardedBatchReadEndsBeforeClientTimeout(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		c := startCluster(t, []routing.Region{"here", "far"})
		c.nodes[1].store.BeforeGet = func(context.Context) error { <-time.After(time.Minute); return nil }
		req := &likewisev1.BatchGetReactionsRequest{}
		for i := range 20 {
			req.VideoIds = append(req.VideoIds, fmt.Sprint("video", i))
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		resp, err := c.front.as(t, "alice").BatchGetReactions(ctx, req)
		require.NoError(t, err)
		for i, outcome := range resp.GetOutcomes() {
			slot := rpc.SlotOf(storage.VideoID(req.GetVideoIds()[i]), "alice")
			want := map[routing.Region]string{"far": "deadline_exceeded"}[c.front.routes.Map().Serving(routing.Slot(slot))]
			require.Equal(t, want, outcome.GetError().GetCode())
		}
		require.Equal(t, 1, c.front.logs.FilterFieldKey("items").Len())
	})
}

// R11
func TestBatchGetReactionsReadsRepeatedVideoOnce(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		n.store.DB.Set(storage.Set{Video: "cat", User: "alice", Desired: storage.Like})
		resp, err := n.as(t, "alice").BatchGetReactions(t.Context(), &likewisev1.BatchGetReactionsRequest{VideoIds: []string{"cat", "dog", "cat"}})
		require.NoError(t, err)
		var got []string
		for _, outcome := range resp.GetOutcomes() {
			got = append(got, fmt.Sprintf("%s %s %d", outcome.GetVideoId(), outcome.GetState().GetReaction(), outcome.GetState().GetVersion()))
		}
		require.Equal(t, []string{"cat LIKE 1", "dog NONE 0", "cat LIKE 1"}, got)
		require.Equal(t, []int{2}, n.store.GetBatches())
	})
}

// R57
func TestPeerServiceIsOnlyOnPeerListener(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		require.Empty(t, startNode(t, "single").PeerAddr())
		c := startCluster(t, oneRegion)
		require.Equal(t, http.StatusNotFound, statusCode(t, c.front.url(peerv1connect.PeerServiceProbeProcedure)))
	})
}

// R59
func TestForwardedWriteRaisesAlertForDatabaseFaultButNotForShortClientTimeout(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		c := startCluster(t, oneRegion)
		c.home.store.BeforeSet = func(ctx context.Context, set storage.Set) error {
			switch set.Desired {
			case storage.Like:
				return testkit.Hang(ctx, set)
			case storage.Dislike:
				return storage.ErrOutcomeUnknown // a lost COMMIT
			default:
				return nil
			}
		}
		send := func(reaction, seconds string) answer {
			return c.front.rest(t, restCall{
				Method: http.MethodPut, Path: "/v1/videos/cat/reaction", Body: `{"reaction":"` + reaction + `"}`,
				Header: map[string]string{"Authorization": "Bearer " + mint(t, c.user), "X-Server-Timeout": seconds},
			})
		}
		require.Equal(t, http.StatusOK, send("NONE", "").Status, "the first write opens the connection")

		requireProblem(t, send("LIKE", "0.85"), http.StatusServiceUnavailable, "outcome-unknown")
		time.Sleep(time.Second)
		require.Equal(t, 1, c.home.logs.FilterFieldKey("items").Len())
		requireNoAlarm(t, c.front)
		requireNoAlarm(t, c.home)

		time.Sleep(10 * time.Second) // the forwarding node finds the home node healthy again
		send("DISLIKE", "")
		synctest.Wait()
		require.Regexp(t, alertCodes, c.home.metrics(t))
		require.Regexp(t, alertCodes, c.front.metrics(t))
	})
}
