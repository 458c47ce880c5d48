// Package projection updates counts from the change log, for slots that count asynchronously.
//
// A write to such a slot commits only the reaction and its log entry. A [Projector] reads the log from
// the slot's cursor (the first uncounted change) to its head (the end of the log). It commits the
// counter shards and the cursor together, so each change counts once. That transaction fails if the
// cursor has moved, so several projectors of one slot are harmless.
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
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

// maxChanges limits the change log entries that one transaction adds to the counts.
const maxChanges = 8192

var (
	errCursorMoved = errors.New("another projector moved a cursor first")
	errLogGap      = errors.New("the table changes lacks rows that are not counted yet")
)

// backlog is the range of a slot's log that is not counted yet. It may be empty.
type backlog struct {
	Slot   storage.Slot
	Cursor int64
	AsOf   time.Time // the slot's counts are complete up to this time
	Head   int64
	// HeadAsOf is the value that AsOf gets once the slot's change log is counted up to the offset Head.
	HeadAsOf time.Time
}

// readBacklogs returns the uncounted range of the change log for each given slot that counts asynchronously.
// It also returns other such slots that no node has processed recently, so that this node can take them over.
func readBacklogs(ctx context.Context, store *sqldb.DB, slots []storage.Slot) ([]backlog, error) {
	return sqldb.Collect(ctx, store.Transact, pgx.RowToStructByPos[backlog],
		"projection_read_backlogs", slots, store.SQL.Traits.TakeOverAfter.Seconds())
}

// step holds the change log ranges that one transaction adds to the counts, as parallel arrays for
// SQL.
type step struct {
	slots    []storage.Slot
	from, to []int64
	asOf     []time.Time
	changes  int64
}

// nextStep selects the logged changes that the next transaction adds to the counts. Each slot gets an
// equal share of the transaction's size limit. rest holds the changes that did not fit.
func nextStep(backlogs []backlog) (s step, rest []backlog) {
	for _, b := range backlogs {
		to := min(b.Head, b.Cursor+maxChanges/int64(len(backlogs)))
		s.slots = append(s.slots, b.Slot)
		s.from = append(s.from, b.Cursor)
		s.to = append(s.to, to)
		s.changes += to - b.Cursor

		if to == b.Head {
			s.asOf = append(s.asOf, b.HeadAsOf)
			continue
		}

		s.asOf = append(s.asOf, b.AsOf)
		b.Cursor = to
		rest = append(rest, b)
	}
	return s, rest
}

// commit reads the change log ranges in s and adds them to the counts, in one transaction. With two
// transactions, a failover between them could lose reactions that the second transaction would still count.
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

	if state := sqldb.SQLState(err); state == "40001" || (state == failedCondition && !advanced) {
		return errCursorMoved
	}
	return err
}

// readDeltas reads the change log ranges of s, and sums the changes for each counter shard.
func (s step) readDeltas(ctx context.Context, tx *sqldb.Tx) (map[storage.ShardKey]storage.Tally, error) {
	deltas := map[storage.ShardKey]storage.Tally{}
	if s.changes == 0 {
		return deltas, nil
	}

	var found int64
	var shard storage.ShardKey
	var previous, next storage.Reaction
	var n int64
	columns := []any{&shard.Video, &shard.Slot, &previous, &next, &n}
	tx.Queue("projection_read_changes", s.slots, s.from, s.to).Query(sqldb.ForEach(columns, func() {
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

// failedCondition is the SQLSTATE of an invalid cast. Statements fail a cast on purpose, to abort the
// transaction when a precondition does not hold.
const failedCondition = "22P02"

// damaged reports whether stored data caused an error: a change or a counter shard is
// missing, or a count would become negative (23514) or overflow (22003).
func damaged(err error) bool {
	return errors.Is(err, errLogGap) || slices.Contains([]string{failedCondition, "23514", "22003"}, sqldb.SQLState(err))
}

// catchUp adds all changes in backlogs to the counts, and reports how many each transaction added. It
// splits a transaction that fails on damaged data, so that only the damaged slots stay behind.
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
