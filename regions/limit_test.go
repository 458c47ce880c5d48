package regions

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

// R54, R59
func TestUndoBeyondCacheMissLimitPassesWithoutCounts(t *testing.T) {
	t.Parallel()
	client := startNode(t, "n1", func(c *Config, _ *Deps) { c.Limits.CacheMisses = 1 }).as(t, "ann")
	for i, withCounts := 0, true; withCounts; i++ {
		reply, err := client.DeleteReaction(t.Context(), &likewisev1.DeleteReactionRequest{VideoId: strconv.Itoa(i)})
		require.NoError(t, err)
		require.Less(t, i, 50)
		withCounts = reply.GetCounts() != nil
	}
}

// R54: the forwarding node allows 10 reactions a second, and the home node about a third of that.
func TestRefusalStatesRetryTimeOfHomeNodesShare(t *testing.T) {
	t.Parallel()
	c := startCluster(t, oneRegion, func(cfg *Config, _ *Deps) { cfg.Limits.Reactions = 10 })
	share := c.home.writeShare()
	require.InDelta(t, 0.4, share, 0.07)
	synctest.Test(t, func(t *testing.T) {
		c.home.store.BeforeSet = func(_ context.Context, set storage.Set) error {
			if set.OverLimit.Reaction {
				return &storage.LimitError{Limit: storage.LimitReactions}
			}
			return storage.ErrOutcomeUnknown // keeps the token
		}
		var err error
		for range 51 {
			_, err = c.front.limiter.Receive(t.Context(), storage.Set{Video: "cat", User: c.user, Desired: storage.Like}, c.home.deps.Store.Set)
		}
		var over *storage.LimitError
		require.ErrorAs(t, err, &over)
		require.InDelta(t, 1/(10*share), over.RetryAfter.Seconds(), 0.002)
	})
}

func TestUsageSurvivesForwarding(t *testing.T) {
	t.Parallel()
	for _, usage := range []storage.Usage{{Reaction: true}, {Video: true}, {Key: true}} {
		require.Equal(t, usage, usageFromPeer(usageToPeer(usage)))
	}
}
