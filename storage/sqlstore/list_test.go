package sqlstore_test

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// The data has more consecutive undone reactions (tombstones) than fit in a page. It also has rows in slots 15 and 16,
// on both sides of the boundary between two queries of ListByVideo.
func TestListByVideoListsEachReactionOnceBetweenTombstones(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	store, conn := storagetest.Open(t, url), storagetest.Conn(t, url)
	storagetest.Exec(t, conn, `INSERT INTO reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at)
		SELECT slot, 'cat', slot || '-' || n, (slot <> 3 AND n % 9 < 2)::INT4, 1, 0, now()
		  FROM unnest(ARRAY[0, 3, 15, 16, 255]) AS s (slot), generate_series(10, 30) AS g (n)`)
	rows, _ := conn.Query(t.Context(), "SELECT user_id FROM reactions WHERE reaction <> 0 ORDER BY slot, user_id")
	want, err := pgx.CollectRows(rows, pgx.RowTo[storage.UserID])
	require.NoError(t, err)
	require.Len(t, want, 20)
	for _, limit := range []int{1, 2, 3, 100} {
		var got []storage.UserID
		require.NoError(t, sqlstore.WalkPages(func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error) {
			page, err := store.ListByVideo(t.Context(), "cat", after, limit)
			require.Len(t, page, min(limit, len(want)-len(got)))
			return page, err
		}, func(e sqlstore.ListEntry) error {
			got = append(got, e.User)
			return nil
		}))
		require.Equal(t, want, got, "limit %d", limit)
	}
}
