package erasure

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/retention"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

const person = "the-person"

func TestMain(m *testing.M) {
	storagetest.MainWithJob(m, func(ctx context.Context, store *sqlstore.Store) {
		go func() { _ = store.Run(ctx, ctx) }()
		fastJob(store).Run(ctx)
	})
}

func newJob(store *sqlstore.Store) *Job {
	return NewJob(Eraser{Store: store, Retention: time.Hour}, func() bool { return true }, zap.NewExample(), zap.NewNop(), nil)
}

func fastJob(store *sqlstore.Store) *Job {
	job := newJob(store)
	job.pauseFactor = 0
	return job
}

type database struct{ storagetest.Database }

func newDatabase(tb testing.TB) database { return database{storagetest.NewDatabase(tb)} }

// like lets a user like the videos liked-0, liked-1 and so on. Some writes have an idempotency key.
func (db database) like(user string, videos int) {
	storagetest.WriteMany(db, db.Store, videos, func(i int) storage.Set {
		set := storagetest.Set(fmt.Sprint("liked-", i), user, storage.Like)
		if i%4 == 0 {
			set.IdempotencyKey = "key"
		}
		return set
	})
}

func (db database) request(user storage.UserID) Receipt {
	receipts, err := Request(db.Context(), db.Store.DB, user, func(Receipt) {})
	require.NoError(db, err)
	return receipts[0]
}

func (db database) erase(keep time.Duration) Result {
	result, err := Eraser{Store: db.Store, Retention: keep}.Erase(db.Context(), person, func(Receipt) {})
	require.NoError(db, err)
	return result
}

func (db database) await(receipts ...Receipt) {
	wait.Within(db, storagetest.JobTimeout(), "the erasures are complete", func() bool {
		incomplete, _, err := Progress(db.Context(), db.Store.DB, receipts)
		require.NoError(db, err)
		return incomplete == 0
	})
}

func (db database) pass() { require.NoError(db, fastJob(db.Store).pass(db.Context())) }

func (db database) likes() int { return db.Number("SELECT count(*) FROM reactions WHERE reaction = 1") }

// tablesWithID searches every column of every table for the erased user's id.
func (db database) tablesWithID() []string {
	rows, _ := db.Conn.Query(db.Context(), "SELECT tablename::TEXT FROM pg_tables WHERE schemaname = 'likewise' ORDER BY 1")
	tables, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(db, err)
	return slices.DeleteFunc(tables, func(table string) bool {
		return db.Number("SELECT count(*) FROM "+table+" AS t WHERE strpos(t::TEXT, '"+person+"') > 0") == 0
	})
}

func TestEraseUndoesNothingUntilReceiptIsKept(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.like(person, 1)
	job := fastJob(db.Store)
	job.eraser.Keep = func(Receipt) error { return syscall.ENOSPC }

	_, err := job.eraser.Erase(t.Context(), person, func(Receipt) {})
	require.ErrorIs(t, err, storage.ErrOutcomeUnknown)
	require.ErrorIs(t, job.pass(t.Context()), syscall.ENOSPC)
	require.Equal(t, 1, db.likes())
}

// R55
func TestEraseUndoesEveryReactionAndKeepsLaterLike(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.like(person, undoChunk+2)
	db.Exec(`INSERT INTO videos VALUES ('liked-0', 2, 1, now()), ('liked-1', 3, 1, now());
		UPDATE reactions SET updated_at = now() + INTERVAL '1 year' WHERE video_id = 'liked-2'`)
	db.erase(time.Hour)
	require.Zero(t, db.likes())
	require.True(t, db.Write("liked-3", person, storage.Like).Changed)
	db.pass()
	require.Equal(t, 1, db.likes())
	require.Zero(t, db.Drift())
	require.Equal(t, undoChunk+2, db.Number(fmt.Sprint("SELECT count(*) FROM changes WHERE cause = ", storage.CauseErasure)))
}

