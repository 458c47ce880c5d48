package reconcile

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) {
	storagetest.MainWithJob(m, func(ctx context.Context, store *sqlstore.Store) {
		if err := newJob(store, 300).checkAll(ctx); err != nil {
			panic(err)
		}
	})
}

func newJob(store *sqlstore.Store, rate int) *Job {
	return NewJob(Reconciler{Store: store.DB, Actor: "job"}, rate, storage.AllSlots, zap.NewNop(), nil)
}

type database struct {
	storagetest.Database

	reconciler Reconciler
}

func newDatabase(tb testing.TB) database {
	tb.Helper()
	db := storagetest.NewDatabase(tb)
	return database{db, Reconciler{Store: db.Store.DB, Actor: "test"}}
}

func inBothModes(t *testing.T, test func(*testing.T, database)) {
	t.Helper()
	for _, mode := range []projection.Mode{projection.Sync, projection.Async} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			db := newDatabase(t)
			if mode == projection.Async {
				storagetest.CountAsynchronously(t, db.Store)
			}
			storagetest.RunJob(t, projection.New(db.Store.DB, storage.AllSlots, zap.NewNop(), nil).Run)
			test(t, db)
		})
	}
}

// addRows inserts likes of video-0, video-1 and so on by SQL, without counting them.
func (db database) addRows(videos, perVideo int) {
	db.Helper()
	db.Exec(`INSERT INTO reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at) SELECT (u + v) % 256, 'video-' || v, 'old-' || u, 1, 1, u % 256, now()
		FROM generate_series(0, $1 - 1) AS v, generate_series(1, $2) AS u ORDER BY 1`, videos, perVideo)
	db.AwaitSnapshot()
}

// damages returns SQL statements that each make a video's counts wrong, with the cause that the repair should
// report. The statements expect a video with 3 likes and 1 dislike in its counter shard 201.
func damages() map[string]struct{ sql, cause string } {
	const shard, row = " WHERE video_id = $1 AND counter_slot = 201", " WHERE video_id = $1 AND user_id = 'old-1'"
	return map[string]struct{ sql, cause string }{
		"one-more":      {"UPDATE counter_shards SET likes = likes + 1 WHERE video_id = $1", "count raised"},
		"one-less":      {"UPDATE counter_shards SET dislikes = dislikes - 1" + shard, "count lowered"},
		"shard-missing": {"DELETE FROM counter_shards" + shard, "shard missing"},
		"all-missing":   {"DELETE FROM counter_shards WHERE video_id = $1", "shard missing"},
		"extra-shard":   {"INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at) VALUES ($1, 202, 9, 9, 1, now())", "without reactions"},
		"duplicate":     {"UPDATE counter_shards SET likes = 2 * likes, dislikes = 2 * dislikes WHERE video_id = $1", "count raised"},
		"swapped":       {"UPDATE counter_shards SET likes = dislikes, dislikes = likes" + shard, "swapped"},
		"row-removed":   {"DELETE FROM reactions" + row, "reactions deleted"},
		"row-inserted":  {"INSERT INTO reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at) VALUES (9, $1, 'new', 1, 1, 201, now())", "reactions inserted"},
		"row-changed":   {"UPDATE reactions SET reaction = 2" + row, "swapped"},
		"wrong-slot":    {"UPDATE reactions SET counter_slot = 202" + row, "wrong shard"},
	}
}

// R50
func TestEachKindOfDriftIsRepairedAndRecordedInOnePass(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, db database) {
		videos := slices.Sorted(maps.Keys(damages()))
		var users atomic.Int64
		// Each write is a new user's like. Removing a like would fail while the test has deleted the like's counter
		// shard.
		stop := storagetest.Load(t, db.Store, 8, 5*time.Millisecond, func() storage.Set {
			for {
				user := int(users.Add(1))
				if set := storagetest.Set(videos[user%len(videos)], fmt.Sprint(user), storage.Like); set.Slot < 200 {
					return set
				}
			}
		})
		wait.Until(t, "the load runs", func() bool { return users.Load() > 200 })
		for video, damage := range damages() {
			db.Exec(`WITH shard AS (INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at) VALUES ($1, 201, 3, 1, 1, now()))
				INSERT INTO reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at) SELECT u, $1, 'old-' || u, 1 + div(u, 4), 1, 201, now() FROM generate_series(1, 4) AS u`, video)
			db.Exec(damage.sql, video)
		}
		db.AwaitSnapshot()
		require.NoError(t, newJob(db.Store, 1000).checkAll(t.Context()))
		stop()
		require.Zero(t, db.Drift())
		require.Zero(t, db.Number("SELECT count(*) FROM counter_shards JOIN audits USING (video_id, counter_slot) WHERE rev < 1e15"), "caches must accept the repaired shards")
		for video, damage := range damages() {
			repairs, err := db.reconciler.Repairs(t.Context(), storage.VideoID(video), Repair{}, 1)
			require.NoError(t, err)
			require.Len(t, repairs, 1, video)
			require.Contains(t, repairs[0].Cause, damage.cause, video)
			require.NotEqual(t, repairs[0].Stored, repairs[0].Recount)
		}
	})
}

