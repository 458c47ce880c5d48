package regions

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

// R54: a user may send 10 reactions a second to the cluster, so each of the three nodes allows about a third of that
// rate. When a node refuses a write, it must compute RetryAfter from its own third, not from the full rate.
func TestLimitErrorRetryTimeFollowsRateThatHomeNodeAllows(t *testing.T) {
	t.Parallel()
	configure := func(cfg *Config, _ *Deps) {
		cfg.Limits.Reactions = 10
		cfg.Peers = &PeersConfig{Listen: "127.0.0.1:0", ReadTLS: testkit.NewCA(t).TLS(t, PeerName)}
	}
	front := newIdleNode(t, configure)
	home := newIdleNode(t, configure)

	var nodes []routing.Node
	for _, name := range []string{"n1", "n2", "n3"} {
		nodes = append(nodes, routing.Node{Name: name, Region: "here", State: routing.Ready})
	}
	home.routes.Put(t, 1, nodes...)
	share := home.writeShare()
	require.InDelta(t, 0.4, share, 0.07)
	synctest.Test(t, func(t *testing.T) {
		home.store.BeforeSet = func(_ context.Context, set storage.Set) error {
			if set.OverLimit.Reaction {
				return &storage.LimitError{Limit: storage.LimitReactions}
			}
			return storage.ErrOutcomeUnknown // keeps the token
		}
		var err error
		for range 51 {
			_, err = front.limiter.Receive(t.Context(), "", storage.Set{Video: "cat", User: "ann", Desired: storage.Like}, home.peerDeps().Store.Set)
		}
		var over *storage.LimitError
		require.ErrorAs(t, err, &over)
		require.InDelta(t, 1/(10*share), over.RetryAfter.Seconds(), 0.002)
	})
}
