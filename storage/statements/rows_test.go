//go:build faults

package statements_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/changes"
	"likewise/storage/erasure"
	"likewise/storage/moderation"
	"likewise/storage/projection"
	"likewise/storage/reconcile"
	"likewise/storage/retention"
	"likewise/storage/schema"
	"likewise/storage/sqlstore"
	"likewise/storage/statements"
	"likewise/storage/storagetest"
	"likewise/storage/transfer"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

// R24, R33, R45: no statement reads more rows than the comment at the top of its SQL file allows.
func TestStatementsStayWithinDeclaredRows(t *testing.T) {
	t.Parallel()
	// 48,000 rows make the biggest video just large enough to be recounted with one query per slot, so that query is
	// tested too.
	db := newBigDatabase(t, storagetest.Size(48_000, 1_000_000))
	start, err := db.store.CountChanges(t.Context(), nil, 0)
	require.NoError(t, err)
	db.write("sync")
	db.read()
	db.list()
	db.reconcile()
	db.eraseAndImport()
	db.clearAndUndo()
	db.sendRareStatements()
	db.countAsynchronously()
	db.ok(db.store.CountChanges(t.Context(), start.Snapshot.Position, 3*writesPerStep))
	db.ok(db.store.CountChanges(t.Context(), make(storage.Position, len(start.Snapshot.Position)), 1)) // far too many changes
	db.deleteOldRows()
	db.send("transfer_find_swept", time.Time{}) // needs the cursors of the sweeper

	most, problems := db.results()
	for _, name := range slices.Sorted(maps.Keys(db.declared)) {
		t.Logf("%-34s read %7d of %s", name, most[name], db.declared[name].MostRows)
		assert.Empty(t, problems[name], name)
		assert.True(t, most[name] > 0 || db.declared[name].MostRows == "0", "%s was never sent, or found no row", name)
	}

	// Prove that the check can fail: without a range's upper bound or an index's first column, a query must read too
	// many rows.
	require.Contains(t, db.without("changes_read_ranges", " AND c.log_offset < q.next_offset", []int64{1}, []int64{10}, []int64{20}), "but declares")
	if !storagetest.OnCockroachDB() { // CockroachDB may refuse the LOOKUP hint instead
		require.Contains(t, db.without("read_reactions", "r.slot = q.slot AND ", []int64{1}, []string{"hot"}, []string{"user-1-2"}), "but declares")
	}
}

// R29: the documented example query on the view video_counts reads only the rows of the requested videos. It runs
// with default planner settings, as it would in another application's session.
func TestCountsViewReadsOnlyRequestedVideos(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../deploy/docs/sql.md")
	require.NoError(t, err)
	page := statements.Statement{Name: "page", SQL: regexp.MustCompile(`SELECT .* ANY \(\$1.*\)`).FindString(string(guide)), Parameters: []string{"TEXT[]"}}
	conn := storagetest.Conn(t, storagetest.URL(t))
	storagetest.Exec(t, conn, `INSERT INTO videos (video_id, state, updated_at) SELECT n::TEXT, 1 + n % 3, now() FROM generate_series(1, 40000) AS v (n);
		INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)
		SELECT video_id, s, 1, 0, 1, now() FROM videos, generate_series(1, 2) AS shards (s);
		ANALYZE videos; ANALYZE counter_shards`)
	posts := make([]string, 50)
	for i := range posts {
		posts[i] = fmt.Sprint(1 + 700*i)
	}
	for _, mode := range []string{"force_custom_plan", "force_generic_plan"} {
		storagetest.Exec(t, conn, "SET plan_cache_mode = "+mode)
		rows, plan, err := rowsRead(t.Context(), conn, page, []any{posts})
		require.NoError(t, err)
		require.GreaterOrEqual(t, rows, int64(50*2), plan)
		require.LessOrEqual(t, rows, 50*3*tolerance(), "each video has two shards and a state: %s", plan)
	}
}

// bigDatabase is a store with big tables, whose statements a rowChecker measures.
type bigDatabase struct {
	*testing.T
	store    *sqlstore.Store
	conn     *pgx.Conn
	checker  *rowChecker
	declared map[string]statements.Statement // by name
}

