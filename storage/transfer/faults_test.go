//go:build faults

package transfer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

// R58
func TestKilledImportContinuesAndSecondImportChangesNothing(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	// A second Store imitates a serving node, which uses the import's database but has its own write queue.
	node := storagetest.Open(t, db.URL)
	stop := storagetest.Load(t, node, 4, 50*time.Millisecond, storagetest.RandomSets(20, 1000))
	storagetest.KillInTransaction(t, db.URL, "INSERT INTO counter_shards SELECT 'marker', g, 0, 0, 1, now() FROM generate_series(0, 255) AS g")
	require.Zero(t, db.Drift(), "during the import")

	db.Exec("UPDATE likewise_imports SET started_at = now() - INTERVAL '25 hours'")
	sum := db.load(largeFile())
	require.GreaterOrEqual(t, sum.Skipped, largeChunk)
	require.Less(t, sum.Skipped, largeLines)
	stop()
	require.Equal(t, largeLines, db.Number("SELECT sum(likes) FROM counter_shards WHERE video_id NOT LIKE 'video-%'"))
	require.Zero(t, db.Drift())

	const state = "SELECT sum(hashtext(r::TEXT)) + (SELECT count(*) FROM changes) FROM reactions AS r"
	before := db.Number(state)
	_, _, err := importText(t.Context(), Importer{Store: db.Store}, largeFile())
	require.ErrorIs(t, err, ErrRevives)
	sum, _, err = importText(t.Context(), Importer{Store: db.Store, Again: true}, largeFile())
	require.NoError(t, err)
	require.Equal(t, Summary{Unchanged: largeLines}, sum)
	require.Equal(t, before, db.Number(state))
}
