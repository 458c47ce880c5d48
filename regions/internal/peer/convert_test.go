package peer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/regions/internal/testkit"
	"likewise/storage"
)

func TestConvertSetRoundTrip(t *testing.T) {
	t.Parallel()
	for _, usage := range []storage.Usage{{}, {Reaction: true}, {Key: true}} {
		set := like("alice", "k1")
		set.Desired, set.ExpectedVersion, set.OverLimit = storage.None, new(int64(0)), usage
		got, err := setFromProto(setToProto(set, time.Second))
		require.NoError(t, err)
		require.Equal(t, set, got)
	}
}

// R32, R46: a node that forwards a write updates its own count cache from the peer's result. So the conversion
// to protobuf and back must keep the database's identity, the counter shard, the counts and the commit time.
func TestConvertResultRoundTrip(t *testing.T) {
	t.Parallel()
	now := testkit.DatabaseTime()
	for _, result := range []storage.Result{
		{CommittedAt: now, Previous: storage.Like, Reaction: storage.Dislike, Version: 7, Changed: true, Used: storage.Usage{Key: true}},
		{CommittedAt: now, Identity: "restored", Shard: &storage.CounterShard{Slot: 200, Likes: 1, Dislikes: 2, Rev: 3}},
		{CommittedAt: now, Counts: &storage.Counts{Tally: storage.Tally{Likes: 4, Dislikes: 5}, AsOf: now.Add(-time.Second)}},
	} {
		got, err := resultFromProto(resultToProto(result))
		require.NoError(t, err)
		require.Equal(t, result, got)
	}
}

func TestConvertReactions(t *testing.T) {
	t.Parallel()
	reactions := []storage.VideoReaction{
		{State: storage.State{Reaction: storage.Like, Version: 7}, Video: storage.VideoActive},
		{Video: storage.VideoDeleted},
	}
	got, err := reactionsFromProto(reactionsToProto(reactions), 2)
	require.NoError(t, err)
	require.Equal(t, reactions, got)
	_, err = reactionsFromProto(reactionsToProto(reactions), 3)
	require.ErrorIs(t, err, errReadingCount)
	_, err = reactionsFromProto(&peerv1.BatchGetResponse{Readings: []*peerv1.Reading{{Reaction: 9}}}, 1)
	require.Error(t, err, "only a newer release knows this reaction")
}
