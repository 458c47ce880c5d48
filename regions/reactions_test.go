package regions

import (
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/api"
	"likewise/storage"
)

func TestWriteCallsShareOneReaction(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	alice := n.as(t, "alice")
	vote := func(action string) *likewisev1.CastVoteResponse {
		resp, err := alice.CastVote(t.Context(), &likewisev1.CastVoteRequest{ContentId: "cat", Action: action})
		require.NoError(t, err)
		return resp
	}

	liked := vote("like")
	require.Equal(t, likewisev1.Reaction_LIKE, liked.GetReaction())
	require.Equal(t, likewisev1.Reaction_NONE, liked.GetPreviousReaction())
	require.True(t, liked.GetChanged())
	require.EqualValues(t, 1, liked.GetVersion())
	require.EqualValues(t, 1, liked.GetCounts().GetLikes())
	require.True(t, liked.GetCountsIncludeChange())
	_, err := api.ParseConsistencyToken(liked.GetConsistencyToken())
	require.NoError(t, err)

	again := vote("like")
	require.False(t, again.GetChanged())
	require.EqualValues(t, 1, again.GetVersion())

	disliked := vote("dislike")
	require.Equal(t, likewisev1.Reaction_LIKE, disliked.GetPreviousReaction())
	require.True(t, proto.Equal(&likewisev1.Counts{Dislikes: new(int64(1)), AsOf: disliked.GetCounts().GetAsOf(), Source: likewisev1.CountSource_PRIMARY}, disliked.GetCounts()))

	deleted, err := alice.DeleteReaction(t.Context(), &likewisev1.DeleteReactionRequest{VideoId: "cat"})
	require.NoError(t, err)
	require.Equal(t, likewisev1.Reaction_NONE, deleted.GetReaction())
	require.Equal(t, likewisev1.Reaction_DISLIKE, deleted.GetPreviousReaction())
	require.True(t, deleted.GetChanged())
	require.EqualValues(t, 3, deleted.GetVersion())
	require.Zero(t, deleted.GetCounts().GetDislikes())
	require.True(t, deleted.GetCountsIncludeChange())
	_, err = api.ParseConsistencyToken(deleted.GetConsistencyToken())
	require.NoError(t, err)

	require.False(t, vote("none").GetChanged())
}

func TestUnauthenticatedErrorAsksForBearerToken(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	client := clientOf(t, n.PublicAddr(), "bogus")
	_, err := client.DeleteReaction(t.Context(), &likewisev1.DeleteReactionRequest{VideoId: "cat"})
	require.Equal(t, "Bearer", requireCode(t, connect.CodeUnauthenticated, err).Meta().Get("WWW-Authenticate"))
}

// R8
func TestDeletedVideoRejectsReadsAndWrites(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	alice := n.as(t, "alice")
	kept, err := alice.SetReaction(t.Context(), withKey(like("cat"), "k1"))
	require.NoError(t, err)
	change := n.store.DB.SetVideoState("cat", storage.VideoDeleted)
	n.Server.counts.Invalidate("cat", change.CommittedAt)

	requireDeleted := func(t *testing.T, code connect.Code, err error) {
		t.Helper()
		detail := detailOf[*likewisev1.VideoNotActive](t, requireCode(t, code, err))
		require.Equal(t, likewisev1.VideoState_DELETED, detail.GetState())
	}
	_, err = alice.GetReaction(t.Context(), &likewisev1.GetReactionRequest{VideoId: "cat"})
	requireDeleted(t, connect.CodeNotFound, err)
	_, err = alice.GetCounts(t.Context(), &likewisev1.GetCountsRequest{VideoId: "cat"})
	requireDeleted(t, connect.CodeNotFound, err)
	_, err = alice.SetReaction(t.Context(), like("cat"))
	requireDeleted(t, connect.CodeFailedPrecondition, err)
	_, err = alice.DeleteReaction(t.Context(), &likewisev1.DeleteReactionRequest{VideoId: "cat"})
	requireDeleted(t, connect.CodeFailedPrecondition, err)

	again, err := alice.SetReaction(t.Context(), withKey(like("cat"), "k1"))
	require.NoError(t, err, "a repeat of the key gets the original reply")
	require.Equal(t, kept.GetVersion(), again.GetVersion())
	require.Nil(t, again.GetCounts())
	require.False(t, again.GetCountsIncludeChange())
}
