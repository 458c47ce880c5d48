package changes

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/retention"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
	"likewise/storage/transfer"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

type database struct {
	*Reader
	storagetest.Database
}

func openDatabase(tb testing.TB, url string) database {
	tb.Helper()
	db := storagetest.OpenDatabase(tb, url)
	return database{NewReader(db.Store.DB), db}
}

func newDatabase(tb testing.TB) database {
	tb.Helper()
	return openDatabase(tb, storagetest.URL(tb))
}

func from(start Start) Request { return Request{Start: start, Last: storage.Slots - 1, PageSize: 256} }

func since(t time.Time) Request {
	return Request{Start: AtTime, Time: t, Last: storage.Slots - 1, PageSize: 256}
}

func after(page Page) Request { return Request{Cursor: page.Cursor, PageSize: 256} }

func (db database) page(req Request) Page {
	db.Helper()
	db.AwaitSnapshot()
	page, err := db.List(db.Context(), req)
	require.NoError(db, err)
	require.LessOrEqual(db, len(page.Changes), req.PageSize)
	return page
}

// readAll reads pages until the end of the change log. It returns the last page, with the changes of all pages in
// it.
func (db database) readAll(req Request) Page {
	db.Helper()
	page := db.page(req)
	for page.More {
		earlier := page.Changes
		page = db.page(after(page))
		page.Changes = slices.Concat(earlier, page.Changes)
	}
	return page
}

func (db database) now() time.Time {
	db.Helper()
	now, err := db.Store.DB.Now(db.Context())
	require.NoError(db, err)
	return now
}

// fill appends n changes of the given age to each slot from first to last. A change's video is the
// number of its slot, and its version is its offset.
func (db database) fill(first, last, n int, age time.Duration) {
	db.Helper()
	db.Exec(`WITH heads AS (UPDATE slots SET next_offset = next_offset + $3 WHERE slot BETWEEN $1 AND $2 RETURNING slot, next_offset)
		INSERT INTO changes (slot, log_offset, video_id, user_id, previous, next, version, counter_slot, attempt_id, changed_at)
		SELECT slot, o, slot::TEXT, 'user-' || o, 0, 1, o, slot, md5(random()::TEXT)::UUID, now() - $4::INTERVAL
		  FROM heads, generate_series(next_offset - $3, next_offset - 1) AS o ORDER BY o, heads.slot`, first, last, n, age)
}

// offsets returns the offsets of changes, by video. A change's id has the form slot-offset-attempt.
func offsets(changes []Change) map[storage.VideoID][]int64 {
	bySlot := map[storage.VideoID][]int64{}
	for _, c := range changes {
		offset, _ := strconv.ParseInt(strings.Split(c.ID, "-")[1], 10, 64)
		bySlot[c.Video] = append(bySlot[c.Video], offset)
	}
	return bySlot
}

func sequence(first, last int64) (all []int64) {
	for n := first; n <= last; n++ {
		all = append(all, n)
	}
	return all
}

func (db database) startSweeper(keep time.Duration) (stop func()) {
	db.Helper()
	return storagetest.RunJob(db, retention.New(db.Store.DB, retention.Config{Changes: keep, Tombstones: time.Hour, Rate: 50_000, Slots: storage.AllSlots, Log: zap.NewNop()}).Run)
}

// sweep runs the real sweeper until no change is older than keep.
func (db database) sweep(keep time.Duration) {
	db.Helper()
	db.AwaitSnapshot()
	defer db.startSweeper(keep)()
	wait.Until(db, "the old changes are deleted", func() bool {
		return db.Number("SELECT count(*) FROM changes WHERE changed_at < now() - $1::INTERVAL", keep) == 0
	})
}

func TestListReturnsWrittenChanges(t *testing.T) { // R27
	t.Parallel()
	db := newDatabase(t)
	var empty []Page
	for _, req := range []Request{from(Oldest), from(Now), since(time.Time{}), since(time.Now().AddDate(1, 0, 0))} {
		empty = append(empty, db.page(req))
	}
	set := storagetest.Set("cat", "a!2Fb", storage.Like)
	db.Write("cat", "a!2Fb", storage.Dislike)
	late := db.page(from(Now))
	set.Cause = storage.CauseImport
	liked, err := db.Store.Set(t.Context(), set)
	require.NoError(t, err)

	want := Change{
		Video: "cat", User: "a!2Fb", Previous: storage.Dislike, Reaction: storage.Like, Version: liked.Version, Cause: storage.CauseImport,
	}
	require.NoError(t, db.Conn.QueryRow(t.Context(), "SELECT slot || '-2-' || left(attempt_id::TEXT, 8), changed_at FROM changes WHERE log_offset = 2").Scan(&want.ID, &want.Time))
	require.Equal(t, []Change{want}, db.page(after(late)).Changes)
	for _, page := range empty {
		require.Empty(t, page.Changes)
		require.False(t, page.More)
		changes := db.page(after(page)).Changes
		require.Len(t, changes, 2)
		require.Equal(t, storage.CauseUser, changes[0].Cause)
		require.Equal(t, want, changes[1])
	}
}

