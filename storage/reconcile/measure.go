// Package reconcile compares counter shards with the reaction rows, repairs the
// difference, and records each repair.
//
// [Reconciler.Measure] finds the difference, called drift, in one snapshot. A write changes rows and
// counts alike, so the drift stays constant under live writes. A short transaction can therefore add
// the correction later, without the slot's write lock. [Job] does this continuously.
package reconcile

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/sqldb"
)

const (
	// maxSnapshotRows is the number of reaction rows from which a video is recounted slot by slot, to keep
	// each snapshot short.
	maxSnapshotRows = 20_000
	// maxSnapshotChanges limits the change log entries that one snapshot reads to bring a large video's
	// recount up to date.
	maxSnapshotChanges = 20_000
)

// ErrIncomplete means that the database may lack rows, as during a restore. A recount could be wrong,
// so no count is repaired.
var ErrIncomplete = errors.New("the source is incomplete")

var (
	errLarge    = errors.New("the video is too large for one snapshot")
	errReplaced = fmt.Errorf("%w: the database was restarted or restored meanwhile", ErrIncomplete)
)

// Reconciler compares videos' stored counts with their reaction rows, and repairs wrong counts. It is
// safe for concurrent use.
type Reconciler struct {
	Store *sqldb.DB
	// Actor names the node or the administrator that repairs counts. The record of each repair stores this name.
	Actor string

	// pace, if set, is a rate limiter. It is called after each database snapshot with the number of rows read.
	pace func(ctx context.Context, rows int64) error
	// skipLarge makes a recount fail with errLarge if the video has too many reactions to read in one snapshot.
	skipLarge bool
}

// Report compares a video's stored counts with a recount of its reactions at one moment. The stored
// counts include the logged changes that asynchronous counting has yet to add.
type Report struct {
	Video   storage.VideoID `json:"video"`
	Stored  storage.Tally   `json:"stored"`
	Recount storage.Tally   `json:"recount"`
	// Drifts lists the wrong counter shards, even if their errors cancel out.
	Drifts []Drift `json:"drifts,omitempty"`

	identity string // changes when the database is restarted or restored
}

// Drift is a counter shard that differs from its reaction rows.
type Drift struct {
	CounterSlot storage.Slot  `json:"counter_slot"`
	Stored      storage.Tally `json:"stored"`
	Recount     storage.Tally `json:"recount"`
	// Cause is the likely reason for the wrong count, guessed from the stored and recounted values.
	Cause string `json:"cause"`

	repairs int64 // how often the shard had been repaired when it was measured
}

// shardSums holds a video's likes and dislikes for each counter shard, indexed by slot.
type shardSums [storage.Slots]storage.Tally

// measurement collects one video's stored counts and recount, from one database snapshot or several.
type measurement struct {
	Reconciler
	video    storage.VideoID
	identity string
	rowsRead int64 // in the current snapshot

	recount, stored shardSums
	exists          [storage.Slots]bool
	repairs         [storage.Slots]int64
}

// Measure compares a video's counter shards with its reaction rows, and changes nothing.
func (r Reconciler) Measure(ctx context.Context, video storage.VideoID) (Report, error) {
	m := &measurement{Reconciler: r, video: video}
	err := m.snapshot(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
		m.queueRows(tx, storage.AllSlots(), maxSnapshotRows)
		if err := tx.Flush(ctx); err != nil {
			return err
		}

		if m.rowsRead == maxSnapshotRows {
			return errLarge
		}
		return m.readStored(ctx, tx)
	})
	if errors.Is(err, errLarge) && !r.skipLarge {
		m = &measurement{Reconciler: r, video: video}
		err = m.countBySlot(ctx)
	}
	if err != nil {
		return Report{}, fmt.Errorf("measure %q: %w", video, err)
	}

	return m.report(), nil
}

// snapshot runs read in a new database snapshot. It returns errReplaced if the database was restarted
// or restored since the previous snapshot, because rows already counted may be lost.
func (m *measurement) snapshot(ctx context.Context, read func(context.Context, *sqldb.Tx) error) error {
	m.rowsRead = 0
	err := m.Store.Snapshot(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
		if err := read(ctx, tx); err != nil {
			return err
		}
		if err := tx.Flush(ctx); err != nil {
			return err
		}

		if m.identity != "" && m.identity != tx.Identity() {
			return errReplaced
		}
		m.identity = tx.Identity()
		return nil
	})

	if m.pace != nil {
		return errors.Join(err, m.pace(ctx, m.rowsRead))
	}
	return err
}

