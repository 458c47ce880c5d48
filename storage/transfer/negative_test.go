//go:build unguarded

package transfer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/storagetest"
)

func TestWithoutImportTimeImportOverwritesUndo(t *testing.T) {
	guard.ImportTime = false
	t.Cleanup(func() { guard.ImportTime = true })
	db := newDatabase(t)
	storagetest.Write(t, db.store, "old-0", "user-0", storage.Like)
	storagetest.Write(t, db.store, "old-0", "user-0", storage.None)
	db.load(header + "user-0,old-0,1,2020-01-01")
	require.Equal(t, 1, db.number("SELECT reaction FROM reactions WHERE user_id = 'user-0'"))
}

func TestWithoutImportStartContinuedOverwriteLosesClick(t *testing.T) {
	guard.ImportStart = false
	t.Cleanup(func() { guard.ImportStart = true })
	require.Equal(t, storage.Like, continueOverwriteAfterClick(t))
}

func TestWithoutNewestLineOlderLineWins(t *testing.T) {
	guard.NewestLine = false
	t.Cleanup(func() { guard.NewestLine = true })
	require.Equal(t, storage.Like, importInTwoChunks(t, Importer{})[0], "an older like wins against NONE")
}
