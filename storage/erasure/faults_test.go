//go:build faults

package erasure

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// R55
func TestErasureUnderLoadContinuesAfterKill(t *testing.T) {
	t.Parallel()
	db, n := newDatabase(t), storagetest.Size(2000, 1_000_000)
	const likes = "SELECT sum(likes) FROM counter_shards WHERE video_id LIKE 'liked-%'"
	db.like(person, n)
	db.like("neighbor", 100)
	require.Equal(t, n+100, db.Number(likes))
	stop := storagetest.Load(t, db.Store, 8, 30*time.Millisecond, storagetest.RandomSets(20, 1000))
	receipt := db.request(person)
	require.Equal(t, []string{"changes", "erasures", "idempotency", "reactions"}, db.tablesWithID())

	// To kill the job half-way, the test blocks it with a row lock. Holding that lock's transaction open throughout
	// a large erasure would slow the database down. So approach first runs the job without the lock, until the query
	// in reached shows that the job is almost half-way.
	approach := func(reached string) {
		if n > 2000 {
			defer storagetest.StartJob(t, db.URL).Kill()
			wait.Within(t, storagetest.JobTimeout(), reached, func() bool { return db.Number(reached) > 0 })
		}
	}
	near := storagetest.Set(fmt.Sprint("liked-", n/2+5000), person, 0)
	approach(fmt.Sprintf("SELECT count(*) FROM reactions WHERE slot = %d AND video_id = '%s' AND reaction + 1 = 1", near.Slot, near.Video))
	storagetest.KillInTransaction(t, db.URL, fmt.Sprintf("SELECT 1 FROM reactions WHERE video_id = 'liked-%d' FOR UPDATE", n/2))
	require.InDelta(t, n/2, db.Number(likes), 900, "killed half-way through the removal")
	storagetest.StartJob(t, db.URL)
	db.await(receipt)
	t.Log(len(stop()), "other writes succeeded")

	require.Equal(t, 100, db.Number(likes))
	require.Zero(t, db.Drift())
	require.NotContains(t, db.tablesWithID(), "erasures")
	require.Equal(t, db.Number("SELECT sum(next_offset - 1) FROM slots"), db.Number("SELECT count(*) FROM changes"))
}