// loadSQL writes about %[1]d changes, and as many reactions. The slots 0 to 3 hold half of them.
// Half of each slot belongs to the video "hot", and one row in 20 is a tombstone. The first 1,200
// changes of each slot, their idempotency records and all tombstones are a day old.
const loadSQL = `
UPDATE slots SET next_offset = 2 + div(%[1]d, 512) + CASE WHEN slot < 4 THEN div(%[1]d, 8) ELSE 0 END;
INSERT INTO changes (slot, log_offset, video_id, user_id, previous, next, version, counter_slot, attempt_id, changed_at)
SELECT slot, o, CASE WHEN o %% 2 = 0 THEN 'hot' ELSE 'video-' || mod(slot * 100 + o, div(%[1]d, 10)::INT8) END, CASE WHEN o = 1 THEN 'fan' ELSE 'user-' || slot || '-' || o END,
       (o %% 40 >= 38)::INT4, (o %% 40 < 38)::INT4, o, CASE WHEN o %% 2 = 0 THEN slot ELSE 7 END, md5('')::UUID,
       now() - CASE WHEN o <= 1200 THEN INTERVAL '1 day' ELSE INTERVAL '1 minute' END
  FROM slots, generate_series(1, next_offset - 1) AS g (o);
INSERT INTO reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at)
SELECT slot, video_id, user_id, next, version, counter_slot, changed_at - previous * INTERVAL '1 day' FROM changes;
INSERT INTO idempotency (slot, user_id, video_id, key, request_hash, previous, reaction, version, changed, expires_at)
SELECT slot, user_id, video_id, 'key', '', previous, next, version, true, changed_at + INTERVAL '12 hours' FROM changes WHERE video_id = 'hot';
INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)
SELECT video_id, counter_slot, sum(reaction)::INT8, 0, 1, now() FROM reactions GROUP BY video_id, counter_slot;
INSERT INTO videos (video_id, state, updated_at) SELECT DISTINCT video_id, 1, now() FROM counter_shards;
INSERT INTO audits (video_id, counter_slot, repair, likes_before, dislikes_before, likes_after, dislikes_after, cause, actor, created_at)
SELECT video_id, 7, 1, 0, 0, 0, 0, '', '', now() FROM videos;
INSERT INTO audits (video_id, counter_slot, repair, likes_before, dislikes_before, likes_after, dislikes_after, cause, actor, created_at)
SELECT video_id, 7, n, 0, 0, 0, 0, '', '', now() - n * INTERVAL '1 second' FROM videos, generate_series(2, 100) AS g (n) WHERE video_id IN ('video-1', 'video-3');
INSERT INTO erasures (user_hash, user_id, cutoff, due_at) SELECT md5(video_id), '', now(), now() FROM videos;
INSERT INTO likewise_merges SELECT user_hash, user_hash, cutoff, 'sealed' FROM erasures;
INSERT INTO likewise_cleared_reactions (started_at, user_id, video_id, slot, reaction, version, updated_at)
SELECT now() - least(slot, 100) * INTERVAL '1 minute', user_id, video_id, slot, 1, version, updated_at FROM reactions;
INSERT INTO likewise_clears SELECT DISTINCT started_at, '' FROM likewise_cleared_reactions;
ANALYZE changes; ANALYZE reactions; ANALYZE idempotency; ANALYZE counter_shards; ANALYZE videos; ANALYZE audits; ANALYZE erasures; ANALYZE slots; ANALYZE cursors`

// writesPerStep is the maximum number of reactions that one call of bigDatabase.write changes.
const writesPerStep = 30

