//go:build unguarded

package changes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/guard"
	"likewise/storage/storagetest"
)

func TestWithoutAttemptIDReaderSkipsChangesAfterRestore(t *testing.T) {
	storagetest.SwitchOff(t, &guard.CursorAttempt)
	db := newDatabase(t)
	restore := db.copyTables()
	db.changeBob(2)
	page := db.page(from(Oldest))
	restore()
	db.changeBob(3)
	require.Equal(t, []int64{3}, offsets(db.page(after(page)).Changes)["cat"], "the new offsets 1 and 2 are skipped without an error")
}
