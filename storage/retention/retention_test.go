package retention

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"pgregory.net/rapid"

	_ "likewise/e2e/harness/fixedseed"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) {
	storagetest.MainWithJob(m, func(ctx context.Context, store *sqlstore.Store) { newSweeper(store, atOnce).Run(ctx) })
}

const (
	// atOnce is a retention period so short that every row expires immediately.
	atOnce = time.Microsecond
	// defaultRate is the default of --sweep-rate.
	defaultRate = 50_000
)

func newSweeper(store *sqlstore.Store, lifetime time.Duration) *Sweeper {
	return New(store.DB, Config{Changes: lifetime, Tombstones: lifetime, Idempotency: lifetime, Rate: defaultRate, Slots: storage.AllSlots, Log: zap.NewNop()})
}

type database struct {
	*Sweeper
	storagetest.Database
}

func newDatabase(tb testing.TB, lifetime time.Duration, options ...storagetest.Option) database {
	tb.Helper()
	db := storagetest.NewDatabase(tb, append(options, func(c *sqlstore.Config) { c.Committer.KeyLifetime = lifetime })...)
	return database{newSweeper(db.Store, lifetime), db}
}

func (db database) sweep() {
	db.Helper()
	for more := true; more; {
		db.AwaitSnapshot()
		var err error
		more, err = db.pass(db.Context())
		require.NoError(db, err)
	}
}

// keyed returns a write with a new idempotency key.
func keyed(video, user string, desired storage.Reaction) storage.Set {
	set := storagetest.Set(video, user, desired)
	set.IdempotencyKey = rand.Text()
	return set
}

func (db database) likeAndUndo(ctx context.Context, user string) error {
	_, err := db.Store.Set(ctx, keyed("cat", user, storage.Like))
	if err == nil {
		_, err = db.Store.Set(ctx, keyed("cat", user, storage.None))
	}
	return err
}

// count returns the number of rows in each of the tables changes, reactions and idempotency.
func (db database) count() (rows [3]int) {
	db.Helper()
	for i, table := range []string{"changes", "reactions", "idempotency"} {
		rows[i] = db.Number("SELECT count(*) FROM " + table)
	}
	return rows
}

// R9, R23, R28
func TestOnlyOverdueRowsAreDeleted(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, time.Hour)
	require.NoError(t, db.likeAndUndo(t.Context(), "old"))
	db.Write("cat", "loyal", storage.Like)
	db.Exec(`UPDATE changes SET changed_at = now() - INTERVAL '2 hours'; UPDATE reactions SET updated_at = now() - INTERVAL '2 hours';
		UPDATE idempotency SET expires_at = now() - INTERVAL '1 hour'`)
	young := "young"
	for i := 0; storagetest.Set("cat", young, storage.None).Slot != storagetest.SlotOf("cat", "old"); i++ {
		young = fmt.Sprint(i)
	}
	require.NoError(t, db.likeAndUndo(t.Context(), young))
	// This change is old enough to expire, but must stay: deletion stops at the unexpired change before it in the
	// log.
	db.Exec("UPDATE changes SET changed_at = '2000-01-01' WHERE log_offset = 4")
	db.Exec("ANALYZE changes; ANALYZE reactions; ANALYZE idempotency")
	for i := range db.tables {
		// With one row per batch, a batch ends between rows with equal timestamps. The next batch must not skip such
		// a row.
		db.tables[i].batch = 1
	}

	db.sweep()
	for i, table := range db.tables {
		require.Equal(t, 2, db.count()[i], table.name)
		require.InDelta(t, []int{3, 1, 2}[i], testutil.ToFloat64(db.deleted.WithLabelValues(table.name)), 0, table.name)
		require.InDelta(t, 3600, testutil.ToFloat64(db.lag.WithLabelValues(table.name)), 60, table.name)
		if !storagetest.OnCockroachDB() {
			require.InDelta(t, []int{5, 2, 4}[i], testutil.ToFloat64(db.rows.WithLabelValues(table.name)), 0, table.name)
		}
	}
	db.sweep()
	require.Zero(t, testutil.ToFloat64(db.lag.WithLabelValues("changes")))
}

