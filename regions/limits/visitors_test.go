package limits

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/storagetest"
)

// R54, R61
func TestVisitorsOfAnAddressGetAMultipleOfEachLimit(t *testing.T) {
	for limit, cfg := range map[storage.Limit]Config{
		storage.LimitReactions: {Reactions: 1, Visitors: 3}, // a burst of 5
		storage.LimitVideos:    {Videos: 5, Visitors: 3},
		storage.LimitKeys:      {Keys: 5, Visitors: 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, accepted := New(cfg, nil), 0
			for i := range 100 {
				set := storagetest.Set(fmt.Sprint(i), fmt.Sprint("visitor:", i%20), storage.Like)
				set.IdempotencyKey = "key"
				_, err := l.ReceiveFromVisitor(t.Context(), "192.0.2.1/32", set, func(_ context.Context, set storage.Set) (storage.Result, error) {
					if set.OverLimit != (storage.Usage{}) {
						return storage.Result{}, &storage.LimitError{Limit: limit}
					}
					accepted++
					return storage.Result{Used: storage.Usage{Reaction: true, Video: true, Key: true}}, nil
				})
				if over, ok := errors.AsType[*storage.LimitError](err); ok {
					require.Positive(t, over.RetryAfter)
					break
				}
			}
			require.Equal(t, 15, accepted, limit)
		})
	}
}

// R54, R61
func TestVisitorsCanUndoAndSwitchAtAnAddressOverItsQuota(t *testing.T) {
	store, l := storagetest.Store(t), New(Config{Videos: 1, Visitors: 2}, nil)
	for i, step := range []struct {
		address, visitor, video string
		desired                 storage.Reaction
		wait                    time.Duration // 0: the write passes
	}{
		{"school", "ann", "a", storage.Like, 0},
		{"school", "ann", "b", storage.Like, 24 * time.Hour}, // her own quota; the address gets a refund
		{"school", "bob", "a", storage.Like, 0},
		{"school", "cyd", "a", storage.Like, 12 * time.Hour}, // the address's quota; the visitor gets a refund
		{"school", "ann", "a", storage.Dislike, 0},
		{"school", "bob", "a", storage.None, 0},
		{"home", "cyd", "a", storage.Like, 0},
	} {
		_, err := l.ReceiveFromVisitor(t.Context(), step.address, storagetest.Set(step.video, step.visitor, step.desired), store.Set)
		if step.wait == 0 {
			require.NoError(t, err, "step %d", i)
			continue
		}
		var over *storage.LimitError
		require.ErrorAs(t, err, &over, "step %d", i)
		require.InDelta(t, step.wait.Hours(), over.RetryAfter.Hours(), 1, "step %d", i)
	}
}

// R59: many visitors of one address must not fill the node's write queue.
func TestVisitorsOfAnAddressShareALimitOnWaitingWrites(t *testing.T) {
	l, waiting := New(Config{WaitingWrites: 2, Visitors: 3}, nil), 0
	var send func(context.Context) (storage.Result, error)
	send = func(ctx context.Context) (storage.Result, error) { // each write waits for the write of the next visitor
		set := storagetest.Set("cat", fmt.Sprint("visitor:", waiting), storage.Like)
		return l.ReceiveFromVisitor(ctx, "school", set, func(ctx context.Context, _ storage.Set) (storage.Result, error) {
			if waiting++; waiting == 20 {
				return storage.Result{}, nil
			}
			return send(ctx)
		})
	}
	_, err := send(t.Context())
	require.ErrorContains(t, err, string(storage.LimitWaitingWrites))
	require.Equal(t, 6, waiting)
}
