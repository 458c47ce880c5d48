//go:build faults

package sqlstore_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

// R47
func TestMigrateBehindTableLockTimesOutAndStoresNoVersion(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it depends on PostgreSQL's catalog and locks")
	url := storagetest.URL(t)
	storagetest.Exec(t, storagetest.Conn(t, url), "DROP TABLE likewise_versions; ALTER TABLE heartbeat DROP COLUMN identity")
	storagetest.Exec(t, storagetest.Conn(t, url), "BEGIN; LOCK heartbeat IN ACCESS SHARE MODE")
	s := storagetest.Open(t, url)
	require.Equal(t, "55P03", sqldb.SQLState(s.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()})))
	require.ErrorIs(t, s.CheckVersion(t.Context()), schema.ErrSchemaTooOld)
}

// R47
func TestIndexBuildOutlastsLockTimeoutAndReplacesInvalidIndex(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it depends on PostgreSQL's catalog and locks")
	url := storagetest.URL(t)
	storagetest.Exec(t, storagetest.Conn(t, url), "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET lock_timeout = 1000', current_database()); END $$")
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
	wait.Until(t, "the build waits longer than any lock timeout", func() bool {
		return observer.QueryRow(t.Context(), "SELECT 1"+builder+" AND query_start < now() - INTERVAL '3.5 seconds'").Scan(nil) == nil
	})
	_, err = s.Set(t.Context(), set("cat", "ann", storage.Like))
	require.NoError(t, err, "the build must not block writes")

	storagetest.Exec(t, storagetest.Conn(t, url), "SELECT pg_cancel_backend(pid)"+builder)
	require.Equal(t, "57014", sqldb.SQLState(<-done))
	require.EqualValues(t, 1, count(t, url, indexes+"NOT indisvalid"))

	_, err = writer.Exec(t.Context(), "COMMIT")
	require.NoError(t, err)
	go build()
	go build()
	require.NoError(t, errors.Join(<-done, <-done))
	require.EqualValues(t, 1, count(t, url, indexes+"indisvalid"))
}
