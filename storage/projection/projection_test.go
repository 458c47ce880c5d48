package projection

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/e2e/check"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) {
	storagetest.MainWithJob(m, func(ctx context.Context, store *sqlstore.Store) { newProjector(store).Run(ctx) })
}

func newProjector(store *sqlstore.Store) *Projector {
	return New(store.DB, storage.AllSlots, zap.NewNop(), nil)
}

// database is a test database with asynchronous counting. Its counts change only when the test runs a Projector.
type database struct{ storagetest.Database }

func newDatabase(tb testing.TB) database {
	tb.Helper()
	db := database{storagetest.NewDatabase(tb)}
	storagetest.CountAsynchronously(tb, db.Store)
	return db
}

func (db database) setMode(mode Mode) {
	db.Helper()
	require.NoError(db, SetMode(db.Context(), db.Store.DB, mode, func(int) {}))
}

func (db database) project() {
	db.Helper()
	backlogs, err := readBacklogs(db.Context(), db.Store.DB, storage.AllSlots())
	require.NoError(db, err)
	require.NoError(db, catchUp(db.Context(), db.Store.DB, backlogs, func(int64) {}))
}

func (db database) counts(video storage.VideoID) storage.Counts {
	db.Helper()
	read, err := db.Store.CountShards(db.Context(), storage.Primary, video)
	require.NoError(db, err)
	counts := storage.Counts{AsOf: read.AsOf}
	for _, shard := range read.Shards {
		counts.Likes += shard.Likes
		counts.Dislikes += shard.Dislikes
	}
	return counts
}

// addBacklog writes likes of the videos bulk-0 to bulk-99 by SQL, perSlot in each slot from first to last.
func (db database) addBacklog(first, last storage.Slot, perSlot int) {
	db.Helper()
	db.Exec(`WITH heads AS (UPDATE slots SET next_offset = next_offset + $3 WHERE slot BETWEEN $1 AND $2 RETURNING slot, next_offset),
		logged AS (INSERT INTO changes (slot, log_offset, video_id, user_id, previous, next, version, counter_slot, attempt_id, changed_at) SELECT slot, n, 'bulk-' || n % 100, slot || '-' || n, 0, 1, n, 0, md5('')::UUID, now()
			FROM heads, generate_series(next_offset - $3, next_offset - 1) AS n RETURNING *)
		INSERT INTO reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at) SELECT slot, video_id, user_id, 1, version, 0, now() FROM logged`, first, last, perSlot)
}

// R32
func TestPausedProjectionServesCountsWithTrueAsOf(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	written := db.Write("cat", "ann", storage.Like)
	require.Zero(t, db.counts("cat").Likes)
	require.Less(t, db.counts("cat").AsOf, written.CommittedAt)
	recount, err := db.Store.Recount(t.Context(), "cat")
	require.NoError(t, err)
	require.Equal(t, recount.Rows, recount.Stored, "lag is no drift")

	db.project()
	projected := db.counts("cat")
	require.EqualValues(t, 1, projected.Likes)
	require.Greater(t, projected.AsOf.Add(db.Store.DB.ClockOffset), written.CommittedAt)
	storagetest.RunJob(t, newProjector(db.Store).Run)
	wait.Until(t, "an idle round renews the as-of", func() bool { return db.counts("cat").AsOf.After(projected.AsOf) })
}

// R3, R32
func TestReplyAddsExactlyTheCallersUncountedChanges(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	write := func(user string, desired storage.Reaction, likes, dislikes int64) {
		t.Helper()
		require.Equal(t, storage.Tally{Likes: likes, Dislikes: dislikes}, db.Write("cat", user, desired).Counts.Tally)
	}
	write("ann", storage.None, 0, 0)
	write("ann", storage.Like, 1, 0)
	write("bob", storage.Like, 1, 0)
	write("ann", storage.Like, 1, 0)
	write("ann", storage.Dislike, 0, 1)
	db.project()
	write("ann", storage.Dislike, 1, 1)
	write("ann", storage.None, 1, 0)
	write("ann", storage.Like, 2, 0)
	write("bob", storage.None, 0, 1)
}

// R15, R32: twelve pages of 100 videos share one statement.
func TestPageSearchKeepsItsMinimumInLargeStatement(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	slot := storagetest.SlotOf("cat", "ann")
	db.addBacklog(slot, slot, 654)
	written := db.Write("cat", "ann", storage.Like)

	keys := slices.Repeat([]storage.Key{{Slot: slot, Video: "cat"}}, 1200)
	cached := slices.Repeat([]storage.CachedTimes{{AsOf: written.CommittedAt}}, len(keys))
	own, err := db.Store.GetWithCounts(t.Context(), storage.Page{User: "ann", Keys: keys, Cached: cached})
	require.NoError(t, err)
	require.NotNil(t, own[0].Counts)
}

