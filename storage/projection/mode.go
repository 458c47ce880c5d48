package projection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v5"

	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

// Mode says whether a slot's counts are updated with each write, or later in the background.
type Mode string

// The counting modes.
const (
	Sync  Mode = "sync"  // in the transaction of the write
	Async Mode = "async" // later, in a transaction of the projector
)

const (
	// maxChangesUnderLock limits the pending changes that SetMode adds to the counts while it blocks a
	// slot's writes.
	maxChangesUnderLock = 1000
	// switchTimeout limits how long SetMode retries one slot.
	switchTimeout = 30 * time.Second
)

var (
	errLongBacklog  = errors.New("the projection is too far behind")
	errCursorLocked = errors.New("another transaction holds the slot's row in the table cursors")
)

// Lag returns how many slots count asynchronously, and how far the slowest of these slots is behind its log.
func Lag(ctx context.Context, store *sqldb.DB) (slots int, lag time.Duration, _ error) {
	backlogs, err := readBacklogs(ctx, store, storage.AllSlots())
	if err != nil {
		return 0, 0, err
	}

	for _, b := range backlogs {
		lag = max(lag, b.HeadAsOf.Sub(b.AsOf))
	}
	return len(backlogs), lag, nil
}

// SetMode switches all slots to synchronous or asynchronous counting, one by one, while nodes serve.
// It calls progress with the number of finished slots. After an error, the slots may have different
// modes. Counts stay correct then, and another call continues the switch.
func SetMode(ctx context.Context, store *sqldb.DB, mode Mode, progress func(slots int)) error {
	if mode != Sync && mode != Async {
		return fmt.Errorf("counting mode: want sync or async, have %q", mode)
	}

	for slot := range storage.Slot(storage.Slots) {
		_, err := backoff.Retry(ctx, func() (struct{}, error) {
			err := switchSlot(ctx, store, slot, mode)
			if damaged(err) || sqldb.SQLState(err) == "42501" { // insufficient_privilege
				err = backoff.Permanent(err)
			}
			return struct{}{}, err
		}, backoff.WithBackOff(backoff.NewConstantBackOff(10*time.Millisecond)), backoff.WithMaxElapsedTime(switchTimeout))
		if err != nil {
			return fmt.Errorf("switch slot %d to %s: %w", slot, mode, err)
		}

		progress(int(slot) + 1)
	}

	return CheckMode(ctx, store, mode) // another switch may have run concurrently
}

// ErrOtherMode means that some slots do not have the expected counting mode, Sync or Async.
var ErrOtherMode = errors.New("this database has another mode")

// CheckMode returns ErrOtherMode unless all slots have the mode.
func CheckMode(ctx context.Context, store *sqldb.DB, mode Mode) error {
	async, _, err := Lag(ctx, store)
	if err != nil {
		return err
	}

	if mode == Async && async < storage.Slots || mode != Async && async > 0 {
		return fmt.Errorf("%w: %d of %d slots are async", ErrOtherMode, async, storage.Slots)
	}
	return nil
}

// switchSlot tries to switch one slot to synchronous or asynchronous counting. If many logged changes are still
// uncounted, it only counts them, without blocking writes. It then returns an error, so that the caller retries.
func switchSlot(ctx context.Context, store *sqldb.DB, slot storage.Slot, mode Mode) error {
	err := store.Transact(ctx, func(ctx context.Context, tx *sqldb.Tx) error { return switchLocked(ctx, tx, slot, mode) })
	if !errors.Is(err, errLongBacklog) {
		return err
	}

	backlogs, err := readBacklogs(ctx, store, []storage.Slot{slot})
	if err != nil {
		return err
	}

	backlogs = slices.DeleteFunc(backlogs, func(b backlog) bool { return b.Slot != slot })
	return cmp.Or(catchUp(ctx, store, backlogs, func(int64) {}), errLongBacklog)
}

// switchLocked changes a slot's counting mode under the lock that every write to the slot takes. So
// each change is counted by its write or by the background Projector, never by both.
func switchLocked(ctx context.Context, tx *sqldb.Tx, slot storage.Slot, mode Mode) error {
	b := backlog{Slot: slot}
	var isAsync bool
	tx.Queue("lock_heads", []storage.Slot{slot}).QueryRow(sqldb.ScanRow(nil, &b.Head, &isAsync, nil))
	tx.Queue("projection_try_cursor", slot).Query(sqldb.ScanInto(new(int), &b.Cursor))
	if err := tx.Flush(ctx); err != nil || isAsync == (mode == Async) {
		return err
	}
	if b.Cursor == 0 {
		return errCursorLocked
	}

	if isAsync {
		if b.Head-b.Cursor > maxChangesUnderLock {
			return errLongBacklog
		}

		rest, _ := nextStep([]backlog{b})
		deltas, err := rest.readDeltas(ctx, tx)
		if err != nil {
			return err
		}
		txn.AddToCounterShards(tx, deltas)
	}

	tx.Queue("projection_set_mode", slot, mode == Async, b.Head)
	return nil
}
