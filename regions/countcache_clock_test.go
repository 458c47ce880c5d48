package regions

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/testkit"
	"likewise/storage"
)

// A database's clock may be set back, or the one after a failover be slower:
// then its time seems to be ahead of what the writer's side says, until the higher
// one is forgotten.
func TestAClockThatSeemsAheadHoldsUpNobody(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{10 * time.Second, 10 * time.Minute} {
		inAheadCache := func(t *testing.T, test func(t *testing.T, c cacheBundle)) {
			t.Helper()
			inFollowedCache(t, 200*time.Millisecond, func(t *testing.T, c cacheBundle) {
				after(time.Second)
				c.clock.Observe(testkit.DatabaseTime().Add(ahead))
				test(t, c)
			})
		}
		// ask gets counts of a video, and asks that it takes no time.
		ask := func(t *testing.T, c cacheBundle, video storage.VideoID, b bound) (snapshot, error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			began := time.Now()
			got, err := c.get(ctx, video, b)
			require.LessOrEqual(t, time.Since(began), time.Microsecond)
			return got, err
		}

		t.Run(fmt.Sprint("by ", ahead, ": who gave no bound is answered"), func(t *testing.T) {
			t.Parallel()
			inAheadCache(t, func(t *testing.T, c cacheBundle) {
				for _, video := range videoIDs(4) {
					got, err := ask(t, c, video, c.defaultBound())
					require.NoError(t, err)
					require.Equal(t, storage.Primary, got.side)
					require.Equal(t, testkit.DatabaseTime(), got.snapshotTime, "what the writer says")
				}
				require.EqualValues(t, 4, c.store.CountsFrom[storage.Primary].Load())
				for range 10 { // and from the cache
					after(100 * time.Millisecond)
					_, err := ask(t, c, "v0", c.defaultBound())
					require.NoError(t, err)
				}
				require.LessOrEqual(t, c.store.CountsFrom[storage.Primary].Load(), int64(8), "it is loaded anew behind them")
			})
		})

		t.Run(fmt.Sprint("by ", ahead, ": a batch, too"), func(t *testing.T) {
			t.Parallel()
			inAheadCache(t, func(t *testing.T, c cacheBundle) {
				_, err := ask(t, c, "v0", c.defaultBound())
				require.NoError(t, err)
				began := time.Now()
				for _, got := range c.getMany(t.Context(), videoIDs(4), c.defaultBound()) {
					require.NoError(t, got.err)
				}
				require.Zero(t, time.Since(began))
			})
		})

		t.Run(fmt.Sprint("by ", ahead, ": who gave an age is refused, after the writer was asked"), func(t *testing.T) {
			t.Parallel()
			inAheadCache(t, func(t *testing.T, c cacheBundle) {
				for i, video := range videoIDs(4) {
					_, err := ask(t, c, video, within(time.Second))
					var stale *staleCountsError
					require.ErrorAs(t, err, &stale)
					require.EqualValues(t, i+1, c.store.CountsFrom[storage.Primary].Load())
				}
			})
		})

		t.Run(fmt.Sprint("by ", ahead, ": a token is met by what the writer says"), func(t *testing.T) {
			t.Parallel()
			inAheadCache(t, func(t *testing.T, c cacheBundle) {
				for _, video := range videoIDs(4) {
					written := c.like(storage.UserID(video))
					after(time.Microsecond)
					got, err := ask(t, c, video, c.since(written.CommittedAt))
					require.NoError(t, err)
					require.True(t, got.snapshotTime.After(written.CommittedAt))
				}
			})
		})

		t.Run(fmt.Sprint("by ", ahead, ": a token of that clock gets one strong read"), func(t *testing.T) {
			t.Parallel()
			inAheadCache(t, func(t *testing.T, c cacheBundle) {
				for i, video := range videoIDs(4) {
					_, err := ask(t, c, video, c.since(testkit.DatabaseTime().Add(ahead)))
					require.NoError(t, err)
					require.EqualValues(t, i+1, c.store.CountsFrom[storage.Primary].Load())
				}
			})
		})
	}
}

func TestWhatWasCachedBeforeAClockWasSetBackGivesWay(t *testing.T) {
	t.Parallel()
	for _, back := range []time.Duration{time.Second, 10 * time.Minute} {
		t.Run(fmt.Sprint("by ", back), func(t *testing.T) {
			t.Parallel()
			inCache(t, func(t *testing.T, c cacheBundle) {
				c.like("a")
				before := c.store.DB.CountShards("v")
				before.AsOf = before.AsOf.Add(back)
				c.clock.Observe(before.AsOf)
				e := c.entry("v")
				f, _ := e.begin(storage.Primary, time.Now())
				e.finish(f, before, time.Now())
				for i := range 5 {
					after(59 * time.Second)
					c.like("a", storage.UserID(fmt.Sprint("b", i)))
					began := time.Now()
					got := c.mustGet(t, c.defaultBound())
					require.EqualValues(t, 2+i, got.likes)
					require.Equal(t, testkit.DatabaseTime(), got.snapshotTime)
					require.Zero(t, time.Since(began))
				}
			})
		})
	}
}

// A first answer may be a little ahead of the next, as clocks of one database are.
func TestAnAsOfOfTheWriterThatGoesBackALittleIsNotBelieved(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		c.like("a")
		first := c.mustGet(t, c.defaultBound())
		c.rest()
		c.store.PrimaryLag = 5 * time.Second
		after(3500 * time.Millisecond)
		for range 3 {
			got := c.mustGet(t, c.defaultBound())
			require.Equal(t, first.snapshotTime, got.snapshotTime)
		}
	})
}

// How long a caller waits is bounded by what the clocks of the database explain.
func TestTheWriterIsWaitedForAsLongAsItsClocksMayDiffer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ lag, waits time.Duration }{
		"as long as that":     {1500 * time.Millisecond, 1500 * time.Millisecond},
		"but not longer":      {1600 * time.Millisecond, 0},
		"and not without lag": {0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inFollowedCache(t, time.Minute, func(t *testing.T, cache cacheBundle) {
				after(2 * time.Minute)
				cache.store.PrimaryLag = c.lag
				cache.meet(t)
				after(time.Microsecond)
				began := time.Now()
				_, err := cache.get(t.Context(), "v", within(0))
				require.Equal(t, c.lag > c.waits, err != nil)
				require.InDelta(t, c.waits, time.Since(began), float64(clockSlack))
			})
		})
	}
}

// R8: a node that has taken a video away does not show what it had cached, whatever
// the database's clock says by then.
func TestAVideoThatIsTakenAwayWhileTheClockWasSetBackIsNotShown(t *testing.T) {
	t.Parallel()
	now := testkit.DatabaseTime()
	e := &countEntry{video: "cat"}
	f, _ := e.begin(storage.Primary, time.Now())
	e.finish(f, storage.CountShards{AsOf: now, Source: storage.Primary, Video: storage.VideoActive}, time.Now())
	require.True(t, e.read().loaded())
	e.outdate(now.Add(-time.Second), 0) // less than what a load would notice by itself
	require.False(t, e.read().loaded())
	f, _ = e.begin(storage.Primary, time.Now())
	e.finish(f, storage.CountShards{AsOf: now.Add(-time.Second / 2), Source: storage.Primary, Video: storage.VideoDeleted}, time.Now())
	require.Error(t, e.read().shown())
}
