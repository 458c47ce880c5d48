//go:build environments

package changes

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/storage"
	"likewise/storage/storagetest"
)

func TestCockroachReaderFollowsChanges(t *testing.T) { // R27, R45
	t.Parallel()
	_, url := storagetest.Emulate(t, storagetest.CockroachTablesURL(t), fakecockroach.Options{})
	db := openDatabase(t, url)
	db.changeBob(2)
	page := db.page(since(db.now().Add(-time.Hour)))
	db.changeBob(1)
	require.Equal(t, sequence(1, 2), offsets(page.Changes)["cat"])
	require.Equal(t, sequence(3, 3), offsets(db.page(after(page)).Changes)["cat"])

	c, err := decodeCursor(page.Cursor)
	require.NoError(t, err)
	require.Positive(t, db.Store.DB.ClockOffset)
	require.Equal(t, db.Store.DB.ClockOffset, c.snapshot.Sub(page.AsOf))

	// On CockroachDB, a page can be read from an older snapshot than the previous page, so the cursor can be past
	// the log's end. That never happens on the fake CockroachDB, so the test edits the cursor. A cursor past the end
	// must fail as after a restore, unless it comes from a newer snapshot. Then List must return an empty page.
	c.positions[0].next += 10
	_, err = db.List(t.Context(), after(Page{Cursor: c.encode()}))
	require.ErrorAs(t, err, new(*storage.CursorRewoundError))
	c.snapshot = c.snapshot.Add(time.Hour)
	unchanged := Page{Cursor: c.encode(), More: true, AsOf: c.asOf}
	require.Equal(t, unchanged, db.page(after(unchanged)))
}