// sweepBacklog runs the sweeper while the change log holds an uncounted entry. It then counts that entry, and
// returns an error if the sweeper has deleted it. To provoke that error, set ahead: the sweeper then takes that many
// uncounted entries for counted.
func sweepBacklog(t *testing.T, ahead int) error {
	t.Helper()
	db := newDatabase(t, atOnce)
	db.Write("cat", "ann", storage.Like)
	require.NoError(t, projection.SetMode(t.Context(), db.store, projection.Async, func(int) {}))
	db.Write("cat", "ann", storage.None)
	const move = "UPDATE cursors SET next_offset = next_offset + %d WHERE name = 'counts'"
	db.Exec(fmt.Sprintf(move, ahead))
	db.sweep()
	db.Exec(fmt.Sprintf(move, -ahead))
	require.Equal(t, 1, db.count()[1], "the tombstone stays")
	require.Less(t, db.count()[0], 2, "the counted change is deleted")
	return projection.SetMode(t.Context(), db.store, projection.Sync, func(int) {})
}

// R28, R32
func TestUnprojectedChangesAndTheirTombstonesStay(t *testing.T) {
	t.Parallel()
	require.NoError(t, sweepBacklog(t, 0))
}

// R28, R32
func TestTombstoneStaysIfItsSlotBecomesAsynchronousDuringTheBatch(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads lock waits from pg_locks")
	db := newDatabase(t, atOnce)
	require.NoError(t, db.likeAndUndo(t.Context(), "ann"))
	db.Exec("BEGIN; SELECT 1 FROM slots FOR UPDATE")
	var swept errgroup.Group
	swept.Go(func() error { _, err := db.pass(t.Context()); return err })
	storagetest.UntilBlocking(t, db.Conn) // the sweeper has chosen the range to delete, and waits for the slot's lock
	db.Exec("UPDATE cursors SET as_of = now() - INTERVAL '1 hour' WHERE name = 'counts'; COMMIT")
	require.NoError(t, swept.Wait())
	require.Equal(t, 1, db.count()[1])
}

// R28
func TestMissingHeadKeepsOnlyItsOwnLog(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, atOnce)
	db.Write("cat", "ann", storage.Like)
	db.Write("cat", "bob", storage.Like)
	db.Exec("DELETE FROM slots WHERE slot = (SELECT min(slot) FROM changes)")
	db.sweep()
	require.Equal(t, 1, db.count()[0])
}

// R28, R50
func TestTimeOfNewestDeletedChangeNeverMovesBack(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, atOnce)
	require.NoError(t, db.likeAndUndo(t.Context(), "ann"))
	db.Exec("UPDATE changes SET changed_at = '2000-01-01' WHERE log_offset = 2")
	db.tables[0].batch = 1
	db.sweep()
	require.Equal(t, 3, db.Number("SELECT max(next_offset) FROM cursors WHERE name = 'sweep_changes' AND as_of > '2001-01-01'"))
}

// R28, R50
func TestEmptiedLogKeepsItsEnd(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, atOnce)
	require.NoError(t, db.likeAndUndo(t.Context(), "ann"))
	db.sweep()
	ends, err := sqldb.Collect(t.Context(), db.store.Snapshot, pgx.RowTo[int64], "reconcile_read_log_ends", []storage.Slot{storagetest.SlotOf("cat", "ann")})
	require.NoError(t, err)
	require.Equal(t, []int64{3}, ends)
}

// sweepDuringWrite sweeps a tombstone after a write has read it. It reports whether the tombstone is still there.
func sweepDuringWrite(t *testing.T, db database) bool {
	t.Helper()
	require.NoError(t, db.likeAndUndo(t.Context(), "ann"))
	db.AwaitSnapshot()
	db.Exec("BEGIN; SELECT 1 FROM slots FOR UPDATE") // as a write does
	if _, err := db.pass(t.Context()); err != nil {
		require.ErrorContains(t, err, "lock timeout")
	}
	return db.count()[1] == 1
}

