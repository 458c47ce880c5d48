package sqlstore_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func annKey(video storage.VideoID) storage.Key {
	return storage.Key{Slot: slotOf(video, "ann"), Video: video}
}

// R11: GetMany returns reactions in request order.
func TestGetMany(t *testing.T) {
	t.Parallel()
	s := storagetest.Store(t)
	var keys []storage.Key
	var writes []storage.Set
	for i := range 100 {
		video := storage.VideoID(fmt.Sprintf("video-%d", 7*i%100)) // not in sorted order
		keys = append(keys, annKey(video))
		writes = append(writes, set(video, "ann", storage.Reaction(i%3)))
	}
	var want []storage.VideoReaction
	for _, reply := range requireSetAll(t, s, writes...) {
		want = append(want, storage.VideoReaction{State: storage.State{Reaction: reply.Result.Reaction, Version: reply.Result.Version}, Video: storage.VideoActive})
	}
	setState(t, s, keys[10].Video, storage.VideoDisabled)
	setState(t, s, keys[20].Video, storage.VideoDeleted)
	want[10].Video, want[20].Video = storage.VideoDisabled, storage.VideoDeleted

	t.Run("100 videos", func(t *testing.T) {
		t.Parallel()
		got, err := s.GetMany(t.Context(), "ann", keys)
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
	t.Run("reversed, with duplicates", func(t *testing.T) {
		t.Parallel()
		asked, expected := append(slices.Clone(keys), keys[:30]...), append(slices.Clone(want), want[:30]...)
		slices.Reverse(asked)
		slices.Reverse(expected)
		got, err := s.GetMany(t.Context(), "ann", asked)
		require.NoError(t, err)
		require.Equal(t, expected, got)
	})
	t.Run("none", func(t *testing.T) {
		t.Parallel()
		got, err := s.GetMany(t.Context(), "ann", nil)
		require.NoError(t, err)
		require.Empty(t, got)
	})
	t.Run("another user, and a video without reactions", func(t *testing.T) {
		t.Parallel()
		got, err := s.GetMany(t.Context(), "bob", []storage.Key{annKey("nowhere"), keys[1]})
		require.NoError(t, err)
		require.Equal(t, []storage.VideoReaction{{Video: storage.VideoActive}, {Video: storage.VideoActive}}, got)
	})
}

// R11: CountShardsOf returns counts in request order and from one snapshot.
func TestCountShardsOf(t *testing.T) {
	t.Parallel()
	s := storagetest.Store(t)
	var videos []storage.VideoID
	var writes []storage.Set
	for i := range 100 {
		video := storage.VideoID(fmt.Sprintf("video-%d", 7*i%100))
		videos = append(videos, video)
		for user := range i % 4 { // every fourth video has no counter shard
			writes = append(writes, set(video, storage.UserID(fmt.Sprintf("user-%d", user)), storage.Reaction(1+user%2)))
		}
	}
	requireSetAll(t, s, writes...)
	setState(t, s, videos[10], storage.VideoDisabled)
	setState(t, s, videos[20], storage.VideoDeleted)

	t.Run("100 videos", func(t *testing.T) {
		t.Parallel()
		got, err := s.CountShardsOf(t.Context(), storage.Primary, videos)
		require.NoError(t, err)
		require.Len(t, got, 100)
		for i, c := range got {
			require.Equal(t, got[0].AsOf, c.AsOf, "all counts share one as-of")
			require.Equal(t, storage.Tally{Likes: int64((i%4 + 1) / 2), Dislikes: int64(i % 4 / 2)}, sum(c))
		}
		require.Equal(t, storage.VideoDisabled, got[10].Video)
		require.Equal(t, storage.VideoDeleted, got[20].Video)
	})
	t.Run("none", func(t *testing.T) {
		t.Parallel()
		got, err := s.CountShardsOf(t.Context(), storage.Primary, nil)
		require.NoError(t, err)
		require.Empty(t, got)
	})
	t.Run("a video without reactions has counts as of now", func(t *testing.T) {
		t.Parallel()
		now, err := s.DB.Now(t.Context())
		require.NoError(t, err)
		got, err := s.CountShardsOf(t.Context(), storage.Primary, []storage.VideoID{"nowhere", videos[3], "elsewhere"})
		require.NoError(t, err)
		require.Len(t, got, 3)
		for _, c := range []storage.CountShards{got[0], got[2]} {
			require.Empty(t, c.Shards)
			require.Equal(t, storage.VideoActive, c.Video)
			require.False(t, c.AsOf.Before(now))
		}
		require.Equal(t, storage.Tally{Likes: 2, Dislikes: 1}, sum(got[1]))
	})
}

// R5, R17, R18, R33: during writes, a batch of counts comes from one snapshot, and includes every
// write that was acknowledged before its as-of.
func TestCountsIncludeWritesAcknowledgedBeforeAsOf(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	writer, reader := storagetest.Open(t, url), storagetest.Open(t, url)
	videos := []storage.VideoID{"first", "second"}
	var reads [][]storage.CountShards
	stop := storagetest.RunJob(t, func(ctx context.Context) {
		for more := true; more; more = ctx.Err() == nil {
			got, err := reader.CountShardsOf(t.Context(), storage.Primary, videos)
			if !assert.NoError(t, err) { //nolint:testifylint // not the test's goroutine
				return
			}
			reads = append(reads, got)
		}
	})
	// acknowledged[i] is the time by which user i's likes of both videos were acknowledged.
	var acknowledged []time.Time
	for n := range 60 {
		user := storage.UserID(fmt.Sprint("user-", n))
		requireSetAll(t, writer, set("first", user, storage.Like))
		acknowledged = append(acknowledged, requireSetAll(t, writer, set("second", user, storage.Like))[0].Result.CommittedAt)
	}
	stop()
	for _, got := range reads {
		first, second := sum(got[0]).Likes, sum(got[1]).Likes
		require.Contains(t, []int64{second, second + 1}, first, "both counts come from one snapshot")
		before, _ := slices.BinarySearchFunc(acknowledged, got[1].AsOf, time.Time.Compare)
		require.GreaterOrEqual(t, second, int64(before), "as of %s", got[1].AsOf)
	}
}

// R25: counts beyond the precision of float64 stay exact, and counts never wrap around.
func TestHugeCounts(t *testing.T) {
	t.Parallel()
	const beyondFloats = 1<<53 + 1
	url := storagetest.URL(t)
	s := storagetest.Open(t, url, func(c *sqlstore.Config) { c.Committer.ColdSlot = func(storage.Slot) storage.Slot { return 0 } })
	conn := storagetest.Conn(t, url)
	for video, shards := range map[storage.VideoID][]storage.Tally{
		"floats": {{Likes: beyondFloats, Dislikes: beyondFloats}},
		"full":   {{Likes: math.MaxInt64, Dislikes: 7}},
		"over":   {{Likes: math.MaxInt64, Dislikes: math.MaxInt64}, {Likes: 1, Dislikes: math.MaxInt64}},
	} {
		for slot, shard := range shards {
			storagetest.Exec(t, conn, "INSERT INTO counter_shards VALUES ($1, $2, $3, $4, 1, now())", video, slot, shard.Likes, shard.Dislikes)
		}
		read := readCounts(t, s, storage.Primary, video)
		require.Len(t, read.Shards, len(shards))
		for _, shard := range read.Shards {
			require.Equal(t, storage.Tally{Likes: shard.Likes, Dislikes: shard.Dislikes}, shards[shard.Slot])
		}
	}
	recount, err := s.Recount(t.Context(), "over")
	require.NoError(t, err)
	require.Equal(t, storage.Tally{Likes: math.MaxInt64, Dislikes: math.MaxInt64}, recount.Stored, "the sum saturates at MaxInt64")

	got := storagetest.Write(t, s, "floats", "ann", storage.Like)
	require.EqualValues(t, beyondFloats+1, got.Shard.Likes)

	_, err = s.Set(t.Context(), set("full", "ann", storage.Like))
	require.Error(t, err, "a write that would overflow the counter shard fails")
	require.NotErrorIs(t, err, storage.ErrOutcomeUnknown)
	state := readReaction(t, s, "full", "ann")
	require.Equal(t, storage.State{}, state, "nothing was applied")
	storagetest.Write(t, s, "full", "ann", storage.Dislike)
}

// Without a follower, the primary serves follower reads and is reported as their source.
func TestFollowerReadUsesPrimaryWithoutStandby(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "CockroachDB always has followers")
	s := storagetest.Store(t)
	got := readCounts(t, s, storage.Follower, "cat")
	require.Equal(t, storage.Primary, got.Source)
	require.False(t, s.DB.Clock().Now().Before(got.AsOf), "the store's clock follows the primary")
}

func TestPoolReplacesConnectionThatSurvivedTimeout(t *testing.T) {
	t.Parallel()
	pool := storagetest.Store(t).DB.Reads
	first, err := pool.Acquire(t.Context())
	require.NoError(t, err)
	timedOut := first.Conn().PgConn()

	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_ = timedOut.WaitForNotification(ctx) // times out
	assert.False(t, timedOut.IsClosed())
	first.Release()

	second, err := pool.Acquire(t.Context())
	require.NoError(t, err)
	defer second.Release()
	require.NotEqual(t, timedOut.PID(), second.Conn().PgConn().PID())
}
