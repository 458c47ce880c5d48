package lists

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// The runs of tombstones are longer than a page. One statement reads up to slot 15, and the next starts at slot 16.
func TestByVideoListsEachReactionOnceBetweenTombstones(t *testing.T) {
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
		require.NoError(t, Walk(func(after Entry) ([]Entry, error) {
			page, err := ByVideo(t.Context(), store, "cat", after, limit)
			require.Len(t, page, min(limit, len(want)-len(got)))
			return page, err
		}, func(e Entry) error {
			got = append(got, e.User)
			return nil
		}))
		require.Equal(t, want, got, "limit %d", limit)
	}
}