// R55
func TestErasureWaitsForWriteInFlight(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads lock waits from pg_locks")
	for name, erase := range map[string]func(database){
		"request": func(db database) { db.erase(time.Hour) },
		"job":     func(db database) { db.request(person); db.pass() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newDatabase(t)
			db.Exec(`BEGIN; SELECT 1 FROM slots WHERE slot = 7 FOR UPDATE;
				INSERT INTO reactions VALUES (7, 'cat', '` + person + `', 1, 1, 7, now()); INSERT INTO counter_shards VALUES ('cat', 7, 1, 0, 1, now())`)
			done := make(chan struct{})
			go func() { defer close(done); erase(db) }()
			wait.Until(t, "the erasure waits or ends", func() bool {
				return db.Number("SELECT (SELECT count(*) FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))) + count(*) FROM erasures WHERE user_id = ''") > 0
			})
			db.Exec("COMMIT")
			<-done
			require.Zero(t, db.likes())
		})
	}
}

// R55
func TestEraseAndRepeatCoverMergedIDsUntilTheirMerge(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	// The likes stay with the old ids, as in a backup from before the merges.
	merge := func(from, to storage.UserID) {
		db.like(string(from), 1)
		require.NoError(t, RecordMerge(t.Context(), db.Store.DB, from, to))
	}
	merge(person, "oldest")
	merge("oldest", "old")
	merge("old", person)
	merge("later", "old")
	db.Write("later", "old", storage.Like)

	receipts, err := Request(t.Context(), db.Store.DB, person, func(Receipt) {
		if db.likes() == 5 { // only once
			merge("concurrent", person)
		}
	})
	require.NoError(t, err)
	require.Len(t, receipts, 4)
	require.Equal(t, 1, db.Number("SELECT count(sealed_id) FROM likewise_merges"), "only the id that is not erased stays")

	db.Exec("DELETE FROM erasures; DELETE FROM likewise_merges") // the restore
	db.AwaitSnapshot()
	_, err = Repeat(t.Context(), db.Store, receipts, func() {})
	require.NoError(t, err)
	db.pass()
	require.Equal(t, 2, db.likes())
	require.Equal(t, 2, db.Number("SELECT count(*) FROM reactions WHERE reaction = 1 AND 'later' IN (user_id, video_id)"))

	// Erase needs neither the job nor a search, even after an interrupted call.
	merge("interrupted", person)
	db.request(person)
	merge("first", "second")
	merge("second", person)
	db.Write("later", "second", storage.Like)
	db.erase(time.Hour)
	require.Equal(t, 3, db.likes())
	require.Zero(t, db.Number("SELECT count(*) FROM erasures WHERE user_id <> ''"))
}

// R55
func TestRestartUndoesOnlyReactionsBeforeCutoff(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.erase(time.Hour)
	db.like(person, 3)
	db.Exec("UPDATE reactions SET updated_at = '2020-01-01' WHERE video_id = 'liked-0'")
	require.NoError(t, Restart(t.Context(), db.Store.DB, person))
	db.pass()
	require.Equal(t, 2, db.likes())
}

// R55
func TestRetentionDeletesErasedID(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.like(person, 5)
	db.Write("liked-1", person, storage.None)
	db.erase(24 * time.Hour)
	require.Equal(t, []string{"changes", "idempotency", "reactions"}, db.tablesWithID())
	require.Equal(t, 10, db.Number("SELECT count(*) FROM changes WHERE user_id = '"+person+"'"), "a pseudonym could be reversed")
	db.Exec(`UPDATE changes SET changed_at = changed_at - INTERVAL '24 hours';
		UPDATE reactions SET updated_at = updated_at - INTERVAL '24 hours'; UPDATE idempotency SET expires_at = expires_at - INTERVAL '24 hours'`)
	if storagetest.OnCockroachDB() {
		db.Exec("DELETE FROM idempotency WHERE expires_at <= now()") // as the row-level TTL does within hours
	}
	db.AwaitSnapshot()
	storagetest.RunJob(t, retention.New(db.Store.DB, retention.Config{
		Changes: 24 * time.Hour, Tombstones: 24 * time.Hour, Rate: 1000, Slots: storage.AllSlots, Log: zap.NewNop(),
	}).Run)
	wait.Until(t, "no table holds the id", func() bool { return len(db.tablesWithID()) == 0 })
}