func TestListSharesPagesAmongSlots(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.fill(0, 4, 10, 3*time.Hour)
	db.fill(1, 1, 200, time.Hour)
	db.fill(2, 2, 200, 2*time.Hour)
	first := db.page(Request{First: 1, Last: 3, PageSize: 256})
	require.Equal(t, map[storage.VideoID][]int64{"1": sequence(1, 123), "2": sequence(1, 123), "3": sequence(1, 10)}, offsets(first.Changes))
	require.True(t, first.More)
	require.Equal(t, first.Changes[255].Time.Add(-db.Store.DB.ClockOffset), first.AsOf, "slot 2 is the unfinished slot that is furthest behind")

	for _, want := range []map[storage.VideoID][]int64{{"1": sequence(124, 210), "2": sequence(124, 210)}, {}} {
		before := db.now()
		first = db.page(after(first))
		require.Equal(t, want, offsets(first.Changes))
		require.False(t, first.More)
		require.WithinRange(t, first.AsOf, before.Add(-db.Store.DB.ClockOffset), db.now())
	}
	db.fill(1, 1, 300, time.Hour)
	require.True(t, first.AsOf.Equal(db.page(after(first)).AsOf), "the as-of does not go back")

	latest := db.page(Request{Start: Latest, Last: 1, PageSize: 12 * storage.Slots})
	require.Equal(t, map[storage.VideoID][]int64{"0": sequence(1, 10), "1": sequence(499, 510)}, offsets(latest.Changes))
}

// A consumer that starts at a given time must get every change acknowledged since, even if the change's transaction
// began earlier. Here the change at offset n is acknowledged at second n, and began up to 10 s before.
func TestStartTimeMissesNoChange(t *testing.T) { // R27
	t.Parallel()
	db := newDatabase(t)
	const slots, n = 8, 100
	db.fill(0, slots-1, n, 0)
	db.Exec("UPDATE changes SET changed_at = to_timestamp(1e9 + log_offset - (log_offset * slot) % 11)")
	for second := int64(-5); second < n+25; second += 7 {
		got := offsets(db.readAll(since(time.Unix(1e9+second, 0))).Changes)
		for slot := range slots {
			read := got[storage.VideoID(fmt.Sprint(slot))]
			first := n + 1 - int64(len(read))
			require.Equal(t, sequence(first, n), read)
			require.LessOrEqual(t, first, max(second, 1), "a change is missing")
			require.GreaterOrEqual(t, first, min(second-10-int64(math.Ceil(db.Store.DB.ClockOffset.Seconds())), n+1), "the start is too early")
		}
	}
}

func TestListOnSweptLog(t *testing.T) { // R27
	t.Parallel()
	db := newDatabase(t)
	unread := db.page(from(Oldest))
	db.fill(0, 1, 3, 5*time.Hour)
	db.sweep(4 * time.Hour)
	beforeLast := db.page(from(Oldest))
	db.fill(0, 1, 1, 3*time.Hour)
	read := db.page(after(beforeLast))
	oldest := read.Changes[0].Time.Add(maxWriteTime + db.Store.DB.ClockOffset)
	db.sweep(2 * time.Hour)

	for _, req := range []Request{after(unread), after(beforeLast), since(oldest.Add(-time.Microsecond))} {
		_, err := db.List(t.Context(), req)
		require.Equal(t, &storage.CursorExpiredError{Oldest: oldest}, err)
	}
	var empty []Page
	for _, req := range []Request{after(read), from(Oldest), from(Now), from(Latest), since(oldest)} {
		empty = append(empty, db.page(req))
	}
	db.fill(0, 0, 1, 0)
	want := map[storage.VideoID][]int64{"0": {5}}
	require.Equal(t, want, offsets(db.page(since(oldest)).Changes), "a quiet slot has no change as old as the start")
	for _, page := range empty {
		require.Empty(t, page.Changes)
		require.Equal(t, want, offsets(db.page(after(page)).Changes))
	}
}

// R27: the sweeper deletes 1,000 changes at a time, while a consumer reads only 256 per page. When unread changes
// are deleted, the consumer must get an error instead of a silent gap.
func TestSlowReaderGetsEveryChangeOrExpires(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	const n = 6000
	db.fill(0, 0, n, time.Hour)
	page := db.page(from(Oldest))
	db.startSweeper(time.Minute)
	expired := 0
	wait.Until(t, "the reader is at the end", func() bool {
		last := page.Changes[len(page.Changes)-1].Version
		if expired == 0 && db.Number("SELECT count(*) FROM changes WHERE log_offset = $1", last+1) > 0 {
			return false
		}
		db.AwaitSnapshot()
		next, err := db.List(t.Context(), after(page))
		if _, ok := errors.AsType[*storage.CursorExpiredError](err); ok {
			require.Zero(t, db.Number("SELECT count(*) FROM changes WHERE log_offset = $1", last+1))
			next, expired = db.page(from(Oldest)), expired+1
		} else {
			require.NoError(t, err)
			require.Equal(t, sequence(last+1, min(last+256, n)), offsets(next.Changes)["0"])
		}
		page = next
		return !page.More
	})
	require.Positive(t, expired)
}

