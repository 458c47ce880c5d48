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
	undo := Undo{Store: e.Store, User: user, Cause: storage.CauseErasure}
	_, err := undo.remove(ctx, before, func(chunk []sqlstore.ListEntry) ([]sqlstore.ListEntry, error) {
		pause()
		return chunk, nil
	})
	return err
}

// Undo sets one user's reactions to NONE, newest first. Unlike [Eraser], it does not record the user as erased.
type Undo struct {
	// Store must be running.
	Store *sqlstore.Store
	User  storage.UserID
	Cause storage.Cause
}

// Undone is the result of an [Undo].
type Undone struct {
	Removed int `json:"removed"`
	Left    int `json:"left"` // how many reactions the user still has, including new ones; invalid after an error
}

// PrepareFunc receives a chunk of a user's reactions, and returns the reactions to undo.
type PrepareFunc func(chunk []sqlstore.ListEntry) ([]sqlstore.ListEntry, error)

// Run lists the user's reactions in chunks, and passes each chunk to prepare. It undoes the reactions that prepare
// returns, unless they have changed since the listing. It stops at the first error. Last, it counts the remaining
// reactions.
func (u Undo) Run(ctx context.Context, prepare PrepareFunc) (sum Undone, err error) {
	if sum.Removed, err = u.remove(ctx, time.Time{}, prepare); err != nil {
		return sum, err
	}

	err = sqlstore.WalkPages(func(after sqlstore.ListEntry) ([]sqlstore.ListEntry, error) {
		return u.Store.ListByUser(ctx, u.User, after, undoChunk)
	}, func(sqlstore.ListEntry) error { sum.Left++; return nil })
	return sum, err
}

// remove is like Run, but does not count the remaining reactions. If before is not zero, remove undoes only older reactions.
func (u Undo) remove(ctx context.Context, before time.Time, prepare PrepareFunc) (removed int, _ error) {
	last := sqlstore.ListEntry{UpdatedAt: before}
	for {
		chunk, err := u.Store.ListByUser(ctx, u.User, last, undoChunk)
		if err != nil || len(chunk) == 0 {
			return removed, err
		}
		last = chunk[len(chunk)-1]

		selected, err := prepare(chunk)
		if err != nil {
			return removed, err
		}

		undos := sqldb.Column(selected, func(e sqlstore.ListEntry) storage.Set {
			return storage.Set{Slot: e.Slot, Video: e.Video, User: e.User, Desired: storage.None, ExpectedVersion: &e.Version, Cause: u.Cause}
		})
		for _, reply := range u.Store.SetAll(ctx, undos...) {
			switch _, changed := errors.AsType[*storage.VersionMismatchError](reply.Err); {
			case changed: // the reaction has changed since the listing, and the newer reaction stays
			case reply.Err != nil:
				return removed, reply.Err
			default:
				removed++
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
