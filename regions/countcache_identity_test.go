package regions

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// restore replaces the counter shard of the video "v", and gives the database a new identity.
func (c cacheBundle) restore(identity string, likes int64) {
	c.store.DB.PutShards("v", storage.CounterShard{Likes: likes, Rev: likes})
	c.store.SetIdentity(identity)
}

// R46
func TestNewIdentityDropsCachedCounts(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		c.restore("old", 7)
		require.EqualValues(t, 7, c.mustGet(t, c.defaultBound()).likes)
		c.restore("new", 3)
		require.EqualValues(t, 3, c.mustGet(t, c.defaultBound()).likes)
	})
}

// R46
func TestNewIdentityRepeatsRunningLoad(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		c.restore("old", 7)
		c.store.Follower = &testkit.Follower{BeforeCount: func(context.Context) error { return testkit.ErrDatabaseDown }}
		c.store.AfterCount = func(context.Context) error {
			c.restore("new", 3)
			return nil
		}
		require.EqualValues(t, 3, c.mustGet(t, within(0)).likes)
	})
}

// R46
func TestCounterShardOfOtherIdentityIsIgnored(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		c.restore("new", 3)
		for _, want := range []struct {
			identity string
			likes    int64
			included bool
		}{{"old", 3, false}, {"new", 8, true}} {
			result, err := resultFromPeer(resultToPeer(storage.Result{
				Identity: want.identity, CommittedAt: testkit.DatabaseTime().Add(-time.Second), Shard: &storage.CounterShard{Likes: 8, Rev: 8},
			}))
			require.NoError(t, err)
			_, ok := c.countsForReply(t.Context(), "v", result)
			require.Equal(t, want.included, ok)
			require.Equal(t, want.likes, c.mustGet(t, c.defaultBound()).likes)
		}
	})
}
