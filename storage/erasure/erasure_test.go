package erasure

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
	"likewise/storage/storagetest/jobtest"
)

const person = "the-person"

func TestMain(m *testing.M) {
	jobtest.Main(m, func(ctx context.Context, store *sqlstore.Store) {
		go func() { _ = store.Run(ctx, ctx) }()
		fastJob(store).Run(ctx)
	})
}

func newJob(store *sqlstore.Store) *Job {
	return NewJob(store, func() bool { return true }, zap.NewExample(), zap.NewNop(), nil)
}

func fastJob(store *sqlstore.Store) *Job {
	job := newJob(store)
	job.pauseFactor = 0
	return job
}

type database struct {
	testing.TB
	url   string
	store *sqlstore.Store
	conn  *pgx.Conn
}

func newDatabase(tb testing.TB) database {
	url := storagetest.URL(tb)
	return database{tb, url, storagetest.Open(tb, url), storagetest.Conn(tb, url)}
}

func (db database) number(sql string) int { return int(jobtest.Number(db, db.conn, sql)) }

// like lets a user like the videos liked-0, liked-1 and so on. Some writes have an idempotency key.
func (db database) like(user string, videos int) {
	jobtest.WriteMany(db, db.store, videos, func(i int) storage.Set {
		set := jobtest.Set(fmt.Sprint("liked-", i), user, storage.Like)
		if i%4 == 0 {
			set.IdempotencyKey = "key"
		}
		return set
	})
}

func (db database) request(user storage.UserID) Receipt {
	receipt, err := Request(db.Context(), db.store, user, func(Receipt) {})
	require.NoError(db, err)
	return receipt
}

func (db database) awaitStep(step int64, receipts ...Receipt) {
	wait.Within(db, jobtest.Timeout(), fmt.Sprint("step ", step), func() bool {
		current, err := Progress(db.Context(), db.store, receipts)
		require.NoError(db, err)
		return current >= step
	})
}

// tablesWith searches every column of every table.
func (db database) tablesWith(text string) []string {
	rows, _ := db.conn.Query(db.Context(), "SELECT tablename::TEXT FROM pg_tables WHERE schemaname = 'public' ORDER BY 1")
	tables, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(db, err)
	return slices.DeleteFunc(tables, func(table string) bool {
		return db.number("SELECT count(*) FROM "+table+" AS t WHERE strpos(t::TEXT, '"+text+"') > 0") == 0
	})
}

// R55
func TestErasureCoversClosedVideosAndLateWritesButKeepsLaterReactions(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.like(person, 3)
	storagetest.Exec(t, db.conn, "INSERT INTO videos VALUES ('liked-0', 2, 1, now()), ('liked-1', 3, 1, now())")
	receipt := db.request(person)
	storagetest.Exec(t, db.conn, "UPDATE erasures SET step = 240") // as if the three likes had committed after the removal
	jobtest.Write(t, db.store, "later", person, storage.Like)
	jobtest.Run(t, fastJob(db.store).Run)
	db.awaitStep(complete, receipt)
	for _, table := range []string{"reactions", "changes"} {
		require.Equal(t, 1, db.number("SELECT count(*) FROM "+table+" WHERE user_id = '"+person+"'"), table)
	}
	require.Equal(t, 1, db.number("SELECT sum(likes) FROM counter_shards WHERE video_id = 'later'"))
}

// anonymizeUnprojected tries to anonymize an undo that no projector has counted.
// It cancels the attempt as soon as the job starts to wait for the projector.
func anonymizeUnprojected(t *testing.T) (database, error) {
	db := newDatabase(t)
	require.NoError(t, projection.SetMode(t.Context(), db.store.DB, projection.Async, func(int) {}))
	jobtest.Write(t, db.store, "cat", person, storage.Like)
	jobtest.Write(t, db.store, "cat", person, storage.None)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	job := fastJob(db.store)
	job.pollDelay = func(context.Context) { cancel() }
	return db, job.anonymizeSlot(ctx, int64(jobtest.Set("cat", person, 0).Slot), []string{person}, []string{"salt"})
}

