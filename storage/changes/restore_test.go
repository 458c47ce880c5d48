package changes

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/storagetest"
)

// backupFunc takes a backup, and returns a function that restores the backup.
type backupFunc func() (restore func())

// copyTables backs up the database into temporary tables, so that a test can imitate a restore without pg_dump.
func (db database) copyTables() (restore func()) {
	db.Helper()
	storagetest.NeedsPostgreSQL(db, "it copies tables without naming their columns, and CockroachDB's tables have a computed column")
	var restoreSQL string
	for _, table := range []string{"topology", "slots", "cursors", "changes", "reactions", "counter_shards"} {
		db.Exec("DROP TABLE IF EXISTS backup_" + table + "; CREATE TEMPORARY TABLE backup_" + table + " AS TABLE " + table)
		restoreSQL += "DELETE FROM " + table + "; INSERT INTO " + table + " TABLE backup_" + table + ";"
	}
	return func() { db.Exec(restoreSQL) }
}

// changeBob changes one user's reaction n times, and returns the last change's offset.
func (db database) changeBob(n int) int64 {
	db.Helper()
	state, err := db.Store.Get(db.Context(), storagetest.SlotOf("cat", "bob"), "cat", "bob")
	require.NoError(db, err)
	for range n {
		state.Reaction = (state.Reaction + 1) % 3
		db.Write("cat", "bob", state.Reaction)
	}
	return int64(db.Number("SELECT max(log_offset) FROM changes"))
}

// checkRestores restores an old backup, which loses two changes. Consumers whose cursors are past the lost changes
// must get a CursorRewoundError. The other consumers must be able to continue.
func checkRestores(t *testing.T, db database, backup backupFunc) {
	t.Helper()
	db.changeBob(1)
	restore := backup()
	unaffected := map[string]Page{"read the backup's change": db.page(from(Oldest))}
	db.sweep(time.Microsecond)
	unaffected["started after a sweep that the restore undoes"] = db.page(from(Oldest))
	exported, err := db.aroundExport(func() { db.changeBob(2) })
	require.NoError(t, err)
	affected := map[string]Page{
		"read the lost changes":          db.page(from(Oldest)),
		"started after the lost changes": db.page(from(Now)),
		"exported the lost changes":      exported,
	}
	restore()

	// New writes reuse the log offsets of the lost changes. Check the cursors before, during and after that reuse.
	for offset := int64(1); offset <= 4; offset = db.changeBob(1) {
		for name, page := range unaffected {
			require.Equal(t, sequence(2, offset), offsets(db.page(after(page)).Changes)["cat"], name)
		}
		for name, page := range affected {
			_, err := db.List(t.Context(), after(page))
			var rewound *storage.CursorRewoundError
			require.ErrorAs(t, err, &rewound, "%s, at offset %d", name, offset)
			require.True(t, page.AsOf.Equal(rewound.AsOf), name)
			require.Subset(t, offsets(db.page(since(rewound.AsOf)).Changes)["cat"], sequence(2, offset), name)
		}
	}
}

func TestRestoreRewindsOnlyCursorsPastLostChanges(t *testing.T) { // R27, R46
	t.Parallel()
	db := newDatabase(t)
	checkRestores(t, db, db.copyTables)

	truncate := func() { db.Exec("TRUNCATE counter_shards") } // changes the database's identity
	for _, restore := range []func(){db.copyTables(), truncate} {
		db.changeBob(1)
		_, err := db.aroundExport(restore)
		require.ErrorIs(t, err, errRestored)
	}
}