func newBigDatabase(t *testing.T, rows int) bigDatabase {
	t.Helper()
	url := storagetest.URL(t)
	db := bigDatabase{T: t, conn: storagetest.Conn(t, url), declared: map[string]statements.Statement{}}
	for sql := range strings.SplitSeq(fmt.Sprintf(loadSQL, rows), ";") {
		storagetest.Exec(t, db.conn, sql)
	}
	size := func(sql string, more int64) string { return fmt.Sprint(storagetest.Number(t, db.conn, sql) + more) }
	db.checker = &rowChecker{most: map[string]int64{}, problems: map[string]string{}, sizes: strings.NewReplacer(
		// Slots/2 allows for rounding: EXPLAIN reports a rounded average of rows per loop, and a recount loops once
		// per slot.
		"video_rows", size("SELECT count(*) FROM reactions WHERE video_id = 'hot'", 2*writesPerStep+storage.Slots/2),
		"all_shards", size("SELECT count(*) FROM counter_shards", writesPerStep),
		"epochs", "1", "backlog", fmt.Sprint(writesPerStep),
	)}
	db.store = storagetest.Open(t, url, func(c *sqlstore.Config) { c.Tracer = db.checker })
	all, err := statements.List(db.store.DB.Dialect(), schema.Spec{Homes: storagetest.Regions()}, "likewise")
	require.NoError(t, err)
	for _, s := range all {
		if s.MostRows != "" && !slices.Contains(s.Indexes, "none") {
			db.checker.statements.Store(s.SQL, s)
			if _, known := db.declared[s.Name]; !known {
				db.declared[s.Name] = s
			}
		}
	}
	storagetest.AwaitSnapshot(t, db.store.DB)
	return db
}

func (db bigDatabase) results() (most map[string]int64, problems map[string]string) {
	db.checker.mu.Lock()
	defer db.checker.mu.Unlock()
	return maps.Clone(db.checker.most), maps.Clone(db.checker.problems)
}

// ok takes a call's (value, error) results, and fails the test if the error is not nil.
func (db bigDatabase) ok(_ any, err error) {
	db.Helper()
	require.NoError(db, err)
}

// send runs a statement that the test cannot easily make the store send.
func (db bigDatabase) send(name string, args ...any) {
	db.Helper()
	if s, ok := db.declared[name]; ok { // some statements exist for one database only
		db.ok(db.store.DB.Admin.Exec(db.Context(), s.SQL, args[:len(s.Parameters)]...)) // only a standby takes the identity
	}
}

// without removes a condition from the named SQL statement, runs the statement, and returns the resulting report of
// too many rows read.
func (db bigDatabase) without(name, condition string, args ...any) string {
	s := db.declared[name]
	s.Name, s.SQL = "broken_"+name, strings.Replace(s.SQL, condition, "", 1)
	db.checker.statements.Store(s.SQL, s)
	db.ok(db.store.DB.Admin.Exec(db.Context(), s.SQL, args...))
	_, problems := db.results()
	return problems[s.Name]
}

// runUntil runs a background job until each named SQL statement has read at least one row, or has failed its check.
func (db bigDatabase) runUntil(job func(context.Context), names ...string) {
	db.Helper()
	defer storagetest.RunJob(db, job)()
	wait.Within(db, storagetest.JobTimeout(), fmt.Sprint("the job has sent ", names), func() bool {
		most, problems := db.results()
		return !slices.ContainsFunc(names, func(name string) bool { return db.declared[name].Name != "" && most[name] == 0 && problems[name] == "" })
	})
}

// write exercises the write statements in the slots with the most rows: it adds, changes, undoes and repeats
// reactions.
func (db bigDatabase) write(newUser storage.UserID) {
	for _, desired := range []storage.Reaction{storage.Dislike, storage.Dislike, storage.None, storage.Like} {
		var sets []storage.Set
		for slot := range storage.Slot(4) {
			sets = append(sets, storage.Set{Slot: slot, Video: "hot", User: storage.UserID(fmt.Sprintf("user-%d-2", slot)), Desired: desired},
				storage.Set{Slot: slot, Video: "hot", User: storage.UserID(fmt.Sprintf("user-%d-4", slot)), Desired: storage.Dislike, IdempotencyKey: "key"})
		}
		sets = append(sets, storage.Set{Video: "hot", User: newUser, Desired: desired})
		for _, reply := range db.store.SetAll(db.Context(), sets...) {
			require.NoError(db, reply.Err)
		}
	}
}

