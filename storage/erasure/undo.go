package erasure

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// undoChunk is the number of a user's reactions that are undone concurrently.
const undoChunk = 64

// Eraser carries out erasures.
type Eraser struct {
	// Store must be running.
	Store *sqlstore.Store
	// Retention is the longest time for which the node keeps a change, a tombstone or an idempotency
	// record. 0 means that the node deletes none of these rows.
	Retention time.Duration
	// Keep, if set, stores a receipt outside the database. No reaction is undone until Keep has succeeded.
	Keep func(Receipt) error
}

func (e Eraser) keep(receipt Receipt) error {
	if e.Keep == nil {
		return nil
	}
	return e.Keep(receipt)
}

// Erase stores an erasure request, and undoes all the user's reactions before it returns. The erasure therefore does
// not affect reactions that the user makes afterwards. If Erase returns storage.ErrOutcomeUnknown, the background
// [Job] may still undo the reactions from before the request.
//
// Erase also undoes the reactions that merged ids made before their merge.
func (e Eraser) Erase(ctx context.Context, user storage.UserID, log func(Receipt)) (Result, error) {
	receipts, rows, err := request(ctx, e.Store.DB, user, log)
	if err != nil {
		return Result{}, err
	}

	for _, receipt := range receipts {
		if err := e.keep(receipt); err != nil {
			return Result{}, errors.Join(storage.ErrOutcomeUnknown, err)
		}
	}

	own, err := e.finish(ctx, rows[0], rows[1:])
	if err != nil {
		return Result{}, errors.Join(storage.ErrOutcomeUnknown, err)
	}
	return own.result(), nil
}

// finish carries out the stored erasures of a user and of the user's merged ids. It returns the user's updated row.
func (e Eraser) finish(ctx context.Context, own record, merged []record) (record, error) {
	identity := e.Store.Identity()
	if err := e.Store.WaitForWriters(ctx); err != nil {
		return own, err
	}

	// The caller is still waiting, so no cutoff is needed. A cutoff would miss reactions dated by a fast clock.
	if err := e.undo(ctx, own.User, time.Time{}, func() {}); err != nil {
		return own, err
	}

	for _, r := range merged {
		if r.User == "" {
			continue // already complete
		}
		if err := e.undo(ctx, r.User, r.Cutoff, func() {}); err != nil {
			return own, err
		}
		if _, err := e.complete(ctx, r, identity); err != nil {
			return own, err
		}
	}
	return e.complete(ctx, own, identity)
}

// undo sets a user's reactions to NONE. If before is not zero, it undoes only older reactions. It calls pause before
// each chunk of reactions.
func (e Eraser) undo(ctx context.Context, user storage.UserID, before time.Time, pause func()) error {
	last := sqlstore.ListEntry{UpdatedAt: before}
	for {
		chunk, err := e.Store.ListByUser(ctx, user, last, undoChunk)
		if err != nil || len(chunk) == 0 {
			return err
		}
		last = chunk[len(chunk)-1]

		pause()

		undos := sqldb.Column(chunk, func(r sqlstore.ListEntry) storage.Set {
			return storage.Set{
				Slot: r.Slot, Video: r.Video, User: r.User, Desired: storage.None, ExpectedVersion: &r.Version, Cause: storage.CauseErasure,
			}
		})
		for _, reply := range e.Store.SetAll(ctx, undos...) {
			// If a reaction has changed since the listing, the newer reaction stays.
			_, changed := errors.AsType[*storage.VersionMismatchError](reply.Err)
			if reply.Err != nil && !changed {
				return reply.Err
			}
		}
	}
}

// complete marks an erasure as complete, and returns its updated row. It fails if the database was restarted or
// restored during the erasure, because removed reactions may then be back. To detect that, it needs identity, the
// value of Store.Identity from before the erasure.
func (e Eraser) complete(ctx context.Context, r record, identity string) (record, error) {
	var updated []record
	err := e.Store.DB.Transact(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
		if err := tx.Flush(ctx); err != nil || tx.Identity() != identity {
			return err
		}
		tx.Queue("erasure_complete", r.Hash, r.DueAt, r.Cutoff, e.Retention.Seconds()).
			Query(sqldb.AppendTo(&updated, pgx.RowToStructByPos[record]))
		return nil
	})
	if err != nil {
		return r, err
	}

	if len(updated) == 0 {
		return r, errors.New("the database was restarted or restored during the erasure")
	}
	return updated[0], nil
}
