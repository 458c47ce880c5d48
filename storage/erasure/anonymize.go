package erasure

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likewise/storage"
	"likewise/storage/lists"
	"likewise/storage/sqldb"
)

const (
	// slotsPerStep is the number of slots after which the Job stores its progress.
	slotsPerStep = 16
	// deleteChunk bounds the time for which a deletion locks a head.
	deleteChunk = 512
	// logChunk is the number of changes that one statement reads.
	logChunk = 2048
	// projectionTimeout is how long the Job waits for the projection before it reports an error.
	projectionTimeout = time.Minute
)

// anonymize removes user ids from the next slots. An index of the log by user would slow down
// every write, so anonymize reads the whole log. All erasures at the highest step share that work.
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
		// A write or an import that was in flight during the request may have committed late.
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

// sweep commits statements in one round trip, so that a stopped node holds no lock. Then it pauses.
func (j *Job) sweep(ctx context.Context, queue func(*sqldb.Tx)) error {
	defer j.pause(ctx, time.Now())
	return j.store.Sweep(ctx, func(_ context.Context, tx *sqldb.Tx) error {
		queue(tx)
		return nil
	})
}

// logRange is the row of erasure_read_log.
type logRange struct{ Start, Needed, Head int64 }

// awaitConsumers returns the current range of a slot's log, after all consumers have read that range.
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
		if first = cmp.Or(first, current); current.Needed >= first.Head || !guardConsumers {
			return first, nil
		}
		storage.Sleep(ctx, 50*time.Millisecond)
	}
}