// read queries counts and a user's own reactions, as a web page does right after that user has reacted.
func (db bigDatabase) read() {
	ctx, keys := db.Context(), []storage.Key{{Video: "hot"}, {Video: "video-1"}}
	old := storage.CachedTimes{AsOf: time.Now().Add(-time.Hour)}
	db.ok(db.store.GetMany(ctx, "user-0-2", keys))
	db.ok(db.store.GetWithCounts(ctx, storage.Page{User: "user-0-2", Keys: keys[:1], Cached: []storage.CachedTimes{old}}))
	db.ok(db.store.CountShardsOf(ctx, storage.Primary, []storage.VideoID{"hot", "video-1"}))
	db.ok(db.store.Recount(ctx, "hot"))
}

func (db bigDatabase) list() {
	ctx, middle := db.Context(), sqlstore.ListEntry{Slot: 1, Video: "hot", User: "user-1-5"}
	db.ok(db.store.ListByUser(ctx, "fan", sqlstore.ListEntry{}, 20))
	db.ok(db.store.ListByVideo(ctx, "hot", middle, 20))
	db.ok(db.store.ListByVideo(ctx, "video-1", sqlstore.ListEntry{}, 20))
	db.ok(db.store.ListAll(ctx, middle))
	require.NoError(db, transfer.ExportCounts(ctx, db.store.DB, io.Discard, "csv", func() {}))
	db.ok(moderation.NewRanker(db.store).Top(ctx, moderation.TopRequest{}))
	db.send("moderation_list_visitors", "user-1", "user-2", 100)
	db.ok(db.store.Videos(ctx, "hot", 100))
	db.ok(db.store.ListVideoStates(ctx, "video-1", 100))
	for _, start := range []changes.Start{changes.Oldest, changes.AtTime} {
		db.ok(changes.NewReader(db.store.DB).List(ctx, changes.Request{Start: start, Time: time.Now().Add(-time.Hour), Last: storage.Slots - 1, PageSize: 1000}))
	}
}

func (db bigDatabase) reconcile() {
	r := reconcile.Reconciler{Store: db.store.DB, Actor: "test"}
	storagetest.Exec(db, db.conn, "UPDATE counter_shards SET likes = likes + 1 WHERE video_id IN ('hot', 'video-1') AND counter_slot = 7")
	storagetest.AwaitSnapshot(db, db.store.DB)
	for _, video := range []storage.VideoID{"hot", "video-1"} {
		db.ok(r.Reconcile(db.Context(), video))
	}
	for _, video := range []storage.VideoID{"", "video-3"} {
		db.ok(r.Repairs(db.Context(), video, reconcile.Repair{}, 20))
	}
	// Send these statements directly, because the reconcile job would first wait half a minute.
	db.send("reconcile_list_recent", []int64{1}, 1)
	db.send("reconcile_read_position")
	db.send("reconcile_save_position", "hot")
}

func (db bigDatabase) eraseAndImport() {
	ctx, eraser := db.Context(), erasure.Eraser{Store: db.store}
	require.NoError(db, erasure.RecordMerge(ctx, db.store.DB, "old", "user-1-6"))
	receipts, err := erasure.Request(ctx, db.store.DB, "user-1-6", func(erasure.Receipt) {})
	require.NoError(db, err)
	require.NoError(db, erasure.Restart(ctx, db.store.DB, "user-1-6"))
	db.runUntil(erasure.NewJob(eraser, func() bool { return true }, zap.NewNop(), zap.NewNop(), nil).Run, "erasure_complete")
	_, _, err = erasure.Progress(ctx, db.store.DB, receipts)
	require.NoError(db, err)
	// Send these statements directly. They run only when a user's erasure is repeated after a restore, which scans
	// whole tables and is too slow for this test.
	db.send("erasure_scan_changes", 1, 100)
	db.send("erasure_scan_idempotency", 1, "user-1-5")

	const file = "user_id,video_id,reaction,created_at\nann,video-1,1,2020-01-01\n§total:like:1,video-1,1,\n,video-2,DISABLED,\n,closed,DISABLED,"
	for range 2 {
		db.ok(transfer.Importer{
			Store: db.store, Again: true, SlotOf: func(storage.VideoID, storage.UserID) storage.Slot { return 2 },
			Reject: func(_ int, err error) { db.Error(err) }, Progress: func(int64, int64) {},
		}.Import(ctx, io.NewSectionReader(strings.NewReader(file), 0, int64(len(file)))))
	}
	db.send("transfer_list_made_up", storage.MadeUpUser(""), time.Time{}, "", storage.MadeUpUser("~"))
	db.send("transfer_insert_states", []string{"closed"}, []int16{2})
}

