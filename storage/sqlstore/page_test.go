package sqlstore_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// pageOf returns a user's page of "cat" and 19 other videos, whose cached counts have the given as-of.
// The page accepts counts from a follower of any age.
func pageOf(user storage.UserID, asOf time.Time) storage.Page {
	keys := []storage.Key{{Slot: slotOf("cat", user), Video: "cat"}}
	for i := range 19 {
		video := storage.VideoID(fmt.Sprint("video-", i))
		keys = append(keys, storage.Key{Slot: slotOf(video, user), Video: video})
	}

	cached := slices.Repeat([]storage.CachedTimes{{AsOf: asOf}}, len(keys))
	return storage.Page{User: user, Keys: keys, Cached: cached, FollowerAfter: time.Unix(1, 0)}
}

// readPage returns a page's result for "cat".
func readPage(ctx context.Context, s *sqlstore.Store, page storage.Page) (storage.Own, error) {
	own, err := s.GetWithCounts(ctx, page)
	if err != nil {
		return storage.Own{}, err
	}
	return own[0], nil
}

// R15
func TestPageIncludesOwnReactionWhileCounterShardsAreLocked(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "on CockroachDB, a follower read cannot find tables that were just created")
	url := storagetest.URL(t)
	s, locks := storagetest.Open(t, url), storagetest.Conn(t, url)
	asOf := storagetest.Write(t, s, "cat", "bob", storage.Like).CommittedAt
	requirePage := func(want storage.Tally, reactions ...storage.Reaction) {
		t.Helper()
		for _, reaction := range reactions {
			storagetest.Write(t, s, "cat", "ann", reaction)
		}
		storagetest.Exec(t, locks, "BEGIN; UPDATE counter_shards SET likes = likes + 100")
		got, err := readPage(t.Context(), s, pageOf("ann", asOf))
		require.NoError(t, err)
		require.Equal(t, reactions[len(reactions)-1], got.Reaction)
		require.Equal(t, want, got.Counts.Tally)
		storagetest.Exec(t, locks, "ROLLBACK")
	}
	requirePage(storage.Tally{Likes: 2}, storage.Like)
	require.NoError(t, projection.SetMode(t.Context(), s.DB, projection.Async, func(int) {}))
	requirePage(storage.Tally{Likes: 1, Dislikes: 1}, storage.None, storage.Dislike)
}

// R15: an import or a merge stores an old time, but cached counts from before the write still lack the reaction.
func TestPageIncludesBackdatedReaction(t *testing.T) {
	t.Parallel()
	s := storagetest.Store(t)
	asOf := time.Now()

	for i, reaction := range []storage.Reaction{storage.Like, storage.Dislike} { // an insert, and an update
		imported := set("cat", "ann", reaction)
		imported.ImportedTime = asOf.AddDate(-1, 0, i)
		requireSetAll(t, s, imported)

		page := pageOf("ann", asOf)
		page.FollowerAfter = time.Time{}
		got, err := readPage(t.Context(), s, page)
		require.NoError(t, err)
		require.True(t, got.Recent)
		require.Equal(t, storage.Transition(storage.None, reaction), got.Counts.Tally)
	}
}