// R55
func TestEraseSaysHowLongIDStays(t *testing.T) {
	t.Parallel()
	const month = 30 * 24 * time.Hour
	db := newDatabase(t)
	result := db.erase(month)
	require.Empty(t, result.Warning)
	require.Equal(t, month, result.RetainedUntil.Sub(result.Cutoff).Truncate(24*time.Hour))
	require.Contains(t, db.erase(month+time.Hour).Warning, "more than 30 days")
	result = db.erase(0)
	require.Nil(t, result.RetainedUntil)
	require.Contains(t, result.Warning, "old rows are not deleted")
}

// R55
func TestRepeatFindsUserInEachTable(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	// A client could get a forged erasure receipt into the application log, for example through the HTTP Origin
	// header.
	forged := "\n" + receiptPrefix + " " + Receipt{"00000000", strings.Repeat("0", 32), time.Now()}.String()
	var log strings.Builder
	for _, table := range []string{"reactions", "changes", "idempotency", "none"} {
		db.like("only-"+table, 1)
		fmt.Fprintf(&log, "another line\n{\"receipt\":%q}\n", db.request(storage.UserID("only-"+table)))
	}
	db.Exec(`DELETE FROM erasures; DELETE FROM reactions WHERE user_id <> 'only-reactions';
		DELETE FROM changes WHERE user_id <> 'only-changes'; DELETE FROM idempotency WHERE user_id <> 'only-idempotency'`)
	receipts, damaged, err := ReadReceipts(t.Context(), db.Store.DB, strings.NewReader(log.String()+log.String()+log.String()[:70]+forged))
	require.NoError(t, err)
	require.Equal(t, []int{18}, damaged)
	db.AwaitSnapshot()
	found, err := Repeat(t.Context(), db.Store, receipts, func() {})
	require.NoError(t, err)
	require.Equal(t, 3, found)
	db.pass()
	db.await(receipts...)
	require.Zero(t, db.likes())
}

// R55
func TestErasureStaysIncompleteAfterRestoreOrNewRequest(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	requestRow := func() record {
		_, rows, err := request(t.Context(), db.Store.DB, person, func(Receipt) {})
		require.NoError(t, err)
		return rows[0]
	}
	complete := func(r record) record {
		r, err := Eraser{Store: db.Store}.complete(t.Context(), r, db.Store.Identity())
		require.NoError(t, err)
		return r
	}
	old := storagetest.Set("old", person, storage.Like)
	require.NoError(t, db.Store.SetAll(t.Context(), old)[0].Err)
	first, second := requestRow(), requestRow()
	require.EqualValues(t, person, complete(first).User)
	require.Equal(t, first.DueAt, second.DueAt, "a new request must not postpone the erasure")
	_, err := Eraser{Store: db.Store}.complete(t.Context(), second, "before a restore")
	require.ErrorContains(t, err, "restored")
	require.NoError(t, Restart(t.Context(), db.Store.DB, person))
	require.EqualValues(t, person, complete(second).User)

	// The requests overlapped and have all ended, but the job still has work.
	require.ErrorAs(t, db.Store.SetAll(t.Context(), old)[0].Err, new(*storage.OverloadedError), "the job will undo this like")
	db.Write("new", person, storage.Like)
	require.False(t, db.Write("new", person, storage.Like).Changed)
	db.pass()
	require.Equal(t, 1, db.likes(), "a like after the last request must stay")
}

// R55: measures how much clients' writes slow down while the background job erases a user with many reactions.
func BenchmarkErasureDisturbsWrites(b *testing.B) {
	db := newDatabase(b)
	db.like(person, storagetest.Size(100_000, 1_000_000))
	db.request(person)
	storagetest.Disturbance(b, db.Store, storagetest.RandomSets(100, 100_000), func() func() { return storagetest.RunJob(b, newJob(db.Store).Run) })
	require.Equal(b, 1, db.Number("SELECT count(*) FROM erasures WHERE user_id <> ''"), "the erasure ended before the measurement")
}

// Repeat marks a logged erasure as complete if it finds no data of the user. If the user requests a new erasure at
// the same time, that new erasure must stay incomplete.
func TestRepeatWithoutUserKeepsIncompleteErasure(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	require.NoError(t, requestAgain(t.Context(), db.Store.DB, db.request(person), ""))
	require.Contains(t, db.tablesWithID(), "erasures")
}
