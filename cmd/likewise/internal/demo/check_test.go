package demo

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

func TestCheckSkipsDeletedVideos(t *testing.T) {
	t.Parallel()
	ops := make([]workload.Op, 2*stateBatchSize+1)
	for i := range ops {
		ops[i].Key = workload.Key{Video: storage.VideoID(fmt.Sprintf("video-%04d", i)), User: "alice"}
	}
	original := slices.Clone(ops)
	readShards := func(_ context.Context, _ storage.Source, videos []storage.VideoID) ([]storage.CountShards, error) {
		require.LessOrEqual(t, len(videos), stateBatchSize)
		shards := make([]storage.CountShards, len(videos))
		if i := slices.Index(videos, "video-0150"); i >= 0 {
			shards[i].Video = storage.VideoDeleted
		}
		return shards, nil
	}

	kept, err := withoutDeletedVideos(t.Context(), readShards, ops)
	require.NoError(t, err)
	require.Equal(t, slices.Concat(original[:150], original[151:]), kept)
	require.Equal(t, original, ops, "the history must not change")
}
