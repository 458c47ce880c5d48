package transfer

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func (db database) merge(from, to storage.UserID) (int, erasure.Undone, error) {
	return Merge{Store: db.store, From: from, To: to, SlotOf: func(v storage.VideoID, u storage.UserID) storage.Slot {
		return storagetest.Set(string(v), string(u), 0).Slot
	}}.Run(db.Context())
}

// R55
func TestMergeKeepsChoicesOfNewAccount(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.load(header + "new,both,-1,2019-01-01\nnew,undone,1,2019-01-01\nold,free,-1,2020-01-01\nold,both,1,2020-01-01\n" +
		"old,disabled,1,2020-01-01\nold,deleted,1,2020-01-01\n")
	storagetest.Write(t, db.store, "undone", "new", storage.None)
	storagetest.Write(t, db.store, "undone", "old", storage.Like) // newer than the tombstone
	for video, state := range map[storage.VideoID]storage.VideoState{"disabled": storage.VideoDisabled, "deleted": storage.VideoDeleted} {
		_, err := db.store.SetVideoState(t.Context(), video, state)
		require.NoError(t, err)
	}

	copied, undone, err := db.merge("old", "new")
	require.NoError(t, err)
	require.Equal(t, 2, copied)
	require.Equal(t, erasure.Undone{Removed: 3, Left: 2}, undone)
	rows, _ := db.conn.Query(t.Context(), `SELECT user_id || ' ' || video_id || ' ' || reaction::TEXT || ' ' || left((updated_at AT TIME ZONE 'UTC')::TEXT, 4)
		FROM reactions WHERE reaction <> 0 AND video_id <> 'undone'`)
	stored, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"new both 2 2019", "new free 2 2020", "new disabled 1 2020", "old deleted 1 2020"}, stored)
	require.Equal(t, 5, db.number("SELECT count(*) FROM changes WHERE cause = 4"))
	require.Zero(t, storagetest.Drift(t, db.conn))
}

func TestMergeInOtherDirectionLosesNothing(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.load(header + "ann,cat,1,2020-01-01\n")
	_, _, err := db.merge("ann", "bob")
	require.NoError(t, err)
	_, undone, err := db.merge("bob", "ann")
	require.NoError(t, err)
	require.Equal(t, erasure.Undone{Left: 1}, undone)
	require.Equal(t, 1, db.number("SELECT count(*) FROM reactions WHERE reaction <> 0"))

	_, err = erasure.Eraser{Store: db.store}.Erase(t.Context(), "bob", func(erasure.Receipt) {})
	require.NoError(t, err)
	require.Equal(t, Summary{Erased: 1}, db.load(header+"ann,dog,1,2020-01-01\n"), "the erasure covers the merged id")
}

func TestUndoCountsReactionsMadeMeanwhile(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.load(header + "ann,cat,1,2020-01-01\n")
	undo := erasure.Undo{Store: db.store, User: "ann", Cause: storage.CauseAdmin}
	undone, err := undo.Run(t.Context(), func(chunk []sqlstore.ListEntry) ([]sqlstore.ListEntry, error) {
		storagetest.Write(t, db.store, "dog", "ann", storage.Like)
		return chunk, nil
	})
	require.NoError(t, err)
	require.Equal(t, erasure.Undone{Removed: 1, Left: 1}, undone)
}

func TestMergeRefusesErasedUsers(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.load(header + "ann,cat,1,2020-01-01\nerased,dog,1,2020-01-01\n")
	_, err := erasure.Request(t.Context(), db.store.DB, "erased", func(erasure.Receipt) {})
	require.NoError(t, err)
	for from, to := range map[storage.UserID]storage.UserID{"ann": "erased", "erased": "ann"} {
		storagetest.Exec(t, db.conn, "UPDATE erasures SET user_id = ''")
		_, _, err := db.merge(from, to)
		require.ErrorIs(t, err, ErrErased)
		require.Equal(t, 1, db.number("SELECT count(*) FROM erasures WHERE user_id = 'erased'"), "the erasure restarts")
	}
	require.Equal(t, 2, db.number("SELECT count(*) FROM changes"))
	require.Zero(t, db.number("SELECT count(*) FROM likewise_merges"))
}

func TestClearRemovesOnlyWhatItsBackupRestores(t *testing.T) {
	t.Parallel()
	db, name := newDatabase(t), filepath.Join(t.TempDir(), "backup")
	db.load(header + "ann,cat,1,2020-01-01\nann,dog,-1,2020-01-01\nbob,cat,1,2020-01-01\n")
	require.NoError(t, os.WriteFile(name, []byte(`{"crea`), 0o600)) // a crash has cut this line short
	backup, err := OpenBackup(name)
	require.NoError(t, err)
	backup.Close()
	_, err = Clear(t.Context(), db.store, "ann", backup)
	require.ErrorIs(t, err, os.ErrClosed)
	require.Equal(t, 3, db.number("SELECT count(*) FROM reactions WHERE reaction <> 0"), "after a failed write to the file")

	backup, err = OpenBackup(name)
	require.NoError(t, err)
	defer backup.Close()
	undone, err := Clear(t.Context(), db.store, "ann", backup)
	require.NoError(t, err)
	require.Equal(t, erasure.Undone{Removed: 2}, undone)

	saved, err := os.ReadFile(name)
	require.NoError(t, err)
	sum, _, err := importText(t.Context(), Importer{Store: db.store, Overwrite: true}, string(saved))
	require.NoError(t, err)
	require.Equal(t, Summary{Changed: 2, Rejected: 1}, sum)
	require.Equal(t, 4, db.number("SELECT sum(reaction) FROM reactions WHERE updated_at < '2021-01-01'"))
}
