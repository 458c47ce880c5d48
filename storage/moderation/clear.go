package moderation

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

const (
	// clearScanRows is the most reactions that one step of a clear or a preview reads. It equals the page size of ListAll.
	clearScanRows = 10_000
	// clearWrites is the most reactions that one step of a clear or an undo writes.
	clearWrites = 256
)

// ErrNoClear means that a clear is not stored, or is past its deadline.
var ErrNoClear = errors.New("the clear is unknown or has expired")

// Clears removes reactions in a way that can be undone.
//
// The write transaction of each removal also stores a record: the reaction, its time, and the version of its tombstone.
// So a crash cannot leave a removal without a record, or a record without a removal. The undo is a write that
// expects the tombstone's version, and versions never repeat.
type Clears struct {
	// Store must be running.
	Store *sqlstore.Store
	// Lifetime is the lifetime of tombstones. A clear can be undone for this time after its start.
	Lifetime time.Duration
}

// Clear describes one clear.
type Clear struct {
	// Start is a time of the database's clock, in microseconds. It also identifies the clear.
	Start time.Time
	// Description is a text that List returns unchanged.
	Description string
	// Records is set by List. It counts up to 10,000 removed reactions that no undo has handled.
	Records int64 `db:"-"`
}

// Users is a range of user ids that includes both ends.
type Users struct{ First, Last storage.UserID }

// UsersWithPrefix returns the users whose ids start with prefix. Ids are escaped byte by byte, so an escaped prefix
// selects exactly the users whose unescaped ids have the unescaped prefix.
func UsersWithPrefix(prefix storage.UserID) Users {
	return Users{prefix, prefix + "\x7f"} // every byte of a stored id is lower
}

// clamp returns a position that is not before the range. A client's token can then never widen the range.
func (u Users) clamp(after sqlstore.ListEntry) sqlstore.ListEntry {
	if after.User < u.First {
		return sqlstore.ListEntry{User: u.First}
	}
	return after
}

// Selection selects the reactions of Users for which Matches returns true.
type Selection struct {
	// Users may be zero, which means all users.
	Users   Users
	Matches func(sqlstore.ListEntry) bool
}

// ClearStep is the result of one step of a clear or an undo. After an error, more reactions may have changed.
type ClearStep struct {
	Changed, Skipped int64
	// Next is the position for the next step. It is zero after the last step.
	Next sqlstore.ListEntry
}

// Scan reads one page of reactions, and returns the selected reactions. next is zero after the last page.
func (c Clears) Scan(
	ctx context.Context, selection Selection, after sqlstore.ListEntry,
) (page []sqlstore.ListEntry, next sqlstore.ListEntry, err error) {
	if selection.Users.First == "" {
		page, err = c.Store.ListAll(ctx, after)
	} else {
		// A user's reactions come oldest first. A reaction that changes meanwhile moves to the end, so the scan cannot miss it.
		after = selection.Users.clamp(after)
		page, err = sqldb.Collect(ctx, c.Store.DB.Transact, pgx.RowToStructByPos[sqlstore.ListEntry],
			"clear_scan_users", after.User, after.UpdatedAt, after.Video, selection.Users.Last, clearScanRows)
	}

	if len(page) == clearScanRows {
		next = page[len(page)-1]
	}

	page = slices.DeleteFunc(page, func(e sqlstore.ListEntry) bool { return e.Reaction == storage.None || !selection.Matches(e) })
	return page, next, err
}

// Remove does one step of a clear. It skips a reaction that has changed since the scan. Repeating a step is safe.
func (c Clears) Remove(ctx context.Context, current Clear, selection Selection, after sqlstore.ListEntry) (ClearStep, error) {
	now, err := c.Store.DB.Now(ctx)
	if err != nil {
		return ClearStep{}, err
	}

	// The start comes from the client. Records with an old start would expire at once. Records with a future start would
	// keep an erased user's id for too long. One second allows for the clock offset between database servers.
	if age := now.Sub(current.Start); age >= c.Lifetime || age < -time.Second {
		return ClearStep{}, ErrNoClear
	}

	page, next, err := c.Scan(ctx, selection, after)
	step := ClearStep{Next: next}
	if err != nil || len(page) == 0 {
		return step, err
	}
	if len(page) > clearWrites {
		page = page[:clearWrites]
		step.Next = page[clearWrites-1]
	}

	// Only a clear that finds a reaction is stored. Otherwise its description could store an erased user's id again.
	if err := c.Store.DB.Exec(ctx, "clear_insert", current.Start, current.Description); err != nil {
		return step, err
	}

	removals := sqldb.Column(page, func(e sqlstore.ListEntry) storage.Set {
		return storage.Set{
			Slot: e.Slot, Video: e.Video, User: e.User, Desired: storage.None, Cause: storage.CauseAdmin,
			ExpectedVersion: &e.Version, ClearStart: current.Start,
		}
	})
	for _, reply := range c.Store.SetAll(ctx, removals...) {
		mismatch, changed := errors.AsType[*storage.VersionMismatchError](reply.Err)
		switch {
		case reply.Err == nil:
			step.Changed++
		case !changed:
			return step, reply.Err
		case mismatch.Current.Reaction != storage.None:
			step.Skipped++
		}
	}
	return step, nil
}
