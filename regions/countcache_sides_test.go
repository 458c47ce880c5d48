package regions

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// inFollowedCache is inCache with a standby that lags. The database's time is
// known from before, as it is to a node that has started.
func inFollowedCache(t *testing.T, lag time.Duration, test func(t *testing.T, c cacheBundle)) {
	t.Helper()
	inCache(t, func(t *testing.T, c cacheBundle) {
		c.store.Follower = &testkit.Follower{Lag: lag}
		c.clock.Observe(testkit.DatabaseTime())
		test(t, c)
	})
}

// meet lets the cache know by how far each side lags.
func (c cacheBundle) meet(t *testing.T) {
	t.Helper()
	for _, side := range []storage.Source{storage.Follower, storage.Primary} {
		c.load(t.Context(), side, &countEntry{video: "any"})
		synctest.Wait()
		c.store.CountsFrom[side].Store(0)
	}
}

func (c cacheBundle) requireAsked(t *testing.T, follower, writer int) {
	t.Helper()
	synctest.Wait()
	require.EqualValues(t, follower, c.store.CountsFrom[storage.Follower].Load(), "loads from the follower")
	require.EqualValues(t, writer, c.store.CountsFrom[storage.Primary].Load(), "loads from the writer")
}

func (c cacheBundle) requireStale(t *testing.T, b bound) {
	t.Helper()
	_, err := c.get(t.Context(), "v", b)
	var stale *staleCountsError
	require.ErrorAs(t, err, &stale)
}

// assertSide is for goroutines that are not the test's.
func (c cacheBundle) assertSide(t *testing.T, want storage.Source, b bound) {
	t.Helper()
	got, err := c.get(t.Context(), "v", b)
	_ = assert.NoError(t, err) && assert.Equal(t, want, got.side)
}

func down(context.Context) error { return testkit.ErrDatabaseDown }

func hanging(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }

func within(d time.Duration) bound { return bound{maxAge: d, demanded: true} }

func (c cacheBundle) since(committed time.Time) bound {
	b := c.defaultBound()
	b.after = committed
	return b
}

// R42: the ways in which a bound is met, in the order in which they are tried.
func TestABoundIsMetByWhoeverIsFirst(t *testing.T) {
	t.Parallel()

	t.Run("the cache", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 300*time.Millisecond, func(t *testing.T, c cacheBundle) {
			written := c.like("a")
			after(time.Second)
			c.mustGet(t, c.defaultBound())
			for _, b := range []bound{c.defaultBound(), within(400 * time.Millisecond), c.since(written.CommittedAt)} {
				require.Equal(t, storage.Follower, c.mustGet(t, b).side)
			}
			c.requireAsked(t, 1, 0)
			require.InDelta(t, 1, testutil.ToFloat64(c.metrics.counts.WithLabelValues(hit, "follower", "token")), 0)
			require.InDelta(t, 1, testutil.ToFloat64(c.metrics.counts.WithLabelValues(hit, "follower", "age")), 0)
		})
	})

	t.Run("the follower", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 300*time.Millisecond, func(t *testing.T, c cacheBundle) {
			written := c.like("a")
			after(time.Second)
			c.meet(t)
			began := time.Now()
			got := c.mustGet(t, c.since(written.CommittedAt))
			require.Equal(t, storage.Follower, got.side)
			require.EqualValues(t, 1, got.likes)
			require.Zero(t, time.Since(began))
			c.requireAsked(t, 1, 0)
			require.InDelta(t, 1, testutil.ToFloat64(c.metrics.counts.WithLabelValues(miss, "follower", "token")), 0)
		})
	})

	t.Run("the follower, after a wait", func(t *testing.T) {
		t.Parallel()
		for name, ask := range map[string]func(cacheBundle, storage.Result) bound{
			"for a token": func(c cacheBundle, written storage.Result) bound { return c.since(written.CommittedAt) },
			"for an age":  func(cacheBundle, storage.Result) bound { return within(50 * time.Millisecond) },
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				inFollowedCache(t, 300*time.Millisecond, func(t *testing.T, c cacheBundle) {
					after(time.Second)
					c.meet(t)
					written := c.like("a")
					began := time.Now()
					got := c.mustGet(t, ask(c, written))
					require.Equal(t, storage.Follower, got.side)
					require.LessOrEqual(t, time.Since(began), 301*time.Millisecond)
					require.Greater(t, time.Since(began), 200*time.Millisecond)
					c.requireAsked(t, 1, 0)
				})
			})
		}
	})

	t.Run("the writer, where the follower lags too far", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 3*time.Second, func(t *testing.T, c cacheBundle) {
			after(10 * time.Second)
			c.meet(t)
			for _, ask := range []func(time.Time) bound{
				c.since,
				func(time.Time) bound { return within(0) },
				func(time.Time) bound { return c.defaultBound() },
			} {
				after(3 * time.Second)
				written := c.like(storage.UserID(fmt.Sprint("u", time.Now().UnixMilli())))
				began := time.Now()
				got := c.mustGet(t, ask(written.CommittedAt))
				require.Equal(t, storage.Primary, got.side)
				require.LessOrEqual(t, time.Since(began), time.Microsecond, "nobody waits for a follower that is of no use")
			}
		})
	})

	t.Run("the writer, where the follower was expected to lag less", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 0, func(t *testing.T, c cacheBundle) {
			after(10 * time.Second)
			c.meet(t)
			c.rest()
			c.store.Follower.Lag = 5 * time.Second
			require.Equal(t, storage.Primary, c.mustGet(t, within(time.Second)).side)
			c.requireAsked(t, 1, 1)
		})
	})

	t.Run("the writer meets a token at once, despite its clock offset", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 5*time.Second, func(t *testing.T, c cacheBundle) {
			const offset = 800 * time.Millisecond // also one above the usual wait
			c.rest()
			c.store.PrimaryLag = offset
			for i := range 2 { // with and without knowing it before
				after(10 * time.Second)
				written := c.like(storage.UserID(fmt.Sprint("u", time.Now().UnixMilli())))
				c.clock.Observe(written.CommittedAt)
				began := time.Now()
				got := c.mustGet(t, c.since(written.CommittedAt))
				require.EqualValues(t, i+1, got.likes)
				require.Less(t, time.Since(began), time.Millisecond)
			}
		})
	})

	t.Run("nobody", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 3*time.Second, func(t *testing.T, c cacheBundle) {
			written := c.like("a")
			after(time.Second)
			c.meet(t)
			c.rest()
			c.store.BeforeCount = down
			c.requireStale(t, c.since(written.CommittedAt))
			c.requireStale(t, within(time.Second))
			require.InDelta(t, 1, testutil.ToFloat64(c.metrics.counts.WithLabelValues(unmet, "none", "age")), 0)
		})
	})
}

