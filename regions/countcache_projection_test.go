package regions

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
)

// R32
func TestBoundedReadWaitsForProjection(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		c.store.ProjectionLag = 700 * time.Millisecond
		for _, boundOf := range []func(written time.Time) bound{
			func(time.Time) bound { return bound{demanded: true} },
			func(written time.Time) bound { return bound{maxAge: time.Hour, after: written} },
			func(written time.Time) bound { return bound{maxAge: time.Hour, after: written.Add(time.Hour)} },
		} {
			after(time.Millisecond)
			written := c.like("a").CommittedAt
			require.GreaterOrEqual(t, c.mustGet(t, boundOf(written)).asOf(), written)
			after(time.Millisecond)
			written = c.like("a").CommittedAt
			require.GreaterOrEqual(t, c.getMany(t.Context(), []storage.VideoID{"v", "w"}, boundOf(written))[1].got.asOf(), written)
		}
	})
}

// R32
func TestPausedProjectionRefusesBoundsAndServesTrueAsOf(t *testing.T) {
	t.Parallel()
	inCache(t, func(t *testing.T, c cacheBundle) {
		c.store.ProjectionLag = time.Hour
		written, began := c.like("a"), time.Now()
		for range 10 {
			shown := countsToProto(c.mustGet(t, c.defaultBound()))
			require.WithinDuration(t, written.CommittedAt.Add(-time.Hour), shown.GetAsOf().AsTime(), time.Second)
		}
		require.EqualValues(t, 1, c.store.Counts.Load(), "the cache still serves")
		for _, b := range []bound{{demanded: true, maxAge: time.Minute}, {maxAge: time.Second, after: written.CommittedAt}} {
			_, err := c.get(t.Context(), "v", b)
			require.ErrorIs(t, err, errProjectionLags)
		}
		require.Less(t, time.Since(began), time.Second)

		written.Shard = nil
		_, ok := c.countsForReply(t.Context(), "v", written)
		require.False(t, ok, "a strong read lacks the write")
		written.Counts = &storage.Counts{Tally: storage.Tally{Likes: 7}, AsOf: written.CommittedAt.Add(-2 * time.Hour)}
		forwarded, err := resultFromPeer(resultToPeer(written))
		require.NoError(t, err)
		reply, ok := c.countsForReply(t.Context(), "v", forwarded)
		require.True(t, ok)
		require.EqualValues(t, 7, reply.likes)
		require.WithinDuration(t, written.Counts.AsOf, reply.asOf(), 0)
		require.EqualValues(t, 1, c.mustGet(t, c.defaultBound()).likes, "uncounted changes stay out of the cache")
	})
}