// R50
func TestChecksUnderHeavyWritesRepairNothing(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, db database) {
		stop, checks := storagetest.Load(t, db.Store, 64, 20*time.Millisecond, storagetest.RandomSets(20, 50)), storagetest.Size(100, 50_000)
		var checkers errgroup.Group
		checkers.SetLimit(4)
		for i := range checks {
			checkers.Go(func() error {
				_, err := db.reconciler.Reconcile(t.Context(), storage.VideoID(fmt.Sprint("video-", i%20)))
				return err
			})
		}
		require.NoError(t, checkers.Wait())
		t.Logf("%d checks during %d writes", checks, len(stop()))
		require.Zero(t, db.Number("SELECT count(*) FROM audits"))
	})
}

// repairTwice repairs a wrong count twice from the same recount, as two concurrent nodes would. It returns the
// number of wrong counter shards afterwards.
func repairTwice(t *testing.T) int64 {
	t.Helper()
	db := newDatabase(t)
	db.addRows(1, 3)
	report, err := db.reconciler.Measure(t.Context(), "video-0")
	require.NoError(t, err)
	require.NoError(t, db.reconciler.repair(t.Context(), report))
	_ = db.reconciler.repair(t.Context(), report)
	return db.Drift()
}

// R50
func TestSecondRepairOfOneMeasurementIsRefused(t *testing.T) {
	t.Parallel()
	require.Zero(t, repairTwice(t))
}

// reconcileAfter makes a video's count wrong, runs the SQL in damage, and returns the error of reconciling the
// video.
func reconcileAfter(t *testing.T, damage string) error {
	t.Helper()
	db := newDatabase(t)
	db.Write("dog", "ann", storage.Like)
	for _, reaction := range []storage.Reaction{storage.Like, storage.Dislike} {
		db.Write("cat", "ann", reaction)
	}
	db.Exec("DELETE FROM reactions WHERE video_id = 'cat';" + damage)
	db.AwaitSnapshot()
	_, err := db.reconciler.Reconcile(t.Context(), "cat")
	return err
}

const duringRestore = "ALTER TABLE reactions DROP CONSTRAINT reactions_pkey"

// R50
func TestIncompleteSourceIsRefused(t *testing.T) {
	t.Parallel()
	for _, damage := range []string{
		duringRestore, "DELETE FROM reactions", "DELETE FROM cursors WHERE slot = 7",
		"UPDATE cursors SET as_of = now(); DELETE FROM changes WHERE log_offset = 1",
		"UPDATE cursors SET as_of = now(); DELETE FROM changes WHERE log_offset = 2", // the end of the log
		"UPDATE cursors SET as_of = now(); TRUNCATE slots",
	} {
		if damage == duringRestore && storagetest.OnCockroachDB() {
			// CockroachDB does not allow a table without a primary key.
			continue
		}
		require.ErrorIs(t, reconcileAfter(t, damage), ErrIncomplete, damage)
	}
}

// R50
func TestMeasurementFromBeforeRestoreIsRefused(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it imitates a restore with TRUNCATE")
	db := newDatabase(t)
	db.addRows(1, 3)
	report, err := db.reconciler.Measure(t.Context(), "video-0")
	require.NoError(t, err)
	db.Exec("TRUNCATE counter_shards") // changes the database's identity, as a restore does
	require.ErrorIs(t, db.reconciler.repair(t.Context(), report), ErrIncomplete)
}

// R32, R50
func TestRepairUnblocksTheProjection(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.Write("cat", "ann", storage.Like)
	require.NoError(t, projection.SetMode(t.Context(), db.Store.DB, projection.Async, func(int) {}))
	db.Exec("DELETE FROM counter_shards")
	db.Write("cat", "ann", storage.Dislike)
	db.Write("dog", "ann", storage.Like)
	// Now the repair must also subtract the dislike. No count may become negative, so the repair cannot finish until
	// the projector has added that dislike to the count.
	db.Exec("DELETE FROM reactions WHERE video_id = 'cat'")
	storagetest.RunJob(t, projection.New(db.Store.DB, storage.AllSlots, zap.NewNop(), nil).Run)
	db.AwaitSnapshot()
	require.NoError(t, newJob(db.Store, 1000).checkRecent(t.Context()))
	require.Zero(t, db.Drift())
}

// rebuildBetweenLikes repairs the counts of a video so large that it is recounted slot by slot. A new like arrives
// after each step, sometimes in a slot that is already recounted. It returns the number of wrong counter shards.
func rebuildBetweenLikes(t *testing.T) int64 {
	t.Helper()
	db, likes := newDatabase(t), 0
	db.addRows(1, maxSnapshotRows)
	db.reconciler.pace = func(ctx context.Context, _ int64) error {
		likes++
		_, err := db.Store.Set(ctx, storagetest.Set("video-0", fmt.Sprint("new-", likes), storage.Like))
		return err
	}
	_, err := db.reconciler.Reconcile(t.Context(), "video-0")
	require.NoError(t, err)
	return db.Drift()
}

// R50
func TestRebuildCountsLikesInSlotsAlreadyRead(t *testing.T) {
	t.Parallel()
	require.Zero(t, rebuildBetweenLikes(t))
}

// R50
func TestVideosListsEachVideoOnce(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.addRows(3000, 5)
	db.Exec("INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at) SELECT 'video-' || v, 0, 1, 0, 1, now() FROM generate_series(2000, 5999) AS v")
	db.AwaitSnapshot()
	all := []storage.VideoID{""}
	for before := 0; len(all) > before; {
		page, err := db.Store.DB.ListVideos(t.Context(), storage.AllSlots(), all[len(all)-1], 10_000)
		require.NoError(t, err)
		before, all = len(all), append(all, page...)
	}
	require.Len(t, all[1:], 6000)
}
