package txn

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/sqldb"
)

// LookUp reports whether a transaction with an unknown outcome has committed. The transaction must
// have changed a reaction. LookUp first takes one of the transaction's slot locks, which guarantees
// that the transaction has ended. It then checks whether the slot's change log holds the transaction's
// first entry.
func (r *Runner) LookUp(ctx context.Context, att *Attempt) (bool, error) {
	att.shards = nil // discard the counts that the transaction returned, because its response may have been cut off

	ctx, cancel := context.WithTimeoutCause(ctx, r.db.Timeouts.Attempt, sqldb.ErrAttemptTimeout)
	defer cancel()

	conn, err := r.db.Acquire(ctx, r.db.Writes)
	if err != nil {
		return false, err
	}
	defer r.db.Release(ctx, conn)

	first := att.Plan.Changes[0]
	slots := []int64{int64(first.slot)}
	offsets := []int64{first.offset}
	texts, placement := r.db.SQL.ForSlots(slots...)

	var (
		locked, found int       // the numbers of locked slots and of log entries at the offset
		nextOffset    int64     // the end of the slot's change log
		writer        uuid.UUID // the attempt that wrote the log entry
	)
	batch := &pgx.Batch{}
	batch.Queue(r.db.SQL.Traits.Begin)
	if guard.LookUpUnderLock {
		batch.Queue(texts[sqldb.LockHeads], slots).Query(sqldb.ScanInto(&locked, nil, &nextOffset, nil, nil))
		batch.Queue(texts[sqldb.TouchHeads], slots)
	}
	batch.Queue(texts["read_attempts"], slots, offsets).Query(sqldb.ScanInto(&found, nil, &writer))
	r.db.Primary.Queue(batch, &att.identity)
	batch.Queue(sqldb.CommitSQL).Exec(sqldb.ExpectCommit(func() {}))
	r.db.SQL.Traits.QueueClock(batch, &att.committedAt)

	err = sqldb.Send(ctx, conn, batch)
	if err == nil && guard.LookUpUnderLock && locked == 0 {
		err = storage.ErrStaleMap
	}
	if sqldb.IsStalePlacement(err) {
		// The cached map from slots to regions is outdated. Drop it, so that the next try searches all regions.
		r.db.SQL.Invalidate(placement)
	}
	if err != nil {
		return false, fmt.Errorf("look up: %w", err)
	}

	if found == 0 && nextOffset > first.offset {
		return false, fmt.Errorf("look up: the changes at the offsets of attempt %s were deleted", att.ID)
	}
	return writer == att.ID, nil
}
