package limits

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/storagetest"
)

// R54, R61
func TestVisitorsOfANetworkShareAQuota(t *testing.T) {
	store := storagetest.Store(t)
	oneLike := StoredBytes(storage.Set{Video: "a", User: "ann"}, storage.Usage{Reaction: true})/quotaDays + 1
	l := New(Config{Bytes: oneLike, NetworkBytes: 2 * oneLike}, nil)

	for i, step := range []struct {
		network, user, video string
		desired              storage.Reaction
		refused              storage.Limit
	}{
		{"school", "ann", "a", storage.Like, ""},
		{"school", "ann", "b", storage.Like, storage.LimitBytes}, // the network gets a refund
		{"school", "bob", "a", storage.Like, ""},
		{"school", "cyd", "a", storage.Like, storage.LimitNetworkBytes}, // the visitor gets a refund
		{"school", "bob", "a", storage.None, ""},
		{"home", "cyd", "a", storage.Like, ""},
		{"", "ann", "b", storage.Like, ""}, // signed-in users have separate buckets
	} {
		_, err := l.Receive(t.Context(), step.network, storagetest.Set(step.video, step.user, step.desired), store.Set)
		if step.refused == "" {
			require.NoError(t, err, "step %d", i)
			continue
		}

		var over *storage.LimitError
		require.ErrorAs(t, err, &over, "step %d", i)
		require.Equal(t, step.refused, over.Limit, "step %d", i)
	}
}

// R59: many visitors of one address must not fill the node's write queue.
func TestVisitorsOfAnAddressShareALimitOnWaitingWrites(t *testing.T) {
	l, waiting := New(Config{WaitingWrites: 2, Visitors: 3}, nil), 0
	var send func(context.Context) (storage.Result, error)
	send = func(ctx context.Context) (storage.Result, error) { // each write waits for the write of the next visitor
		set := storagetest.Set("cat", fmt.Sprint("visitor:", waiting), storage.Like)
		return l.Receive(ctx, "school", set, func(ctx context.Context, _ storage.Set) (storage.Result, error) {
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

// R54
func TestVisitorsOfANetworkShareAMultipleOfTheRate(t *testing.T) {
	visitor := 0
	receive := func(l *Limiter, ctx context.Context, set storage.Set, commit SetFunc) (storage.Result, error) {
		visitor++
		set.User = storage.UserID(fmt.Sprint("visitor:", visitor))
		return l.Receive(ctx, "school", set, commit)
	}

	require.Equal(t, 3*50, unmarkedOf200(t, receive))
}