// R55
func TestErasureWaitsForProjection(t *testing.T) {
	t.Parallel()
	db, err := anonymizeUnprojected(t)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, []string{"changes", "reactions"}, db.tablesWith(person))
	receipt := db.request(person)
	jobtest.Run(t, projection.New(db.store.DB, storage.AllSlots, zap.NewNop(), nil).Run)
	jobtest.Run(t, fastJob(db.store).Run)
	db.awaitStep(complete, receipt)
	require.Empty(t, db.tablesWith(person))
	require.Zero(t, jobtest.Drift(t, db.conn))
}

// R55
func TestRepeatFindsUserInEachTable(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	var log strings.Builder
	for _, table := range []string{"reactions", "changes", "idempotency", "none"} {
		db.like("only-"+table, 1)
		fmt.Fprintf(&log, "another line\n{\"receipt\":%q}\n", db.request(storage.UserID("only-"+table)))
	}
	storagetest.Exec(t, db.conn, `DELETE FROM erasures; DELETE FROM reactions WHERE user_id <> 'only-reactions';
		DELETE FROM changes WHERE user_id <> 'only-changes'; DELETE FROM idempotency WHERE user_id <> 'only-idempotency'`)
	receipts, unusable, err := ReadReceipts(t.Context(), db.store, strings.NewReader(log.String()+log.String()+log.String()[:70]))
	require.NoError(t, err)
	require.Equal(t, []int{18}, unusable)
	found, err := Repeat(t.Context(), db.store, receipts, func() {})
	require.NoError(t, err)
	require.Equal(t, 3, found)
	jobtest.Run(t, fastJob(db.store).Run)
	db.awaitStep(complete, receipts...)
	require.Empty(t, db.tablesWith("only-"))

	storagetest.Exec(t, db.conn, "UPDATE erasure_key SET secret = 'other'")
	_, unusable, err = ReadReceipts(t.Context(), db.store, strings.NewReader(log.String()))
	require.NoError(t, err)
	require.Len(t, unusable, 4)
}

// R55
func TestProgressIsDroppedAfterRestoreOrNewRequest(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	request := func() []record {
		records, err := readRecords(t.Context(), db.store, "erasure_read", []string{db.request(person).hash})
		require.NoError(t, err)
		return records
	}
	stepAfterSave := func(identity string, before []record) int {
		require.NoError(t, newJob(db.store).saveSteps(t.Context(), identity, before, []record{{Step: 0}}))
		return db.number("SELECT step FROM erasures")
	}
	first, second := request(), request()
	require.Equal(t, first[0].Salt, second[0].Salt)
	require.Equal(t, removing, stepAfterSave(db.store.Identity(), first))
	require.Equal(t, removing, stepAfterSave("before a restore", second))
	require.Zero(t, stepAfterSave(db.store.Identity(), second))
}

// R55: each phase of a large erasure runs at its normal pace.
func BenchmarkErasureDisturbsWrites(b *testing.B) {
	db := newDatabase(b)
	db.like(person, jobtest.Size(100_000, 1_000_000))
	receipt := db.request(person)
	measure := func(b *testing.B) {
		jobtest.Disturbance(b, db.store, jobtest.Random(100, 100_000), func() func() { return jobtest.Run(b, newJob(db.store).Run) })
	}
	b.Run("remove", measure)
	stop := jobtest.Run(b, fastJob(db.store).Run)
	db.awaitStep(0, receipt)
	stop()
	b.Run("anonymize", measure)
	require.Less(b, db.number("SELECT step FROM erasures"), complete, "the erasure ended before the measurement")
}

// Repeat finds no data of a user, and the user requests a new erasure at the same time.
func TestRepeatWithoutUserKeepsIncompleteErasure(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	require.NoError(t, save(t.Context(), db.store, db.request(person), ""))
	require.Equal(t, removing, db.number("SELECT step FROM erasures WHERE user_id = '"+person+"' AND salt <> ''"))
}
