package api

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/rpc"
	"likewise/storage"
)

func TestBatchReadsNothingAfterItsDeadline(t *testing.T) {
	t.Parallel()
	late, cancel := context.WithTimeoutCause(t.Context(), 0, rpc.ErrTimeout)
	defer cancel()
	read := func(_ context.Context, videos []storage.VideoID) []int {
		t.Error("the batch was read")
		return make([]int, len(videos))
	}
	_, err := readBatch(late, []string{"cat"}, read, func(string, int) *int { return nil })
	require.ErrorIs(t, err, rpc.ErrTimeout)
}