func TestSweepDuringPageLosesNothing(t *testing.T) {
	t.Parallel()
	db, req := newDatabase(t), from(Oldest)
	db.fill(0, 0, 100, time.Hour)
	db.AwaitSnapshot()
	c, err := req.cursor()
	require.NoError(t, err)
	var page Page
	require.NoError(t, db.Store.DB.Snapshot(t.Context(), func(ctx context.Context, tx *sqldb.Tx) (err error) {
		tx.Queue("changes_read_origin") // takes the snapshot
		require.NoError(t, tx.Flush(ctx))
		db.sweep(time.Minute)
		page, err = (&snapshot{tx: tx, cursor: c}).page(ctx, req)
		return err
	}))
	require.Equal(t, sequence(1, 100), offsets(page.Changes)["0"])
}

func TestListRefusesDamagedOrForeignDatabase(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.fill(0, 0, 1, 0)
	req := after(db.page(from(Now)))
	db.fill(0, 0, 3, 0)
	backup := db.copyTables()
	for sql, want := range map[string]error{
		"DELETE FROM changes WHERE log_offset = 1": errMissingRows,
		"DELETE FROM changes WHERE log_offset = 3": errMissingRows,
		"DELETE FROM slots":                        errMissingRows,
		"DELETE FROM topology":                     errMissingRows,
		"UPDATE topology SET created_at = now()":   storage.ErrInvalidCursor,
	} {
		db.Exec(sql)
		_, err := db.List(t.Context(), req)
		require.ErrorIs(t, err, want, sql)
		backup()
	}
	require.Len(t, db.page(req).Changes, 3)
}

// export returns the output of "likewise export" by video and user. It calls between before each page.
func (db database) export(between func()) map[[2]string]string {
	db.Helper()
	var file bytes.Buffer
	db.AwaitSnapshot()
	require.NoError(db, transfer.Export(&file, "csv", func(last sqlstore.ListEntry) ([]sqlstore.ListEntry, error) {
		between()
		page, err := db.Store.ListAll(db.Context(), last)
		return page[:min(len(page), 200)], err
	}))
	lines, err := csv.NewReader(&file).ReadAll()
	require.NoError(db, err)
	reactions := map[[2]string]string{}
	for _, line := range lines[1:] {
		reactions[[2]string{line[1], line[0]}] = line[2]
	}
	return reactions
}

func (db database) aroundExport(export func()) (Page, error) {
	db.Helper()
	return AroundExport(db.Context(), db.Store.DB, func() error {
		export()
		return nil
	})
}

func TestExportAndCursorGiveExactCopy(t *testing.T) { // R27
	t.Parallel()
	db := newDatabase(t)
	random := storagetest.RandomSets(10, 100)
	write := func(n int) { storagetest.WriteMany(t, db.Store, n, func(int) storage.Set { return random() }) }
	var reactions map[[2]string]string
	follow := func(req Request) Request {
		end := db.now()
		wait.Until(t, "the copy has caught up", func() bool {
			page := db.readAll(req)
			for _, c := range page.Changes {
				key := [2]string{string(c.Video), string(c.User)}
				if reactions[key] = c.Reaction.String(); c.Reaction == storage.None {
					delete(reactions, key)
				}
			}
			req = after(page)
			return page.AsOf.After(end)
		})
		return req
	}
	write(1500)
	stop := storagetest.Load(t, db.Store, 4, 5*time.Millisecond, random)
	exported, err := db.aroundExport(func() { reactions = db.export(func() { write(100) }) })
	require.NoError(t, err)
	req := follow(after(exported))
	stop()
	follow(req)
	require.Equal(t, db.export(func() {}), reactions)
}

// BenchmarkList reads a whole log with the default and the largest page size. The goal is 50,000 changes a second.
func BenchmarkList(b *testing.B) {
	db := newDatabase(b)
	perSlot := storagetest.Size(200, 3907)
	db.fill(0, storage.Slots-1, perSlot, 0)
	for _, size := range []int{1000, 5000} {
		b.Run(fmt.Sprint("page=", size), func(b *testing.B) {
			read := 0
			for b.Loop() {
				for page := (Page{More: true}); page.More; read += len(page.Changes) {
					page = db.page(Request{Cursor: page.Cursor, Last: storage.Slots - 1, PageSize: size})
				}
			}
			require.Equal(b, b.N*perSlot*storage.Slots, read)
			b.ReportMetric(float64(read)/b.Elapsed().Seconds(), "changes/s")
		})
	}
}
