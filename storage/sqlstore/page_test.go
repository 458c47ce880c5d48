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

// readPage reads a user's reactions to "cat" and 19 other videos, whose cached counts have the given as-of.
// It returns the result for "cat".
func readPage(ctx context.Context, s *sqlstore.Store, user storage.UserID, asOf time.Time, source storage.Source) (storage.Own, error) {
	keys := []storage.Key{{Slot: slotOf("cat", user), Video: "cat"}}
	for i := range 19 {
		video := storage.VideoID(fmt.Sprint("video-", i))
		keys = append(keys, storage.Key{Slot: slotOf(video, user), Video: video})
	}
	own, err := s.GetWithCounts(ctx, user, keys, slices.Repeat([]time.Time{asOf}, len(keys)), source)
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
	asOf := requireSetAll(t, s, set("cat", "bob", storage.Like))[0].Result.CommittedAt
	requirePage := func(want storage.Tally, reactions ...storage.Reaction) {
		t.Helper()
		for _, reaction := range reactions {
			requireSetAll(t, s, set("cat", "ann", reaction))
		}
		storagetest.Exec(t, locks, "BEGIN; UPDATE counter_shards SET likes = likes + 100")
		got, err := readPage(t.Context(), s, "ann", asOf, storage.Follower)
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

		got, err := readPage(t.Context(), s, "ann", asOf, storage.Primary)
		require.NoError(t, err)
		require.True(t, got.Recent)
		require.Equal(t, storage.Transition(storage.None, reaction), got.Counts.Tally)
	}
}