// R32
func TestAsOfStaysUntilTheBacklogIsApplied(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.addBacklog(0, storage.Slots-1, storagetest.Size(80, 7813))
	left, before, began := storagetest.Backlog(t, db.Conn), db.counts("bulk-1").AsOf, time.Now()
	backlogs, err := readBacklogs(t.Context(), db.Store.DB, storage.AllSlots())
	require.NoError(t, err)
	stop, total := storagetest.Load(t, db.Store, 8, 10*time.Millisecond, storagetest.RandomSets(10, 1000)), left
	require.NoError(t, catchUp(t.Context(), db.Store.DB, backlogs, func(changes int64) {
		left -= changes
		require.Equal(t, left == 0, db.counts("bulk-1").AsOf.After(before))
	}))
	t.Logf("applied %d changes in %s, concurrently with %d writes", total, time.Since(began), len(stop()))
	db.project()
	require.Zero(t, db.Drift())
}

// repeatStep imitates a slow projector: it finds an uncounted like, lets between count that like, and then tries to
// count the like again. It returns the number of wrong counter shards.
func repeatStep(t *testing.T, between func(database)) int64 {
	t.Helper()
	db := newDatabase(t)
	db.Write("cat", "ann", storage.Like)
	backlogs, err := readBacklogs(t.Context(), db.Store.DB, storage.AllSlots())
	require.NoError(t, err)
	between(db)
	require.ErrorIs(t, catchUp(t.Context(), db.Store.DB, backlogs, func(int64) {}), errCursorMoved)
	return db.Drift()
}

// R32
func TestLateProjectorChangesNothing(t *testing.T) {
	t.Parallel()
	require.Zero(t, repeatStep(t, func(db database) { db.project() }))
	require.Zero(t, repeatStep(t, func(db database) { db.setMode(Sync) }))
}

// R32: an update of the table cursors must be a HOT update. Asynchronous counting updates each row several times a
// second, so dead index entries would otherwise pile up and slow down every read of counts.
func TestCursorUpdateWritesNoIndexEntry(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads PostgreSQL's statistics")
	conn := storagetest.Conn(t, storagetest.URL(t))
	// A HOT update needs free space in the row's heap page. Slot 255 is in the table's last page, which is not full.
	storagetest.Exec(t, conn, "BEGIN; UPDATE cursors SET as_of = now() WHERE name = 'counts' AND slot = 255")
	require.EqualValues(t, 1, storagetest.Number(t, conn, "SELECT pg_stat_get_xact_tuples_hot_updated('cursors'::REGCLASS)"))
}

// R32
func TestAbandonedSlotsAreTakenOver(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.Write("cat", "ann", storage.Like)
	db.Exec("UPDATE cursors SET updated_at = updated_at - $1::INTERVAL WHERE name = 'counts'", db.Store.DB.SQL.Traits.TakeOverAfter)
	storagetest.RunJob(t, New(db.Store.DB, func() []storage.Slot { return nil }, zap.NewNop(), nil).Run)
	require.Zero(t, db.Drift())
}

// R32
func TestDamagedSlotHoldsBackAsOfButNoOtherSlot(t *testing.T) {
	t.Parallel()
	for damage, negatives := range map[string]int{"DELETE FROM counter_shards": 1, "UPDATE counter_shards SET likes = 0": 1, "DELETE FROM changes": 0} {
		db := newDatabase(t)
		db.Write("cat", "ann", storage.Like)
		db.project()
		undone := db.Write("cat", "ann", storage.None)
		db.Exec(damage)
		db.Write("dog", "bob", storage.Like)

		p := newProjector(db.Store)
		_, err := p.round(t.Context())
		require.ErrorContains(t, err, fmt.Sprintf("slot %d:", storagetest.SlotOf("cat", "ann")))
		require.EqualValues(t, 1, db.counts("dog").Likes)
		require.Less(t, db.counts("cat").AsOf, undone.CommittedAt)
		require.Positive(t, testutil.ToFloat64(p.lagChanges))
		require.Positive(t, p.lagSeconds())
		require.InDelta(t, negatives, testutil.ToFloat64(p.negatives), 0, damage)
	}
}

// likeDuringRound commits a like after the projector has looked for new changes, and before it updates the counts.
// The counts thus lack the like. It returns a violation if their as-of time claims that they include the like.
func likeDuringRound(t *testing.T) []check.Violation {
	t.Helper()
	db, ledger := newDatabase(t), check.NewLikeTracker()
	backlogs, err := readBacklogs(t.Context(), db.Store.DB, storage.AllSlots())
	require.NoError(t, err)
	ledger.Begin("cat")
	ledger.AcknowledgeAt("cat", db.Write("cat", "ann", storage.Like).CommittedAt)
	require.NoError(t, catchUp(t.Context(), db.Store.DB, backlogs, func(int64) {}))
	counts := db.counts("cat")
	return ledger.Check(check.LikeCount{Video: "cat", Likes: counts.Likes, AsOf: counts.AsOf})
}

// R32
func TestAsOfExcludesLikeCommittedDuringRound(t *testing.T) {
	t.Parallel()
	require.Empty(t, likeDuringRound(t))
}

// R32
func TestWritesDoNotWaitForTheProjectorsLocks(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "on CockroachDB, locked cursors block reads")
	db := newDatabase(t)
	db.Write("cat", "ann", storage.Like)
	db.project()
	db.Exec("BEGIN; LOCK cursors, counter_shards IN EXCLUSIVE MODE")
	require.EqualValues(t, 1, db.Write("cat", "ann", storage.Dislike).Counts.Dislikes)
}
