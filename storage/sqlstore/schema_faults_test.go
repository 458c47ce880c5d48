//go:build faults

package sqlstore_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

// R47
func TestMigrateBehindTableLockTimesOutAndStoresNoVersion(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it depends on PostgreSQL's catalog and locks")
	url := storagetest.URL(t)
	storagetest.Exec(t, storagetest.Conn(t, url), "UPDATE likewise_versions SET version = version - 1; DROP INDEX audits_by_time")
	storagetest.Exec(t, storagetest.Conn(t, url), "BEGIN; LOCK audits IN ROW EXCLUSIVE MODE")
	s := storagetest.Open(t, url)
	require.Equal(t, "55P03", sqldb.SQLState(migrate(t, s)))
	require.ErrorIs(t, s.Schema.CheckVersion(t.Context()), schema.ErrSchemaTooOld)
}
