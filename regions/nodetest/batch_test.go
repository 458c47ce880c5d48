package nodetest

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/api"
	"likewise/storage"
)

func batchOf(n int) []string {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprint("v", i)
	}
	return ids
}

// startCounted starts a node with the videos v0, v1, and so on. The video vN has N likes.
func startCounted(t *testing.T, videos int, options ...nodeOption) *node {
	t.Helper()
	n := startNode(t, "n1", options...)
	for i, id := range batchOf(videos) {
		n.store.DB.PutShards(storage.VideoID(id), storage.CounterShard{Likes: int64(i), Rev: 1})
	}
	return n
}

func (n *node) batchCounts(t *testing.T, ids ...string) []*likewisev1.CountsOutcome {
	t.Helper()
	resp, err := n.as(t, "alice").BatchGetCounts(t.Context(), &likewisev1.BatchGetCountsRequest{VideoIds: ids})
	require.NoError(t, err)
	require.Len(t, resp.GetOutcomes(), len(ids))
	for i, o := range resp.GetOutcomes() {
		require.Equal(t, ids[i], o.GetVideoId())
	}
	return resp.GetOutcomes()
}

// R11
func TestBatchGetCounts(t *testing.T) {
	t.Parallel()

	t.Run("returns 100 ids in order, with one database read", func(t *testing.T) {
		t.Parallel()
		n := startCounted(t, 100)
		ids := batchOf(100)
		slices.Reverse(ids)
		for i, o := range n.batchCounts(t, ids...) {
			require.EqualValues(t, 99-i, o.GetCounts().GetLikes())
			require.NotNil(t, o.GetCounts().GetAsOf())
		}
		require.EqualValues(t, 1, n.store.Counts.Load())
	})

	t.Run("returns one item for each occurrence of an id", func(t *testing.T) {
		t.Parallel()
		n := startCounted(t, 3)
		ids := []string{"v2", "v1", "v2", "v2", "v1"}
		for i, o := range n.batchCounts(t, ids...) {
			require.Equal(t, ids[i], fmt.Sprint("v", o.GetCounts().GetLikes()))
		}
		require.Equal(t, []int{2}, n.store.CountBatches(), "each distinct video is read once")
	})

	t.Run("fails only the item of a deleted video", func(t *testing.T) {
		t.Parallel()
		n := startCounted(t, 3)
		n.store.DB.SetVideoState("v1", storage.VideoDeleted)
		_, single := n.as(t, "alice").GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "v1"})
		requireOnlyCode(t, connect.CodeNotFound, single)
		got := n.batchCounts(t, "v0", "v1", "v2")
		require.EqualValues(t, 0, got[0].GetCounts().GetLikes())
		requireSameError(t, single, got[1].GetError())
		require.EqualValues(t, 2, got[2].GetCounts().GetLikes())
	})

	t.Run("returns cached counts while the database is down", func(t *testing.T) {
		t.Parallel()
		n := startCounted(t, 3)
		n.batchCounts(t, "v2")
		n.store.Down.Store(true)
		_, single := n.as(t, "alice").GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "v0"})
		requireOnlyCode(t, connect.CodeUnavailable, single)
		got := n.batchCounts(t, "v1", "v2")
		requireSameError(t, single, got[0].GetError())
		require.EqualValues(t, 2, got[1].GetCounts().GetLikes())
		require.NotContains(t, got[0].String(), "10.0.0.1")
		logged := n.logs.FilterFieldKey("items").All()
		require.Len(t, logged, 1)
		require.Contains(t, logged[0].ContextMap()["error"], "10.0.0.1", "the log has the cause")
		require.Contains(t, n.metrics(t),
			`likewise_regions_batch_items_total{code="ok",procedure="/likewise.v1.ReactionService/BatchGetCounts"} 2`)
	})

	t.Run("applies the freshness to each id", func(t *testing.T) {
		t.Parallel()
		n := startCounted(t, 3)
		written, err := n.as(t, "alice").SetReaction(t.Context(), like("v1"))
		require.NoError(t, err)
		resp, err := n.as(t, "bob").BatchGetCounts(t.Context(), &likewisev1.BatchGetCountsRequest{
			VideoIds: []string{"v0", "v1"}, ConsistencyToken: written.GetConsistencyToken(),
		})
		require.NoError(t, err)
		committed, err := api.ParseConsistencyToken(written.GetConsistencyToken())
		require.NoError(t, err)
		for _, o := range resp.GetOutcomes() {
			require.True(t, o.GetCounts().GetAsOf().AsTime().After(committed))
		}
		require.EqualValues(t, 2, resp.GetOutcomes()[1].GetCounts().GetLikes())

		n.store.Down.Store(true)
		resp, err = n.as(t, "bob").BatchGetCounts(t.Context(), &likewisev1.BatchGetCountsRequest{
			VideoIds: []string{"v0", "v1"}, MaxStaleness: durationpb.New(0),
		})
		require.NoError(t, err)
		for _, o := range resp.GetOutcomes() {
			require.Equal(t, "unavailable", o.GetError().GetCode())
		}

		_, err = n.as(t, "bob").BatchGetCounts(t.Context(), &likewisev1.BatchGetCountsRequest{VideoIds: []string{"v0"}, ConsistencyToken: "bogus"})
		requireOnlyCode(t, connect.CodeInvalidArgument, err)
	})
}

// R11
func TestBatchGetCountsRepliesBeforeItsDeadline(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startCounted(t, 3, func(cfg *Config, _ *Deps) { cfg.Deadline, cfg.Counts.LoadTimeout = 4*time.Second, time.Minute })
		n.batchCounts(t, "v2")
		n.store.BeforeCount = func(context.Context) error { <-t.Context().Done(); return nil }
		got := n.batchCounts(t, "v1", "v2")
		require.Equal(t, "deadline_exceeded", got[0].GetError().GetCode())
		require.EqualValues(t, 2, got[1].GetCounts().GetLikes())
	})
}

// requireSameError asserts that an item of a batch has the same error as a call for that item alone.
func requireSameError(t *testing.T, single error, item *likewisev1.ItemError) {
	t.Helper()
	var want *connect.Error
	require.ErrorAs(t, single, &want)
	require.Equal(t, want.Code().String(), item.GetCode())
	require.Equal(t, want.Message(), item.GetMessage())
	require.Len(t, item.GetDetails(), len(want.Details()))
	for i, detail := range want.Details() {
		require.Equal(t, "type.googleapis.com/"+detail.Type(), item.GetDetails()[i].GetTypeUrl())
		require.Equal(t, detail.Bytes(), item.GetDetails()[i].GetValue())
	}
}
