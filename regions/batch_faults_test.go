//go:build faults

package regions

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// R11
func TestBatchGetCountsAnswersInTime(t *testing.T) {
	t.Parallel()
	n := startCounted(t, 3, func(cfg *Config, _ *Deps) { cfg.Deadline = shortTimeout })
	n.batchCounts(t, "v2")
	n.store.beforeCount = func(context.Context) error { <-t.Context().Done(); return nil }
	got := n.batchCounts(t, "v1", "v2")
	require.Equal(t, "deadline_exceeded", got[0].GetError().GetCode())
	require.EqualValues(t, 2, got[1].GetCounts().GetLikes())
}
