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
	storagetest.SwitchOff(t, &guard.ImportTime)
	db := newDatabase(t)
	db.Write("old-0", "user-0", storage.Like)
	db.Write("old-0", "user-0", storage.None)
	db.load(header + "user-0,old-0,1,2020-01-01")
	require.Equal(t, 1, db.Number("SELECT reaction FROM reactions WHERE user_id = 'user-0'"))
}

func TestWithoutImportStartContinuedOverwriteLosesClick(t *testing.T) {
	storagetest.SwitchOff(t, &guard.ImportStart)
	require.Equal(t, storage.Like, continueOverwriteAfterClick(t))
}

func TestWithoutNewestLineOlderLineWins(t *testing.T) {
	storagetest.SwitchOff(t, &guard.NewestLine)
	require.Equal(t, storage.Like, importInTwoChunks(t, Importer{})[0], "an older like wins against NONE")
}
