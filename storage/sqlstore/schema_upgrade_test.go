package sqlstore_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/ddl"
	"likewise/storage/schema"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// execSQL runs statements on a new connection, which stays open until the test ends.
func execSQL(t *testing.T, url, sql string) {
	t.Helper()
	storagetest.NeedsPostgreSQL(t, "it depends on PostgreSQL's catalog and locks")
	_, err := storagetest.Conn(t, url).Exec(t.Context(), sql)
	require.NoError(t, err)
}

const foreignSlots = "CREATE TABLE slots (slot INT8 PRIMARY KEY, room TEXT)"

// foreignTable migrates a database in which another application has created a table.
func foreignTable(table, create string) scenario {
	return func(t *testing.T) (found []string) {
		t.Helper()
		url := storagetest.EmptyURL(t)
		execSQL(t, url, create)
		const relations = "SELECT count(*) FROM pg_class"
		before := count(t, url, relations)
		err := storagetest.Open(t, url).Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()})
		isTable := count(t, url, "SELECT count(*) FROM pg_tables WHERE tablename = '"+table+"'") > 0
		if count(t, url, relations) != before || isTable && count(t, url, "SELECT count(*) FROM "+table) > 0 {
			found = append(found, "migrate changed the database")
		}
		if foreign, ok := errors.AsType[*ddl.ForeignTableError](err); !ok || foreign.Table != table {
			found = append(found, fmt.Sprintf("migrate returned %v", err))
		}
		return found
	}
}

// R47
func TestMigrateWithForeignTableChangesNothing(t *testing.T) {
	t.Parallel()
	for table, create := range map[string]string{
		"slots":       foreignSlots,
		"videos":      "CREATE TABLE videos (video_id UUID, state INT2, generation INT8, updated_at TIMESTAMPTZ)",
		"heartbeat":   "CREATE TABLE heartbeat (name TEXT PRIMARY KEY, beat_at TIMESTAMPTZ, host TEXT NOT NULL)",
		"nodes":       "CREATE VIEW nodes AS SELECT ''::TEXT AS name, 1::INT8 AS incarnation, now() AS started_at WHERE false",
		"topology":    "CREATE TABLE topology ()",
		"videos_pkey": "CREATE TABLE videos (id INT8 PRIMARY KEY); ALTER TABLE videos RENAME TO films",
		"reactions":   "CREATE TYPE reactions AS ENUM ('like')",
	} {
		require.Empty(t, foreignTable(table, create)(t), create)
	}
}

// R47
func TestMigrateOnCurrentSchemaDoesNotWaitForBackup(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	execSQL(t, url, "BEGIN; LOCK heartbeat, slots, reactions IN ACCESS SHARE MODE")
	require.NoError(t, storagetest.Open(t, url).Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()}))
}

// R47
func TestMigrateBehindTableLockTimesOutAndStoresNoVersion(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	execSQL(t, url, "DROP TABLE likewise_versions; ALTER TABLE heartbeat DROP COLUMN identity")
	execSQL(t, url, "BEGIN; LOCK heartbeat IN ACCESS SHARE MODE")
	s := storagetest.Open(t, url)
	require.Equal(t, "55P03", stateOf(s.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()})))
	require.ErrorIs(t, s.CheckVersion(t.Context()), ddl.ErrSchemaTooOld)
}

// R47
func TestIndexBuildOutlastsLockTimeoutAndReplacesInvalidIndex(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	execSQL(t, url, "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET lock_timeout = 1000', current_database()); END $$")
	s := storagetest.Open(t, url)
	plan := schema.Plan{Steps: []schema.Step{{SQL: "CREATE INDEX CONCURRENTLY IF NOT EXISTS by_user ON public.reactions (user_id)"}}}
	const (
		indexes = "SELECT count(*) FROM pg_index WHERE indexrelid = to_regclass('by_user') AND "
		builder = " FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'CREATE INDEX%' AND wait_event_type = 'Lock'"
	)
	writer := storagetest.Conn(t, url)
	_, err := writer.Exec(t.Context(), "BEGIN; LOCK reactions IN ROW EXCLUSIVE MODE")
	require.NoError(t, err)
	done := make(chan error, 2)
	build := func() { done <- s.Apply(t.Context(), plan, &progressRecorder{}) }
	go build()
	observer := storagetest.Conn(t, url)
	until(t, func() bool {
		return observer.QueryRow(t.Context(), "SELECT 1"+builder+" AND query_start < now() - INTERVAL '3.5 seconds'").Scan(nil) == nil
	}, "the build waits longer than any lock timeout")
	_, err = s.Set(t.Context(), set("cat", "ann", storage.Like))
	require.NoError(t, err, "the build must not block writes")

	execSQL(t, url, "SELECT pg_cancel_backend(pid)"+builder)
	require.Equal(t, "57014", stateOf(<-done))
	require.EqualValues(t, 1, count(t, url, indexes+"NOT indisvalid"))

	_, err = writer.Exec(t.Context(), "COMMIT")
	require.NoError(t, err)
	go build()
	go build()
	require.NoError(t, errors.Join(<-done, <-done))
	require.EqualValues(t, 1, count(t, url, indexes+"indisvalid"))
}

// R47
func TestOwnSchemaInCockroachDialectServesAndMovesRows(t *testing.T) {
	t.Parallel()
	e := unmigrated(t)
	s := storagetest.Open(t, e.url, func(c *sqlstore.Config) { c.Schema = "likes" })
	require.NoError(t, s.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()}))
	layout, err := s.Layout(t.Context())
	require.NoError(t, err)
	plan, err := layout.Plan(schema.Target{Served: storagetest.HomesOf("eu", "us"), MoveRows: true})
	require.NoError(t, err)
	require.NoError(t, s.Apply(t.Context(), plan, &progressRecorder{}))
	require.NoError(t, s.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()}))
	_, err = s.Set(t.Context(), set("cat", "ann", storage.Like))
	require.NoError(t, err)
	require.EqualValues(t, 1, count(t, e.direct, "SELECT count(home_region_2) FROM likes.reactions"))
}