// However many want counts of this moment, one of them asks.
func TestCallersWithAStrictBoundShareTheWriter(t *testing.T) {
	t.Parallel()
	inFollowedCache(t, 5*time.Second, func(t *testing.T, c cacheBundle) {
		after(10 * time.Second)
		c.meet(t)
		c.slowly()
		var calls sync.WaitGroup
		for i := range 1000 {
			calls.Go(func() {
				time.Sleep(time.Duration(i) * 200 * time.Microsecond) //nolint:forbidigo // in a bubble
				arrived := time.Now()
				got, err := c.get(t.Context(), "v", within(0))
				_ = assert.NoError(t, err) && assert.Equal(t, storage.Primary, got.side)
				assert.LessOrEqual(t, arrived.Sub(got.snapshotTime), clockSlack)
				assert.LessOrEqual(t, time.Since(arrived), 200*time.Millisecond)
			})
		}
		calls.Wait()
		require.LessOrEqual(t, c.store.CountsFrom[storage.Primary].Load(), int64(5), "over 300 ms, with loads of 100 ms")
	})
}

func TestTheLoadsOfTheTwoSidesDoNotMeet(t *testing.T) {
	t.Parallel()

	t.Run("who needs the writer does not wait for the follower", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, time.Second, func(t *testing.T, c cacheBundle) {
			after(10 * time.Second)
			c.meet(t)
			release := make(chan struct{})
			c.rest()
			c.store.Follower.BeforeCount = func(context.Context) error { <-release; return nil }
			c.like("a")
			c.warm(t.Context(), "v")
			synctest.Wait()
			began := time.Now()
			got := c.mustGet(t, within(0))
			require.Equal(t, storage.Primary, got.side)
			require.Zero(t, time.Since(began))

			close(release)
			synctest.Wait()
			require.Equal(t, got.tally, c.mustGet(t, c.defaultBound()).tally, "what the follower says is older")
			require.Equal(t, got.snapshotTime, c.mustGet(t, c.defaultBound()).snapshotTime)
			c.requireAsked(t, 1, 1)
		})
	})

	t.Run("whom the follower serves does not hear of a writer that fails", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, time.Second, func(t *testing.T, c cacheBundle) {
			after(10 * time.Second)
			c.meet(t)
			release := make(chan struct{})
			c.rest()
			c.store.Follower.BeforeCount = func(context.Context) error { <-release; return nil }
			c.rest()
			c.store.BeforeCount = down
			var calls sync.WaitGroup
			calls.Go(func() { c.assertSide(t, storage.Follower, c.defaultBound()) })
			synctest.Wait()
			c.requireStale(t, within(0))
			close(release)
			calls.Wait()
		})
	})

	t.Run("an evicted entry keeps both", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, time.Second, func(t *testing.T, c cacheBundle) {
			release := make(chan struct{})
			c.rest()
			c.store.Follower.BeforeCount = func(context.Context) error { <-release; return nil }
			e := c.entry("v")
			c.load(t.Context(), storage.Follower, e)
			c.load(t.Context(), storage.Primary, e)
			synctest.Wait()
			c.entries.Invalidate("v")
			same, ok := c.lookup("v")
			require.True(t, ok)
			require.Same(t, e, same)
			close(release)
			synctest.Wait()
			require.Empty(t, c.loading)
		})
	})
}

