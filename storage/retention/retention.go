// Package retention deletes data that has expired. A [Sweeper] deletes old changes, old tombstones, expired
// idempotency records, old clears and empty counter shards. [VideoCleanup] removes the reactions of videos that were
// deleted long ago.
package retention

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
	"likewise/storage/sqldb"
)

// Config configures a Sweeper.
type Config struct {
	Changes    time.Duration `name:"changes-retention" default:"168h" placeholder:"DURATION" group:"Background jobs:" help:"Keep changes in the change log for this time, at least --max-deadline plus 10s."`
	Tombstones time.Duration `name:"tombstone-lifetime" default:"24h" placeholder:"DURATION" group:"Background jobs:" help:"Keep an undone reaction's version, a count of zero and the undo of a clear for this time. Keep it above --counts-max-stale and clients' retry time."`

	// Idempotency is the lifetime of new idempotency records. It is only used to report their age in
	// metrics: a record is deleted at the expiry time that is stored in it.
	Idempotency time.Duration `kong:"-"`

	Rate int `name:"sweep-rate" default:"50000" zero:"" max:"2147483647" placeholder:"N" group:"Background jobs:" help:"Delete at most this many expired rows a second. 0 turns it off."`

	// Slots returns the node's current slots.
	Slots func() []storage.Slot `kong:"-"`

	Log        *zap.Logger           `kong:"-"`
	Registerer prometheus.Registerer `kong:"-"` // may be nil
}

// table describes one kind of row that expires. Its SQL statements are retention_oldest_<name> and
// retention_delete_<name>.
type table struct {
	name      string
	relation  string // the table or index whose statistics estimate the number of rows
	lifetime  time.Duration
	keep      time.Duration // a row expires this long after its timestamp
	batch     int64
	locksHead bool
	isLog     bool // true for the change log, which is deleted in order of offset instead of time
}

// bounds is the range of a slot's rows that the sweeper may delete: offsets for the log, and times for
// the other tables.
type bounds struct {
	Slot                   storage.Slot
	FirstOffset, EndOffset int64
	From, Until            time.Time
}

// oldestRow describes the oldest row of a table in one slot.
type oldestRow struct {
	Slot    storage.Slot
	Overdue float64 // seconds since the row expired; negative if it has not expired yet
	Head    int64   // the next offset of the slot's change log; unused for other tables
}

// minPause separates batches of deletions, so that small batches do not constantly block a slot's
// writes or keep the disk busy.
const minPause = 5 * time.Millisecond

// maxTurn limits the time spent deleting from one table, so that its backlog does not delay the other
// tables and the metrics.
const maxTurn = 10 * time.Second

// Sweeper deletes expired rows from the slots of one node.
//
// A slot's home node sweeps it in small batches, oldest rows first. A cursor for each slot
// and kind of row lets the next batch skip the index entries of deleted rows. The sweeper
// sends a batch and its COMMIT in one round trip, so a stopped node holds no lock. Two
// sweepers of one slot are harmless.
//
// The sweeper reads the bounds of a range first, and passes them as parameters. With a bound
// from a subquery, CockroachDB would scan the whole slot.
type Sweeper struct {
	store  *sqldb.DB
	cfg    Config
	tables []table

	caughtUp bool // the last pass found no overdue row in the tables, so the metrics show no lag

	rows, age, lag *prometheus.GaugeVec
	deleted        *prometheus.CounterVec
	failures       prometheus.Counter
	batchSeconds   prometheus.Observer
}

