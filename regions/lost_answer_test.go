package regions

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// hangUp returns a hook that resets the connections between the front node and n.
func (c cluster) hangUp(t *testing.T, n *node) func(context.Context, storage.Set) error {
	t.Helper()
	return func(context.Context, storage.Set) error {
		networkOf(t).Reset(c.front.name, n.name)
		return nil
	}
}

// A refusal may be due to this very write.
func TestARefusalAfterALostAnswerIsUnknown(t *testing.T) {
	t.Parallel()
	for name, refusal := range map[string]error{
		"version mismatch": &storage.VersionMismatchError{Current: storage.State{Reaction: storage.Like, Version: 1}},
		"key reused":       &storage.KeyReusedError{Key: "k1"},
		"video disabled":   &storage.VideoStateError{State: storage.VideoDisabled},
		"overload":         &storage.OverloadedError{RetryAfter: time.Second},
		"no database":      &storage.UnavailableError{RetryAfter: time.Second, Cause: errDriver},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inFakeTime(t, func(t *testing.T) {
				c := startCluster(t, oneRegion)
				c.home.store.AfterSet = c.hangUp(t, c.home)
				c.second.store.BeforeSet = func(context.Context, storage.Set) error { return refusal }
				_, err := c.set(t, withKey(like("cat"), "k1"))
				got, want := connect.CodeOf(err), rpc.ToConnect(storage.ErrOutcomeUnknown)
				requireGuard(t, got == want.Code() && err.Error() == want.Error(), "unknown, and no refusal")
				c.requireSets(t, 1, 1, 0)
			})
		})
	}
}

func TestAllAnswersLostUnderAKeyIsUnknown(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		c := startCluster(t, oneRegion)
		for _, n := range []*node{c.home, c.second} {
			n.store.AfterSet = c.hangUp(t, n)
		}
		c.front.store.BeforeSet = func(context.Context, storage.Set) error { return storage.ErrClosing }
		_, err := c.set(t, withKey(like("cat"), "k1"))
		detailOf[*likewisev1.OutcomeUnknown](t, requireCode(t, connect.CodeUnavailable, err))
		c.requireSets(t, 1, 1, 1)
	})
}

// A killed process: its connections break with calls on them. net/http, which
// holds the body and could, does not send them again.
func TestBrokenConnectionsRepeatNothing(t *testing.T) {
	t.Parallel()
	proxy := startProxy(t)
	c := startCluster(t, oneRegion, func(cfg *Config, _ *Deps) { cfg.Peers.Proxy = proxy.url })
	_, err := c.set(t, like("warm-up"))
	require.NoError(t, err)

	const calls = 20
	var arrived sync.WaitGroup
	arrived.Add(calls)
	var sets atomic.Int64
	wait := func(ctx context.Context, _ storage.Set) error {
		if sets.Add(1) > calls {
			return nil // it came a second time
		}
		arrived.Done()
		<-ctx.Done()
		return storage.ErrOutcomeUnknown
	}
	for _, n := range []*node{c.home, c.second, c.front} {
		n.store.BeforeSet = wait
	}
	c.front.router.peers.hopTimeout = time.Minute
	client := c.front.as(t, c.user)
	codes := make(chan connect.Code, calls)
	for range calls {
		go func() {
			_, err := client.SetReaction(t.Context(), like("cat"))
			codes <- connect.CodeOf(err)
		}()
	}
	arrived.Wait()
	proxy.breakAll()
	for range calls {
		code := <-codes
		require.True(t, code == connect.CodeUnavailable || !guarded, "%v", code)
	}
	requireGuard(t, sets.Load() == calls, "nothing came a second time")
}