// countBySlot recounts a large video with one snapshot for each slot. It then adds the changes logged
// since, until one snapshot reaches the end of every slot's log. The recount is exact as of that
// snapshot.
func (m *measurement) countBySlot(ctx context.Context) error {
	var counted []int64 // for each slot, the first change that the recount lacks
	for _, slot := range storage.AllSlots() {
		err := m.snapshot(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
			m.queueRows(tx, []storage.Slot{slot}, math.MaxInt64)
			tx.Queue("reconcile_read_log_ends", []storage.Slot{slot}).Query(sqldb.AppendTo(&counted, pgx.RowTo[int64]))
			return checkSource(ctx, tx)
		})
		if err != nil {
			return err
		}
	}

	m.pace = nil // with a rate limit, the recount might never catch up with the change log
	for done := false; !done; {
		err := m.snapshot(ctx, func(ctx context.Context, tx *sqldb.Tx) (err error) {
			done, err = m.followLog(ctx, tx, counted)
			if err != nil || !done {
				return err
			}
			return m.readStored(ctx, tx)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// followLog adds newly logged changes to a video's recount. counted holds, for each slot, the first log
// offset that the recount lacks; followLog advances these offsets. It reports whether no change is left.
func (m *measurement) followLog(ctx context.Context, tx *sqldb.Tx, counted []int64) (done bool, err error) {
	var ends []int64
	tx.Queue("reconcile_read_log_ends", storage.AllSlots()).Query(sqldb.AppendTo(&ends, pgx.RowTo[int64]))
	if err := tx.Flush(ctx); err != nil || !guard.RecountLog {
		return true, err
	}

	ranges := make([]logRange, len(ends))
	left := int64(maxSnapshotChanges)
	for slot, end := range ends {
		to := min(end, counted[slot]+left)
		ranges[slot] = logRange{storage.Slot(slot), counted[slot], to}
		left -= to - counted[slot]
		counted[slot] = to
	}

	return left > 0, m.addChanges(ctx, tx, ranges, &m.recount)
}

func (m *measurement) queueRows(tx *sqldb.Tx, slots []storage.Slot, limit int64) {
	var slot, n int64
	var sum storage.Tally
	tx.Queue("reconcile_count_rows", m.video, slots, limit).Query(sqldb.ForEach([]any{&slot, &sum.Likes, &sum.Dislikes, &n}, func() {
		m.recount[slot] = m.recount[slot].Plus(sum)
		m.rowsRead += n
	}))
}

// readStored reads a video's counter shards and adds the logged changes that are not counted yet. If
// the sums differ from the video's reaction rows, a repair may follow. For that repair, it reads how
// often each shard was repaired before, and checks that no database restore is running.
func (m *measurement) readStored(ctx context.Context, tx *sqldb.Tx) error {
	var slot int64
	var sum storage.Tally
	var backlogs []logRange
	tx.Queue("reconcile_read_shards", m.video).Query(sqldb.ForEach([]any{&slot, &sum.Likes, &sum.Dislikes}, func() {
		m.stored[slot] = sum
		m.exists[slot] = true
	}))
	tx.Queue("reconcile_read_backlogs").Query(sqldb.AppendTo(&backlogs, pgx.RowToStructByPos[logRange]))
	if err := tx.Flush(ctx); err != nil {
		return err
	}

	if err := m.addChanges(ctx, tx, backlogs, &m.stored); err != nil || m.stored == m.recount {
		return err
	}

	for _, slot := range storage.AllSlots() {
		if m.stored[slot] != m.recount[slot] {
			tx.Queue("reconcile_read_repairs", m.video, slot).Query(sqldb.ForEach([]any{&m.repairs[slot]}, func() {}))
		}
	}
	return checkSource(ctx, tx)
}

// checkSource sends the statements queued in tx. It returns ErrIncomplete while the database is being
// restored, because a recount would then miss reactions and a repair would store a wrong count.
func checkSource(ctx context.Context, tx *sqldb.Tx) error {
	var problem string
	tx.Queue("reconcile_check_source").QueryRow(sqldb.ScanRow(&problem))
	if err := tx.Flush(ctx); err != nil || problem == "" || !guard.RepairSource {
		return err
	}
	return fmt.Errorf("%w: %s", ErrIncomplete, problem)
}

// logRange holds the changes of a slot from the offset From up to, and without, To.
type logRange struct {
	Slot     storage.Slot
	From, To int64
}

// addChanges adds the video's entries in the given change log ranges to sums. It fails if an entry of
// a range is missing.
func (m *measurement) addChanges(ctx context.Context, tx *sqldb.Tx, ranges []logRange, sums *shardSums) error {
	var slots, from, to []int64
	var missing, slot, n int64
	for _, r := range ranges {
		if r.From != r.To {
			slots = append(slots, int64(r.Slot))
			from = append(from, r.From)
			to = append(to, r.To)
			// From exceeds To if the log has lost its newest entries. These entries also count as missing.
			missing += max(r.To-r.From, r.From-r.To)
		}
	}
	if missing == 0 {
		return nil
	}
	m.rowsRead += missing

	var previous, next storage.Reaction
	tx.Queue("reconcile_sum_changes", m.video, slots, from, to).Query(sqldb.ForEach([]any{&slot, &previous, &next, &n}, func() {
		missing -= n
		if slot >= 0 {
			sums[slot] = sums[slot].Plus(storage.Transition(previous, next).Times(n))
		}
	}))

	if err := tx.Flush(ctx); err != nil || missing == 0 {
		return err
	}
	return fmt.Errorf("%w: the table changes lacks %d rows", ErrIncomplete, missing)
}

func (m *measurement) report() Report {
	var stored, recount storage.Tally
	for slot := range storage.Slots {
		stored = stored.Plus(m.stored[slot])
		recount = recount.Plus(m.recount[slot])
	}

	report := Report{Video: m.video, Stored: stored, Recount: recount, identity: m.identity}
	for _, slot := range storage.AllSlots() {
		d := Drift{CounterSlot: slot, Stored: m.stored[slot], Recount: m.recount[slot], repairs: m.repairs[slot]}
		if d.Stored != d.Recount {
			d.Cause = probableCause(d, m.exists[slot], stored == recount)
			report.Drifts = append(report.Drifts, d)
		}
	}
	return report
}

func probableCause(d Drift, shardExists, totalIsRight bool) string {
	switch surplus := d.Stored.Likes - d.Recount.Likes + d.Stored.Dislikes - d.Recount.Dislikes; {
	case totalIsRight:
		return "reactions counted in the wrong shard"
	case !shardExists:
		return "counter shard missing"
	case d.Recount == storage.Tally{}:
		return "counter shard without reactions"
	case surplus == 0:
		return "likes and dislikes swapped"
	case surplus > 0:
		return "reactions deleted or count raised"
	default:
		return "reactions inserted or count lowered"
	}
}
