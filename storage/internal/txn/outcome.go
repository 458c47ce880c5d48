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
func (a *Runner) LookUp(ctx context.Context, att *Attempt) (bool, error) {
	att.shards = nil // the values of an interrupted round trip may be incomplete
	ctx, cancel := context.WithTimeoutCause(ctx, a.db.Timeouts.Attempt, sqldb.ErrAttemptTimeout)
	defer cancel()
	conn, err := a.db.Acquire(ctx, a.db.Writes)
	if err != nil {
		return false, err
	}
	defer a.db.Release(ctx, conn)

	first := att.Plan.Changes[0]
	slots, offsets := []int64{int64(first.slot)}, []int64{first.offset}
	var next int64
	var writer uuid.UUID
	var locked, found int
	batch := &pgx.Batch{}
	batch.Queue(a.db.SQL.Traits.Begin)
	texts, placement := a.db.SQL.ForSlots(slots...)
	if guard.LookUpUnderLock {
		batch.Queue(texts[sqldb.LockHeads], slots).Query(sqldb.ScanInto(&locked, nil, &next, nil, nil))
		batch.Queue(texts[sqldb.TouchHeads], slots)
	}
	batch.Queue(texts["read_attempts"], slots, offsets).Query(sqldb.ScanInto(&found, nil, &writer))
	a.db.Primary.Queue(batch, &att.identity)
	batch.Queue(sqldb.CommitSQL).Exec(sqldb.ExpectCommit(func() {}))
	a.db.SQL.Traits.QueueClock(batch, &att.committedAt)
	err = sqldb.Send(ctx, conn, batch)
	if err == nil && guard.LookUpUnderLock && locked == 0 {
		err = storage.ErrStaleMap
	}
	if sqldb.IsStalePlacement(err) {
		a.db.SQL.Invalidate(placement) // rows have moved between regions, so the next look-up must not filter by region
	}
	if err != nil {
		return false, fmt.Errorf("look up: %w", err)
	}
	if found == 0 && next > first.offset {
		return false, fmt.Errorf("look up: the changes at the offsets of attempt %s were deleted", att.ID)
	}
	return writer == att.ID, nil
}
