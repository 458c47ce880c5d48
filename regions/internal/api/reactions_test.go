package api

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	likewisev1 "likewise/proto/likewise/v1"
)

// A new field of SetReactionResponse must also reach the replies of DeleteReaction and CastVote.
func TestWriteRepliesHaveTheSameFields(t *testing.T) {
	t.Parallel()
	all := &likewisev1.SetReactionResponse{
		Reaction: likewisev1.Reaction_LIKE, Version: 7, PreviousReaction: likewisev1.Reaction_DISLIKE, Changed: true,
		ConsistencyToken: "token", Counts: &likewisev1.Counts{Likes: 1}, CountsIncludeChange: true, CommittedAt: timestamppb.Now(),
	}
	fields := all.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		require.True(t, all.ProtoReflect().Has(fields.Get(i)), "%s", fields.Get(i).Name())
	}
	want, err := proto.MarshalOptions{Deterministic: true}.Marshal(all)
	require.NoError(t, err)
	for _, reply := range []proto.Message{toDeleteResponse(all), toVoteResponse(all)} {
		got, err := proto.MarshalOptions{Deterministic: true}.Marshal(reply)
		require.NoError(t, err)
		require.Equal(t, want, got, "%s", reply.ProtoReflect().Descriptor().Name())
	}
}