// R42
func TestABatchAsksEachSideOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		b                bound
		known            bool
		follower, writer int
	}{
		"the follower alone":                {bound{maxAge: 2 * time.Second}, false, 1, 0},
		"both, if it was not known before":  {within(0), false, 1, 1},
		"the writer alone, if it was known": {within(0), true, 1, 1}, // the one load of the follower is a trial
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inFollowedCache(t, time.Second, func(t *testing.T, cache cacheBundle) {
				after(10 * time.Second)
				if c.known {
					cache.meet(t)
				}
				for _, got := range cache.getMany(t.Context(), videoIDs(100), c.b) {
					require.NoError(t, got.err)
				}
				cache.requireAsked(t, c.follower, c.writer)
			})
		})
	}
}

func TestAgesAreOfTheDatabase(t *testing.T) {
	t.Parallel()

	t.Run("and not of the load, where a follower answered", func(t *testing.T) {
		t.Parallel()
		inFollowedCache(t, 1500*time.Millisecond, func(t *testing.T, c cacheBundle) {
			after(10 * time.Second)
			got := c.mustGet(t, c.defaultBound())
			require.Equal(t, 1500*time.Millisecond-clockSlack, c.look().age(got, want{c.defaultBound(), time.Now()}).Round(time.Millisecond))
			after(400 * time.Millisecond)
			require.Equal(t, 1900*time.Millisecond-clockSlack, c.look().age(got, want{c.defaultBound(), time.Now()}).Round(time.Millisecond))
		})
	})

	t.Run("and nobody believes a follower while the database's time is unknown", func(t *testing.T) {
		t.Parallel()
		inCache(t, func(t *testing.T, c cacheBundle) {
			c.store.Follower = &testkit.Follower{Lag: time.Hour}
			require.Equal(t, storage.Primary, c.mustGet(t, c.defaultBound()).side)
		})
	})
}

// R3
func TestTheReplyToAWriteIncludesItWhereTheFollowerDoesNot(t *testing.T) {
	t.Parallel()
	inFollowedCache(t, time.Second, func(t *testing.T, c cacheBundle) {
		c.like("a", "b")
		after(10 * time.Second)
		c.warm(t.Context(), "v")
		written := c.like("c")
		got, ok := c.countsForReply(t.Context(), "v", written)
		require.True(t, ok)
		require.EqualValues(t, 3, got.likes)
		require.Equal(t, storage.Follower, got.side)

		for range 8 { // and no later load of the follower takes it back
			after(200 * time.Millisecond)
			require.EqualValues(t, 3, c.mustGet(t, c.defaultBound()).likes)
		}
		require.True(t, c.mustGet(t, c.defaultBound()).snapshotTime.After(written.CommittedAt))
	})
}

// R8
func TestAChangeOfStateIsSeenAtOnceWhereTheFollowerLags(t *testing.T) {
	t.Parallel()
	for name, cached := range map[string]bool{"of a video that is cached": true, "of one that is not": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inFollowedCache(t, 1200*time.Millisecond, func(t *testing.T, c cacheBundle) {
				c.like("a")
				after(10 * time.Second)
				if cached {
					c.mustGet(t, c.defaultBound())
				}
				after(time.Millisecond)
				change := c.store.DB.SetVideoState("v", storage.VideoDeleted)
				after(time.Millisecond)
				c.renew(t.Context(), "v", change.CommittedAt, time.Now())
				for range 10 {
					_, err := c.get(t.Context(), "v", c.defaultBound())
					var deleted *storage.VideoDeletedError
					require.ErrorAs(t, err, &deleted)
					after(200 * time.Millisecond)
				}
			})
		})
	}
}
