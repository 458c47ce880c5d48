package sqlstore_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// setNthReaction sets ann's reaction to a video to none, like or dislike, chosen by i modulo 3.
func setNthReaction(t *testing.T, s *sqlstore.Store, video storage.VideoID, i int) storage.State {
	t.Helper()
	got, err := s.Set(t.Context(), set(video, "ann", storage.Reaction(i%3)))
	require.NoError(t, err)
	return storage.State{Reaction: got.Reaction, Version: got.Version}
}

func annKey(video storage.VideoID) storage.Key {
	return storage.Key{Slot: slotOf(video, "ann"), Video: video}
}

// R11: GetMany returns the same reactions as single reads, in request order.
func TestGetMany(t *testing.T) {
	t.Parallel()
	s := storagetest.Store(t)
	var keys []storage.Key
	var want []storage.VideoReaction
	for i := range 100 {
		video := storage.VideoID(fmt.Sprintf("video-%d", 7*i%100)) // not in sorted order
		keys = append(keys, annKey(video))
		want = append(want, storage.VideoReaction{State: setNthReaction(t, s, video, i), Video: storage.VideoActive})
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
	t.Run("single reads agree", func(t *testing.T) {
		t.Parallel()
		for i, p := range keys[:25] {
			got, err := s.Get(t.Context(), p.Slot, p.Video, "ann")
			var deleted *storage.VideoDeletedError
			if want[i].Video == storage.VideoDeleted {
				require.ErrorAs(t, err, &deleted)
				continue
			}
			require.NoError(t, err)
			require.Equal(t, want[i].State, got)
		}
	})
}

func sum(c storage.CountShards) (total storage.Tally) {
	for _, shard := range c.Shards {
		total.Likes += shard.Likes
		total.Dislikes += shard.Dislikes
	}
	return total
}

// R11: CountShardsOf returns the same counts as single reads, in request order and from one snapshot.
func TestCountShardsOf(t *testing.T) {
	t.Parallel()
	s := storagetest.Store(t)
	var videos []storage.VideoID
	for i := range 100 {
		video := storage.VideoID(fmt.Sprintf("video-%d", 7*i%100))
		videos = append(videos, video)
		for user := range i % 4 { // every fourth video has no counter shard
			_, err := s.Set(t.Context(), set(video, storage.UserID(fmt.Sprintf("user-%d", user)), storage.Reaction(1+user%2)))
			require.NoError(t, err)
		}
	}
	setState(t, s, videos[10], storage.VideoDisabled)
	setState(t, s, videos[20], storage.VideoDeleted)

	t.Run("100 videos", func(t *testing.T) {
		t.Parallel()
		got, err := s.CountShardsOf(t.Context(), storage.Primary, videos)
		require.NoError(t, err)
		require.Len(t, got, 100)
		for i, c := range got {
			single, err := s.CountShards(t.Context(), storage.Primary, videos[i])
			require.NoError(t, err)
			require.ElementsMatch(t, single.Shards, c.Shards, videos[i])
			require.Equal(t, single.Video, c.Video)
			require.Equal(t, got[0].AsOf, c.AsOf, "all counts share one as-of")
			require.False(t, single.AsOf.Before(c.AsOf), "a later read must not have an earlier as-of")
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
		now, err := s.Now(t.Context())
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

// acknowledged records the time by which both test videos had received their n-th like. The
// video "first" is always written before "second".
type acknowledged struct {
	at time.Time
	n  int64
}

// R17, R18: during writes, a batch of counts comes from one snapshot. Batches and single
// reads include every write that was acknowledged before their as-of.
func TestCountsIncludeWritesAcknowledgedBeforeAsOf(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	writer, reader := storagetest.Open(t, url), storagetest.Open(t, url)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	var acks []acknowledged // written until wg is done, read afterwards
	wg.Go(func() {
		defer cancel()
		for n := range int64(150) {
			user := storage.UserID(fmt.Sprintf("user-%d", n))
			_, err := writer.Set(t.Context(), set("first", user, storage.Like))
			if err != nil {
				t.Error(err)
				return
			}
			second, err := writer.Set(t.Context(), set("second", user, storage.Like))
			if err != nil {
				t.Error(err)
				return
			}
			acks = append(acks, acknowledged{second.CommittedAt, n + 1})
		}
	})
	type seen struct {
		asOf          time.Time
		first, second int64
	}
	var batches, singles []seen
	wg.Go(func() {
		for ctx.Err() == nil {
			got, err := reader.CountShardsOf(t.Context(), storage.Primary, []storage.VideoID{"first", "second"})
			if err != nil {
				t.Error(err)
				return
			}
			batches = append(batches, seen{got[0].AsOf, sum(got[0]).Likes, sum(got[1]).Likes})
		}
	})
	wg.Go(func() {
		for ctx.Err() == nil {
			got, err := reader.CountShards(t.Context(), storage.Primary, "second")
			if err != nil {
				t.Error(err)
				return
			}
			singles = append(singles, seen{got.AsOf, math.MaxInt64, sum(got).Likes})
		}
	})
	wg.Wait()
	for _, s := range batches {
		require.GreaterOrEqual(t, s.first, s.second, "the second is written after the first")
		require.LessOrEqual(t, s.first, s.second+1, "both counts come from one snapshot")
	}
	for _, s := range append(batches, singles...) {
		before := int64(0)
		for _, ack := range acks {
			if ack.at.Before(s.asOf) {
				before = ack.n
			}
		}
		require.GreaterOrEqual(t, s.second, before, "as of %s", s.asOf)
	}
	require.Greater(t, len(batches), 10)
	require.Greater(t, len(singles), 10)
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
			_, err := conn.Exec(t.Context(), "INSERT INTO counter_shards VALUES ($1, $2, $3, $4, 1, now())", video, slot, shard.Likes, shard.Dislikes)
			require.NoError(t, err)
		}
		single, err := s.CountShards(t.Context(), storage.Primary, video)
		require.NoError(t, err)
		many, err := s.CountShardsOf(t.Context(), storage.Primary, []storage.VideoID{video})
		require.NoError(t, err)
		for _, c := range []storage.CountShards{single, many[0]} {
			require.Len(t, c.Shards, len(shards))
			for _, shard := range c.Shards {
				want := shards[shard.Slot]
				require.Equal(t, want, storage.Tally{Likes: shard.Likes, Dislikes: shard.Dislikes})
			}
		}
	}
	recount, err := s.Recount(t.Context(), "over")
	require.NoError(t, err)
	require.Equal(t, storage.Tally{Likes: math.MaxInt64, Dislikes: math.MaxInt64}, recount.Stored, "the sum saturates at MaxInt64")

	got, err := s.Set(t.Context(), set("floats", "ann", storage.Like))
	require.NoError(t, err)
	require.EqualValues(t, beyondFloats+1, got.Shard.Likes)

	_, err = s.Set(t.Context(), set("full", "ann", storage.Like))
	require.Error(t, err, "a write that would overflow the counter shard fails")
	require.NotErrorIs(t, err, storage.ErrOutcomeUnknown)
	state, err := s.Get(t.Context(), slotOf("full", "ann"), "full", "ann")
	require.NoError(t, err)
	require.Equal(t, storage.State{}, state, "nothing was applied")
	_, err = s.Set(t.Context(), set("full", "ann", storage.Dislike))
	require.NoError(t, err)
}

// A count includes every write that was acknowledged before the count's as-of.
func TestPrimaryCountIncludesWritesBeforeAsOf(t *testing.T) { // R5, R33
	t.Parallel()
	url := storagetest.URL(t)
	store := storagetest.Open(t, url)
	var mu sync.Mutex
	var acknowledged []time.Time // guarded by mu; commit times, in any order
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Second)
	defer stop()
	var wg sync.WaitGroup
	for writer := range 8 {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				got, err := store.Set(t.Context(), set("hot", storage.UserID(fmt.Sprintf("%d-%d", writer, i)), storage.Like))
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				acknowledged = append(acknowledged, got.CommittedAt)
				mu.Unlock()
			}
		})
	}
	for ctx.Err() == nil {
		counts, err := store.CountShards(t.Context(), storage.Primary, "hot")
		require.NoError(t, err)
		likes := int64(0)
		for _, s := range counts.Shards {
			likes += s.Likes
		}
		before := int64(0)
		mu.Lock()
		for _, at := range acknowledged {
			if at.Before(counts.AsOf) {
				before++
			}
		}
		mu.Unlock()
		require.GreaterOrEqual(t, likes, before)
	}
	wg.Wait()
}
