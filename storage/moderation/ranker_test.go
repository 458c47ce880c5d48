package moderation

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func readTop(t *testing.T, ranker *Ranker, req TopRequest) Top {
	t.Helper()
	storagetest.AwaitSnapshot(t, ranker.store.DB)

	top, err := ranker.Top(t.Context(), req)
	require.NoError(t, err)
	return top
}

func TestTopRanksVideosAcrossPages(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	conn := storagetest.Conn(t, url)
	ranker := NewRanker(storagetest.Open(t, url))

	// Each video has three shards, so the first page ends amid the shards of the video 4333.
	storagetest.Exec(t, conn, `INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)
		SELECT n::TEXT, s, n, (n IN (1000, 4333, 4998))::INT4, 1, now() FROM generate_series(1000, 4999) AS v (n), generate_series(1, 3) AS g (s);
		INSERT INTO videos (video_id, state, updated_at) VALUES ('4333', 2, now()), ('4998', 3, now())`)

	top := readTop(t, ranker, TopRequest{})
	require.Len(t, top.MostLiked, topSize)
	require.EqualValues(t, "4997", top.MostLiked[1].Video, "4998 is deleted")
	require.Equal(t, []VideoCounts{
		{"1000", storage.Tally{Likes: 3000, Dislikes: 3}, storage.VideoActive},
		{"4333", storage.Tally{Likes: 12999, Dislikes: 3}, storage.VideoDisabled},
	}, top.MostDisliked)

	ranker.maxPages = 2
	require.True(t, readTop(t, ranker, TopRequest{Fresh: true}).TooLarge)
	require.Len(t, readTop(t, ranker, TopRequest{Prefix: "433"}).MostLiked, 10)
	require.Len(t, readTop(t, ranker, TopRequest{Prefix: "4333"}).MostLiked, 1)
	require.Empty(t, readTop(t, ranker, TopRequest{Prefix: "4%"}).MostLiked)
}

func TestTopIsCachedUntilFreshRequest(t *testing.T) {
	t.Parallel()
	store := storagetest.Store(t)
	ranker := NewRanker(store)
	storagetest.CountAsynchronously(t, store) // no projector runs
	like := storagetest.Write(t, store, "cat", "ann", storage.Like)

	key := topKey{identity: store.Identity()}
	cached := Top{expires: time.Now().Add(time.Hour)}
	ranker.cache[key] = cached
	require.Equal(t, cached, readTop(t, ranker, TopRequest{}))

	fresh := readTop(t, ranker, TopRequest{Fresh: true})
	require.Equal(t, fresh, ranker.cache[key])
	require.Less(t, fresh.AsOf, like.CommittedAt, "the like is not counted yet")
	require.NotEqual(t, fresh.expires, readTop(t, ranker, TopRequest{}).expires, "the next call must scan again")
}

func TestTopPrefersStandbyUnlessFresh(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	standby := storagetest.SharedStandbyURL(t, url)
	store := storagetest.Open(t, url, func(c *sqlstore.Config) { c.FollowerURL = standby })
	conn := storagetest.Conn(t, standby)

	wait.Until(t, "the as-of is the standby's heartbeat", func() bool {
		top := readTop(t, NewRanker(store), TopRequest{})
		return storagetest.Number(t, conn, "SELECT count(*) FROM heartbeat WHERE beat_at = $1", top.AsOf) == 1
	})

	like := storagetest.Write(t, store, "cat", "ann", storage.Like)
	require.GreaterOrEqual(t, readTop(t, NewRanker(store), TopRequest{Fresh: true}).AsOf, like.CommittedAt)
}

func TestNetworksSeparateBurstsAcrossSteps(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	ranker := NewRanker(storagetest.Open(t, url))
	ranker.stepReactions = 6 // the first step ends amid the network b, which then fills the second step

	storagetest.Exec(t, storagetest.Conn(t, url), `INSERT INTO reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at)
		SELECT 0, seconds::TEXT, id, reaction, 1, 0, to_timestamp(seconds::FLOAT8) FROM (VALUES
			('account:a:1', 1, 100), ('visitor:a-without-mark', 1, 100),
			('visitor:b:early', 1, 99), ('visitor:b:real', 1, 100), ('visitor:b:undone', 0, 200), ('visitor:b:late', 1, 5000),
			('visitor:b:1', 1, 3700.5), ('visitor:b:1', 2, 3900), ('visitor:b:2', 1, 4100),
			('visitor:c:1', 1, 100)) AS r (id, reaction, seconds)`)
	storagetest.AwaitSnapshot(t, ranker.store.DB)
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }

	single := Activity{1, 1, at(100), at(101)}
	from := ""
	for _, want := range [][]Network{
		nil,
		{{"visitor:b:", Activity{4, 3, at(100), at(4101)}, []Activity{{3, 2, at(3700), at(4101)}, single}}},
		{{"visitor:c:", single, []Activity{single}}},
	} {
		networks, next, err := ranker.Networks(t.Context(), at(100), at(5000), from)
		require.NoError(t, err)
		require.Equal(t, want, networks)
		from = next
	}
	require.Empty(t, from)
}