// R23
func TestTombstoneStaysWhileItsHeadIsLocked(t *testing.T) {
	t.Parallel()
	require.True(t, sweepDuringWrite(t, newDatabase(t, atOnce, func(c *sqlstore.Config) { c.Timeouts.Lock = 50 * time.Millisecond })))
}

// R9
func TestRecordRenewedDuringItsDeletionStays(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "CockroachDB deletes idempotency records by row-level TTL")
	db := newDatabase(t, atOnce)
	require.NoError(t, db.likeAndUndo(t.Context(), "ann"))
	db.Exec("BEGIN; UPDATE idempotency SET expires_at = now() + INTERVAL '1 day' WHERE reaction = 1")
	storagetest.RunJob(t, db.Run)
	storagetest.UntilBlocking(t, db.Conn)
	db.Exec("COMMIT")
	wait.Until(t, "the batch has committed", func() bool { return db.count()[2] < 2 })
	require.Equal(t, 1, db.count()[2])
}

// R22
func TestVersionsRiseAcrossSweepsAtRandomMoments(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, atOnce)
	highest, swept := map[storage.UserID]int64{}, int64(0)
	rapid.Check(t, func(rt *rapid.T) {
		for range storagetest.Size(4, 100) {
			if rapid.Bool().Draw(rt, "sweep") {
				n, err := db.deleteBatch(t.Context(), db.tables[1], 0, 0)
				require.NoError(rt, err)
				swept += n
			}
			user := rapid.SampledFrom([]storage.UserID{"ann", "bob"}).Draw(rt, "user")
			result, err := db.Store.Set(t.Context(), storage.Set{Video: "cat", User: user, Desired: storage.Reaction(rapid.Int16Range(0, 2).Draw(rt, "reaction"))})
			require.NoError(rt, err)
			if result.Changed {
				require.Greater(rt, result.Version, highest[user])
				highest[user] = result.Version
			}
		}
	})
	require.Positive(t, swept)
	storagetest.Audit(t, db.URL)
}

// R28
func TestSweeperNeedsOnlyTheWriteRole(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it gives a role a password")

	db := newDatabase(t, atOnce)
	require.NoError(t, db.likeAndUndo(t.Context(), "ann"))
	require.NoError(t, db.Store.Schema.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions(), Roles: true}))
	migratedRoles, err := db.Store.Schema.Roles(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() { // roles belong to the server, so they outlive the test's database
		roles := strings.Join(migratedRoles, ", ")
		_, err := db.Conn.Exec(context.WithoutCancel(t.Context()), "DROP OWNED BY "+roles+"; DROP ROLE "+roles)
		require.NoError(t, err)
	})

	role := schema.RolePrefix(db.Conn.Config().Database, "") + sqldb.WriteRole
	db.Exec("ALTER ROLE " + role + " PASSWORD 'secret'")
	as, err := url.Parse(db.URL)
	require.NoError(t, err)
	as.User = url.UserPassword(role, "secret")
	db.store = storagetest.Open(t, as.String()).DB

	require.Zero(t, db.shardsAfterSweep())
	require.Zero(t, db.count())
}

// An idle node's sweeper sleeps until the next expiry. Each step makes another kind of row expire first.
func TestNextExpiryCoversEachKindOfRow(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "a node on CockroachDB is never idle")
	db := newDatabase(t, time.Hour)
	require.NoError(t, db.likeAndUndo(t.Context(), "ann"))

	for days, column := range []string{
		"changes SET changed_at", "reactions SET updated_at", "idempotency SET expires_at", "counter_shards SET updated_at",
	} {
		db.Exec("UPDATE "+column+" = now() - make_interval(days => $1)", days+1)

		left, err := sqldb.Collect(t.Context(), db.store.Snapshot, pgx.RowTo[time.Duration], "retention_next_expiry", 3600, 3600)
		require.NoError(t, err)
		require.InDelta(t, -24*(days+1), left[0].Hours(), 3, column)
	}
}
