// Package projection keeps the counter shards of slots that count asynchronously.
//
// A write to such a slot commits only the reaction and its change. A [Projector] reads
// the changes between the slot's cursor and its committed head. It commits the counter
// shards and the cursor together, so each change counts once. That transaction fails
// if the cursor has moved, so several projectors of one slot are harmless.
//
// A projector never locks a head. It takes its other locks in the round trip of its
// COMMIT, so the database releases them without another message from the process.
// [SetMode] switches a database between the modes.
package projection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/txn"
)

// maxChanges bounds the changes of one transaction.
const maxChanges = 8192

var (
	errCursorMoved = errors.New("another projector moved a cursor first")
	errLogGap      = errors.New("the table changes lacks rows that are not counted yet")
)

// backlog is the range of a slot's log that is not counted yet. It may be empty.
type backlog struct {
	Slot   storage.Slot
	Cursor int64
	AsOf   time.Time // of the cursor
	Head   int64
	// HeadAsOf becomes the cursor's as-of when the cursor reaches Head.
	HeadAsOf time.Time
}

// readBacklogs returns the backlogs of the given slots, if they are asynchronous. It adds
// every asynchronous slot whose cursor was not written within takeOverAfter.
func readBacklogs(ctx context.Context, store *sqldb.DB, slots []storage.Slot) ([]backlog, error) {
	return sqldb.Collect(ctx, store.Transact, pgx.RowToStructByPos[backlog], "projection_read_backlogs", slots, takeOverAfter.Seconds())
}

// step is the part of some backlogs that one transaction applies, as columns for SQL.
type step struct {
	slots    []storage.Slot
	from, to []int64
	asOf     []time.Time
	changes  int64
}

// nextStep takes an equal share of maxChanges from each backlog, and returns the rest.
func nextStep(backlogs []backlog) (s step, rest []backlog) {
	for _, b := range backlogs {
		to := min(b.Head, b.Cursor+maxChanges/int64(len(backlogs)))
		s.slots, s.from, s.to = append(s.slots, b.Slot), append(s.from, b.Cursor), append(s.to, to)
		s.changes += to - b.Cursor
		if b.Cursor = to; to == b.Head {
			s.asOf = append(s.asOf, b.HeadAsOf)
		} else {
			s.asOf, rest = append(s.asOf, b.AsOf), append(rest, b)
		}
	}
	return s, rest
}

// commit applies the step. It reads the changes in the transaction that counts them,
// because a failover between two transactions could lose these changes.
func (s step) commit(ctx context.Context, store *sqldb.DB) error {
	advanced := false
	err := store.Transact(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
		deltas, err := s.readDeltas(ctx, tx)
		if err != nil {
			return err
		}
		injectFault(ctx, store, s, deltas)
		tx.Queue("projection_lock_cursors", s.slots)
		tx.Queue("projection_advance_cursors", s.slots, s.from, s.to, s.asOf, len(s.slots)).Exec(func(pgconn.CommandTag) error {
			advanced = true
			return nil
		})
		txn.AddToCounterShards(tx, deltas)
		return nil
	})
	if state := sqlState(err); state == "40001" || (state == failedCondition && !advanced) {
		return errCursorMoved
	}
	return err
}

// readDeltas sums the step's changes for each counter shard.
func (s step) readDeltas(ctx context.Context, tx *sqldb.Tx) (map[storage.ShardKey]storage.Tally, error) {
	deltas := map[storage.ShardKey]storage.Tally{}
	if s.changes == 0 {
		return deltas, nil
	}
	var found int64
	var shard storage.ShardKey
	var previous, next storage.Reaction
	var n int64
	tx.Queue("projection_read_changes", s.slots, s.from, s.to).Query(sqldb.ForEach([]any{&shard.Video, &shard.Slot, &previous, &next, &n}, func() {
		deltas[shard] = deltas[shard].Plus(storage.Transition(previous, next).Times(n))
		found += n
	}))
	if err := tx.Flush(ctx); err != nil {
		return nil, err
	}
	if found != s.changes {
		return nil, fmt.Errorf("%w: found %d of %d", errLogGap, found, s.changes)
	}
	return deltas, nil
}

// failedCondition is the SQLSTATE of the cast by which a statement reports a violated condition.
const failedCondition = "22P02"

func sqlState(err error) string {
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		return pgErr.SQLState()
	}
	return ""
}

// damaged reports whether stored data caused an error: a change or a counter shard is
// missing, or a count would become negative (23514) or overflow (22003).
func damaged(err error) bool {
	return errors.Is(err, errLogGap) || slices.Contains([]string{failedCondition, "23514", "22003"}, sqlState(err))
}

// catchUp applies backlogs up to their heads, and reports the changes of each transaction.
// It splits a step that meets damaged data, so that only the damaged slots stay behind.
func catchUp(ctx context.Context, store *sqldb.DB, backlogs []backlog, applied func(changes int64)) error {
	for len(backlogs) > 0 {
		s, rest := nextStep(backlogs)
		err := s.commit(ctx, store)
		switch half := len(backlogs) / 2; {
		case damaged(err) && half > 0:
			return cmp.Or(catchUp(ctx, store, backlogs[:half], applied), catchUp(ctx, store, backlogs[half:], applied))
		case damaged(err):
			return fmt.Errorf(`slot %d: %w; "likewise reconcile --slots %[1]d" repairs wrong counts`, backlogs[0].Slot, err)
		case err != nil:
			return err
		}
		applied(s.changes)
		backlogs = rest
	}
	return nil
}
