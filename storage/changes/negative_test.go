//go:build unguarded

package changes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/guard"
)

func TestWithoutAttemptIDReaderSkipsChangesAfterRestore(t *testing.T) {
	guard.CursorAttempt = false
	t.Cleanup(func() { guard.CursorAttempt = true })
	db := newDatabase(t)
	restore := db.copyTables(t)
	db.changeBob(t, 2)
	page := db.page(t, from(Oldest))
	restore()
	db.changeBob(t, 3)
	require.Equal(t, []int64{3}, offsets(db.page(t, after(page)).Changes)["cat"], "the new offsets 1 and 2 are skipped without an error")
}