func (db bigDatabase) clearAndUndo() {
	clears := moderation.Clears{Store: db.store, Lifetime: time.Hour}
	start := time.Now().Truncate(time.Second)
	users := moderation.UsersWithPrefix("user-1")
	selection := moderation.Selection{Users: users, Matches: func(e sqlstore.ListEntry) bool { return e.User == "user-1-8" }}

	for range 2 {
		db.ok(clears.Remove(db.Context(), moderation.Clear{Start: start}, selection, sqlstore.ListEntry{User: "user-1-8"}))
		db.ok(clears.List(db.Context(), users, start, 5))
		db.ok(clears.Undo(db.Context(), start, users, sqlstore.ListEntry{}))
	}
	db.send("read_cutoffs", []string{"27369b3bf4483e8dcfd85ba9a39a947f"}) // md5('hot')
}

// sendRareStatements sends the statements of a node's start, of failures and of follower reads.
func (db bigDatabase) sendRareStatements() {
	db.ok(db.store.Schema.Topology(db.Context()))
	db.ok(db.store.KnownRegions(db.Context()))
	db.ok(db.store.NextIncarnation(db.Context(), "eu-1"))
	db.ok(db.store.NextIncarnation(db.Context(), "eu-1"))
	db.send("read_version")
	db.send("read_attempts", []int64{0, 1}, []int64{100, 100})
	db.send("touch_heads", []int64{0, 1})
	db.send("find_free_heads", []int64{0, 1})
	db.send("follow_many_counter_shards", []string{"hot", "video-1"}, db.store.Identity())
	db.runUntil(func(context.Context) {}, "beat_heartbeat")
	db.send("read_idle_state")
	db.send("retention_next_expiry", 1, 1)
	db.send("follow_sum_shards", "hot", "video-9", time.Time{}, db.store.Identity())
	db.send("follow_position")
	db.send("follow_page_reactions", []int64{0}, []string{"hot"}, []string{"user-0-2"}, db.store.Identity())
	db.send("follow_reactions_with_counts", []int64{0}, []string{"hot"}, []string{"user-0-2"}, 100, db.store.Identity())
	db.send("follow_standby", db.store.Identity())
	if storagetest.OnCockroachDB() {
		storagetest.Exec(db, db.conn, "INSERT INTO moves (placement, slot, region) SELECT placement + 1, slot, region FROM placements")
		db.send("read_placement")
		db.send("read_moves", 1)
	}
}

func (db bigDatabase) countAsynchronously() {
	require.NoError(db, projection.SetMode(db.Context(), db.store.DB, projection.Async, func(int) {}))
	db.write("async")
	db.read()
	storagetest.AwaitSnapshot(db, db.store.DB)
	db.ok(reconcile.Reconciler{Store: db.store.DB}.Measure(db.Context(), "video-1"))
	db.runUntil(projection.New(db.store.DB, storage.AllSlots, zap.NewNop(), nil).Run, "projection_advance_cursors")
}

func (db bigDatabase) deleteOldRows() {
	storagetest.Exec(db, db.conn, "UPDATE counter_shards SET likes = 0, updated_at = '2000-01-01' WHERE video_id LIKE 'video-%1'")
	slots := func() []storage.Slot { return []storage.Slot{0, 200} }
	db.runUntil(retention.New(db.store.DB, retention.Config{Changes: time.Hour, Tombstones: time.Hour, Rate: 50_000, Slots: slots, Log: zap.NewNop()}).Run,
		"retention_delete_changes", "retention_delete_tombstones", "retention_delete_idempotency",
		"retention_delete_shards", "retention_read_position", "retention_save_position", "retention_delete_cleared_reactions")
	db.ok(db.store.SetVideoState(db.Context(), "hot", storage.VideoDeleted))
	db.runUntil(retention.VideoCleanup{Store: db.store, Slots: slots, Log: zap.NewNop()}.Run, "cleanup_list_reactions")
}
