package regions

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// R43
func TestALaggingFollowerBeatsAWriterThatFails(t *testing.T) {
	t.Parallel()

	t.Run("with an honest as-of, for callers without a bound", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 20*time.Second, func(t *testing.T, c cacheBundle) {
			c.like("a")
			after(30 * time.Second)
			c.meet(t)
			c.rest()
			c.store.BeforeCount = down
			for range 5 {
				got := c.mustGet(t, c.defaultBound())
				require.Equal(t, storage.Follower, got.side)
				require.EqualValues(t, 1, got.likes)
				require.GreaterOrEqual(t, time.Since(got.snapshotTime), 20*time.Second)
				require.LessOrEqual(t, time.Since(got.snapshotTime), 21*time.Second, "it is loaded anew")
				after(time.Second)
			}
		})
	})

	t.Run("up to a limit", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 2*time.Minute, func(t *testing.T, c cacheBundle) {
			after(5 * time.Minute)
			c.meet(t)
			c.rest()
			c.store.BeforeCount = down
			c.requireStale(t, c.defaultBound())
		})
	})

	t.Run("while the writer hangs, without a wait once that is known", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 20*time.Second, func(t *testing.T, c cacheBundle) {
			after(30 * time.Second)
			c.meet(t)
			c.rest()
			c.store.BeforeCount = hanging
			began := time.Now()
			c.mustGet(t, c.defaultBound())
			require.Equal(t, c.cfg.LoadTimeout, time.Since(began), "the first finds out")
			for i := range 20 {
				began = time.Now()
				_, err := c.get(t.Context(), storage.VideoID(fmt.Sprint("v", i)), c.defaultBound())
				require.NoError(t, err)
				require.Zero(t, time.Since(began))
				after(500 * time.Millisecond)
			}
			after(c.cfg.LoadTimeout)
		})
	})
}

func TestAFollowerThatFailsIsPassedOver(t *testing.T) {
	t.Parallel()

	t.Run("and tried again once in a while, not by each caller", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 0, func(t *testing.T, c cacheBundle) {
			c.rest()
			c.store.Follower.BeforeCount = down
			for i := range 1000 {
				got, err := c.get(t.Context(), storage.VideoID(fmt.Sprint("v", i)), c.defaultBound())
				require.NoError(t, err)
				require.Equal(t, storage.Primary, got.side)
				after(time.Millisecond)
			}
			require.LessOrEqual(t, c.store.CountsFrom[storage.Follower].Load(), int64(5), "in a second")
			require.GreaterOrEqual(t, c.store.CountsFrom[storage.Follower].Load(), int64(3))
			require.EqualValues(t, 1000, c.store.CountsFrom[storage.Primary].Load())
		})
	})

	t.Run("and nobody waits for one that hangs but the first", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 0, func(t *testing.T, c cacheBundle) {
			c.rest()
			c.store.Follower.BeforeCount = hanging
			began := time.Now()
			require.Equal(t, storage.Primary, c.mustGet(t, c.defaultBound()).side)
			require.Equal(t, c.cfg.LoadTimeout/2, time.Since(began))
			for i := range 100 {
				began = time.Now()
				_, err := c.get(t.Context(), storage.VideoID(fmt.Sprint("v", i)), c.defaultBound())
				require.NoError(t, err)
				require.Zero(t, time.Since(began))
				after(50 * time.Millisecond)
			}
			after(c.cfg.LoadTimeout)
		})
	})

	t.Run("until it answers again", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 100*time.Millisecond, func(t *testing.T, c cacheBundle) {
			after(time.Second)
			c.rest()
			c.store.Follower.BeforeCount = down
			c.mustGet(t, c.defaultBound())
			c.rest()
			c.store.Follower.BeforeCount = nil
			for range 4 { // by those who look on, within a second
				after(250 * time.Millisecond)
				c.mustGet(t, c.defaultBound())
			}
			after(250 * time.Millisecond)
			require.Equal(t, storage.Follower, c.mustGet(t, c.defaultBound()).side)
		})
	})

	t.Run("and so is one that lags, until it has caught up", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 10*time.Second, func(t *testing.T, c cacheBundle) {
			after(20 * time.Second)
			c.meet(t)
			require.Equal(t, storage.Primary, c.mustGet(t, c.defaultBound()).side)
			c.rest()
			c.store.Follower.Lag = 100 * time.Millisecond
			for range 5 {
				after(250 * time.Millisecond)
				c.mustGet(t, c.defaultBound())
			}
			require.Equal(t, storage.Follower, c.mustGet(t, c.defaultBound()).side)
		})
	})

	t.Run("unless it was this one load that panicked", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 0, func(t *testing.T, c cacheBundle) {
			c.rest()
			c.store.Follower.BeforeCount = func(context.Context) error { panic("a row that cannot be") }
			require.Equal(t, storage.Primary, c.mustGet(t, c.defaultBound()).side)
			require.False(t, c.standings[storage.Follower].read().failed)
		})
	})
}

func TestWhoJoinsAFollowerThatTurnsOutToLagGoesOn(t *testing.T) {
	t.Parallel()
	inFollowedCache(t, 10*time.Second, func(t *testing.T, c cacheBundle) {
		after(20 * time.Second)
		release := make(chan struct{})
		c.rest()
		c.store.Follower.BeforeCount = func(context.Context) error { <-release; return nil }
		c.warm(t.Context(), "v")
		after(time.Millisecond)
		var calls sync.WaitGroup
		calls.Go(func() { c.assertSide(t, storage.Primary, within(time.Second)) })
		synctest.Wait()
		close(release)
		calls.Wait()
		c.requireAsked(t, 1, 1)
	})
}
