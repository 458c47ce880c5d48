package regions

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// A short deadline is shared out: an older answer comes before it ends, and a
// copy that hangs leaves time for the writer's side.
func TestAShortDeadlineIsSharedOut(t *testing.T) {
	t.Parallel()
	const deadline = 300 * time.Millisecond

	t.Run("an older answer is given in time", func(t *testing.T) {
		t.Parallel()
		inCache(t, func(t *testing.T, c cacheBundle) {
			c.warmUp(t)
			after(5 * time.Second)
			c.rest()
			c.store.BeforeCount = hanging
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			_, err := c.get(ctx, "v", c.defaultBound())
			require.NoError(t, err)
			require.NoError(t, ctx.Err())
			after(c.cfg.LoadTimeout)
		})
	})

	t.Run("a follower that hangs leaves time for the writer", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 0, func(t *testing.T, c cacheBundle) {
			c.rest()
			c.store.Follower.BeforeCount = hanging
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			got, err := c.get(ctx, "v", c.defaultBound())
			require.NoError(t, err)
			require.Equal(t, storage.Primary, got.side)
			after(c.cfg.LoadTimeout)
		})
	})
}