// New returns a Sweeper.
func New(store *sqldb.DB, cfg Config) *Sweeper {
	metrics := promauto.With(cfg.Registerer)
	s := &Sweeper{
		store: store, cfg: cfg,
		tables: []table{
			{name: "changes", relation: "changes", lifetime: cfg.Changes, keep: cfg.Changes, batch: 1000, isLog: true},
			{name: "tombstones", relation: "reactions_tombstones", lifetime: cfg.Tombstones, keep: cfg.Tombstones, batch: 200, locksHead: true},
		},
		rows: metrics.NewGaugeVec(prometheus.GaugeOpts{
			Name: "likewise_retention_rows", Help: "Rows in all slots, as estimated by PostgreSQL's last VACUUM or ANALYZE.",
		}, []string{"table"}),
		age: metrics.NewGaugeVec(prometheus.GaugeOpts{
			Name: "likewise_retention_oldest_row_seconds", Help: "Age of the oldest row in this node's slots, before the last pass.",
		}, []string{"table"}),
		lag: metrics.NewGaugeVec(prometheus.GaugeOpts{
			Name: "likewise_retention_lag_seconds", Help: "How long the oldest row in this node's slots was overdue, before the last pass.",
		}, []string{"table"}),
		deleted: metrics.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_retention_deleted_total", Help: "Rows that this node has deleted.",
		}, []string{"table"}),
		failures: metrics.NewCounter(prometheus.CounterOpts{
			Name: "likewise_retention_failures_total", Help: "Passes of the sweeper that had an error.",
		}),
		batchSeconds: metrics.NewHistogram(prometheus.HistogramOpts{
			Name: "likewise_retention_batch_seconds", Help: "Duration of one transaction of the sweeper.",
		}),
	}

	if store.Dialect() == sqldb.PostgreSQL { // CockroachDB deletes these records by row-level TTL
		s.tables = append(s.tables, table{name: "idempotency", relation: "idempotency", lifetime: cfg.Idempotency, batch: 1000})
	}

	for i, t := range s.tables {
		s.tables[i].batch = min(t.batch, int64(cfg.Rate))
		s.lag.WithLabelValues(t.name)
		s.deleted.WithLabelValues(t.name)
	}
	return s
}

// Run deletes expired rows until ctx ends.
func (s *Sweeper) Run(ctx context.Context) {
	interval := max(time.Second, min(30*time.Second, s.cfg.Changes/10, s.cfg.Tombstones/10))
	failures := failurelog.New(s.cfg.Log,
		"deleting old rows failed: expired rows use disk space until an automatic retry succeeds", "deleting old rows works again")

	for ctx.Err() == nil {
		more, err := s.pass(ctx)
		if ctx.Err() != nil {
			return
		}

		failures.Record(err)
		if err != nil {
			s.failures.Inc()
		}

		if !more {
			storage.Sleep(ctx, interval)
		}
		if s.caughtUp && err == nil {
			s.awaitExpiry(ctx)
		}
	}
}

// awaitExpiry waits while the node is idle and no row has expired. After an error, it returns at once.
func (s *Sweeper) awaitExpiry(ctx context.Context) {
	for s.store.Heartbeat.Idle() {
		left, err := sqldb.Collect(ctx, s.store.Snapshot, pgx.RowTo[time.Duration],
			"retention_next_expiry", s.cfg.Changes.Seconds(), s.cfg.Tombstones.Seconds())
		if err != nil || left[0] <= 0 {
			return
		}

		s.store.Heartbeat.SleepWhileIdle(ctx, left[0])
	}
}

// pass deletes expired rows from each table. It reports whether expired rows are left.
func (s *Sweeper) pass(ctx context.Context) (more bool, failed error) {
	s.caughtUp = true
	for _, t := range s.tables {
		slots, err := s.findOverdue(ctx, t)
		if err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		s.caughtUp = s.caughtUp && len(slots) == 0

		left, err := s.sweepSlots(ctx, t, slots)
		more = more || len(left) > 0
		failed = cmp.Or(failed, err)
	}

	if slices.Contains(s.cfg.Slots(), 0) { // one node sweeps the counter shards and the clears of all slots
		failed = cmp.Or(failed, s.sweepShards(ctx), s.sweepClears(ctx, "clears"), s.sweepClears(ctx, "cleared_reactions"))
	}

	if s.caughtUp {
		return false, s.store.RecordPoll(failed)
	}
	return more, failed
}

// sweepSlots deletes batches of expired rows from the slots, round-robin. It starts no new round after
// a time limit, and returns the slots that may have more expired rows.
func (s *Sweeper) sweepSlots(ctx context.Context, t table, slots []oldestRow) (_ []oldestRow, failed error) {
	for began := time.Now(); len(slots) > 0 && time.Since(began) < maxTurn; {
		var unfinished []oldestRow
		for _, oldest := range slots {
			deleted, err := s.deleteBatch(ctx, t, oldest.Slot, oldest.Head)
			if err != nil { // one locked slot must not stop the others
				failed = fmt.Errorf("%s of slot %d: %w", t.name, oldest.Slot, err)
			}
			if deleted >= t.batch {
				unfinished = append(unfinished, oldest)
			}

			s.pause(ctx, deleted)
		}
		slots = unfinished
	}
	return slots, failed
}

