package erasure

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/jobtest"
)

// R55
func TestEraseReadsFewPagesOfLongLog(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads PostgreSQL's statistics")
	changes := jobtest.Size(30_000, 1_000_000)
	short, long := pagesOfErasure(t, 1000), pagesOfErasure(t, changes)
	t.Logf("%d pages with 1000 changes, %d pages with %d changes", short, long, changes)
	require.LessOrEqual(t, long, 2*short)
}

// pagesOfErasure returns how many pages of tables and indexes the erasure of ten reactions reads.
func pagesOfErasure(t *testing.T, changes int) int64 {
	t.Helper()
	url := storagetest.URL(t)
	observer := storagetest.Conn(t, url)
	// A session reports its statistics when it ends. So each step is a subtest, which closes its connections.
	pagesAfter := func(name string, step func(database), reported string) int64 {
		require.True(t, t.Run(name, func(t *testing.T) { step(database{t, url, storagetest.Open(t, url), storagetest.Conn(t, url)}) }))
		wait.Until(t, "the sessions have reported their statistics", func() bool {
			return jobtest.Number(t, observer, "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend'") == 1 &&
				jobtest.Number(t, observer, "SELECT count(*) FROM pg_stat_user_tables WHERE "+reported) == 1
		})
		return jobtest.Number(t, observer, `SELECT sum(heap_blks_read + heap_blks_hit + idx_blks_read + idx_blks_hit)::INT8
			FROM pg_statio_user_tables WHERE relname <> 'heartbeat'`)
	}
	before := pagesAfter("load", func(db database) {
		db.like(person, 10)
		storagetest.Exec(db, db.conn, fmt.Sprintf(`ALTER TABLE changes SET (autovacuum_enabled = false); ALTER TABLE slots SET (autovacuum_enabled = false);
			INSERT INTO changes SELECT i %% 256, 100 + i / 256, 'video', 'user-' || i, 0, 1, 1, 0, md5('')::UUID, now() FROM generate_series(1, %[1]d) AS i;
			UPDATE slots SET next_offset = 101 + %[1]d / 256`, changes))
	}, "relname = 'changes' AND n_tup_ins >= 1000")
	return pagesAfter("erase", func(db database) { db.erase(time.Hour) }, "relname = 'reactions' AND n_tup_upd = 10") - before
}
