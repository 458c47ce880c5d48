package erasure

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likewise/storage/guard"
	"likewise/storage/lists"
	"likewise/storage/sqldb"
)

const (
	// slotsPerStep is how many slots are cleared of an erased user's id before the progress is stored.
	slotsPerStep = 16
	// deleteChunk limits the rows of one DELETE, because its transaction blocks all writes to the slot.
	deleteChunk = 512
	// logChunk is the number of change log entries that one statement searches for erased users.
	logChunk = 2048
	// projectionTimeout limits an erasure's wait for the projector, the job that adds logged changes to
	// the counts.
	projectionTimeout = time.Minute
)

// anonymize removes the ids of erased users from the next few slots. It scans each slot's whole change
// log, because an index by user would slow down every write. It handles only the users whose erasure
// has advanced furthest, all in one scan.
func (j *Job) anonymize(ctx context.Context, pending []record) error {
	if err := j.store.CheckSweep(ctx); err != nil {
		return err
	}
	var users, salts []string
	first, end := pending[0].Step, min(pending[0].Step+slotsPerStep, complete)
	for _, r := range pending {
		if r.Step == first {
			users, salts = append(users, string(r.User)), append(salts, r.Salt)
		}
	}
	for slot := first; slot < end; slot++ {
		if err := j.anonymizeSlot(ctx, slot, users, salts); err != nil {
			return fmt.Errorf("slot %d: %w", slot, err)
		}
	}
	for i, r := range pending[:len(users)] {
		// A write or import that was in flight during the erasure request may have committed since. If it left
		// a reaction, the erasure starts again.
		late, err := lists.ByUser(ctx, j.store, r.User, lists.Entry{UpdatedAt: r.Cutoff}, 1)
		if err != nil {
			return err
		}
		if pending[i].Step = end; len(late) > 0 {
			pending[i].Step = removing
		}
	}
	return nil
}

func (j *Job) anonymizeSlot(ctx context.Context, slot int64, users, salts []string) error {
	log, err := j.awaitConsumers(ctx, slot)
	for more := true; more && err == nil; {
		more = false
		checkFull := func(tag pgconn.CommandTag) error { //nolint:unparam // the signature of a pgx callback
			more = more || tag.RowsAffected() == deleteChunk
			return nil
		}
		err = j.sweep(ctx, func(tx *sqldb.Tx) {
			tx.Queue("lock_heads", []int64{slot})
			tx.Queue("erasure_delete_tombstones", slot, users, log.Head, deleteChunk).Exec(checkFull)
			tx.Queue("erasure_delete_idempotency", slot, users, deleteChunk).Exec(checkFull)
		})
	}
	for from := log.Start; from < log.Head && err == nil; from += logChunk {
		err = j.sweep(ctx, func(tx *sqldb.Tx) {
			tx.Queue("erasure_anonymize_changes", slot, from, min(from+logChunk, log.Head), users, salts)
		})
	}
	return err
}

// sweep runs the statements that queue adds, and sends COMMIT in the same round trip, so a node that
// freezes holds no lock. It then pauses, to leave the database time for clients' writes.
func (j *Job) sweep(ctx context.Context, queue func(*sqldb.Tx)) error {
	defer j.pause(ctx, time.Now())
	return j.store.Sweep(ctx, func(_ context.Context, tx *sqldb.Tx) error {
		queue(tx)
		return nil
	})
}

// logRange holds offsets in a slot's change log: its start, the first change that a consumer still
// needs, and its end.
type logRange struct{ Start, Needed, Head int64 }

// awaitConsumers returns the current range of a slot's change log. It first waits until the log's
// consumers, such as asynchronous counting, have read that range.
func (j *Job) awaitConsumers(ctx context.Context, slot int64) (first logRange, err error) {
	ctx, cancel := context.WithTimeout(ctx, projectionTimeout)
	defer cancel()
	for {
		var current logRange
		err := j.store.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
			tx.Queue("erasure_read_log", slot).QueryRow(func(row pgx.Row) error { return row.Scan(&current.Start, &current.Needed, &current.Head) })
			return nil
		})
		if err != nil {
			return first, fmt.Errorf("wait for the projection: %w", err)
		}
		if first = cmp.Or(first, current); current.Needed >= first.Head || !guard.ErasureWaits {
			return first, nil
		}
		j.pollDelay(ctx)
	}
}