// sweepClears deletes the expired rows from one of the two tables of clears. A clear's lifetime begins at its start, so
// its rows expire before its tombstones, and within the time that an erasure promises.
func (s *Sweeper) sweepClears(ctx context.Context, name string) error {
	batch := min(1000, s.cfg.Rate)

	for began := time.Now(); time.Since(began) < maxTurn; {
		deleted, err := sqldb.Collect(ctx, s.store.Transact, pgx.RowTo[int], "retention_delete_"+name, s.cfg.Tombstones.Seconds(), batch)
		if err != nil {
			return fmt.Errorf("delete old %s: %w", name, err)
		}
		if len(deleted) == 0 {
			break
		}

		s.deleted.WithLabelValues(name).Add(float64(len(deleted)))
		s.pause(ctx, int64(len(deleted)))
	}
	return nil
}

// pause waits after a batch, so that the deletions stay within Config.Rate.
func (s *Sweeper) pause(ctx context.Context, deleted int64) {
	storage.Sleep(ctx, max(minPause, time.Duration(deleted)*time.Second/time.Duration(s.cfg.Rate)))
}

// findOverdue returns the node's slots that have expired rows in table t. It also updates the metrics
// for that table's size and oldest row.
func (s *Sweeper) findOverdue(ctx context.Context, t table) (slots []oldestRow, err error) {
	var oldest []oldestRow
	var estimates []float64
	err = s.store.Snapshot(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
		all, err := t.readBounds(ctx, tx, s.cfg.Slots())
		if err != nil {
			return err
		}

		for _, b := range all {
			var start any = b.From
			if t.isLog {
				start = b.FirstOffset
			}
			tx.Queue("retention_oldest_"+t.name, b.Slot, start, t.keep.Seconds()).Query(sqldb.AppendTo(&oldest, pgx.RowToStructByPos[oldestRow]))
		}

		if s.store.Dialect() == sqldb.PostgreSQL {
			tx.Queue("retention_estimate_rows", t.relation).Query(sqldb.AppendTo(&estimates, pgx.RowTo[float64]))
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("find old %s: %w", t.name, err)
	}

	var age float64
	for _, row := range oldest {
		age = max(age, t.lifetime.Seconds()+row.Overdue)
		if row.Overdue >= 0 {
			slots = append(slots, row)
		}
	}

	s.age.WithLabelValues(t.name).Set(age)
	s.lag.WithLabelValues(t.name).Set(max(0, age-t.lifetime.Seconds()))
	if len(estimates) > 0 {
		s.rows.WithLabelValues(t.name).Set(estimates[0])
	}
	return slots, nil
}

// deleteBatch deletes a slot's oldest expired rows.
//
// In the change log, it deletes only offsets below head, the log's end as read in an earlier snapshot. That limit
// has two reasons. On CockroachDB, reading further would wait for uncommitted writes. And if the slot switches to
// asynchronous counting meanwhile, newer changes may still be uncounted and must stay.
func (s *Sweeper) deleteBatch(ctx context.Context, t table, slot storage.Slot, head int64) (n int64, err error) {
	defer prometheus.NewTimer(s.batchSeconds).ObserveDuration()

	err = s.store.Transact(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
		found, err := t.readBounds(ctx, tx, []storage.Slot{slot})
		if err != nil || len(found) == 0 {
			return err
		}

		b := found[0]
		args := []any{slot, b.From, b.Until, t.batch}
		if t.isLog {
			var end int64
			tx.Queue("retention_find_batch_end", slot, b.FirstOffset, min(b.EndOffset, head), b.Until, t.batch).
				QueryRow(sqldb.ScanRow(&end))
			if err := tx.Flush(ctx); err != nil {
				return err
			}
			args = []any{slot, b.FirstOffset, end}
		}

		if t.locksHead { // block the slot's writes, so that no row vanishes between a write's read and its update
			tx.Queue("lock_heads", []storage.Slot{slot})
		}
		tx.Queue("retention_delete_"+t.name, args...).QueryRow(sqldb.ScanRow(&n))
		return nil
	})
	if err != nil {
		return 0, err
	}

	s.deleted.WithLabelValues(t.name).Add(float64(n))
	return n, nil
}

// readBounds returns the range of rows that the sweeper may delete in each slot. Uncounted changes must stay, so it
// omits a slot if the row that says how far the slot's log is counted is missing, as during a restore.
func (t table) readBounds(ctx context.Context, tx *sqldb.Tx, slots []storage.Slot) (all []bounds, err error) {
	tx.Queue("retention_read_bounds", slots, "sweep_"+t.name, t.keep.Seconds()).Query(sqldb.AppendTo(&all, pgx.RowToStructByPos[bounds]))
	err = tx.Flush(ctx)
	return all, err
}
