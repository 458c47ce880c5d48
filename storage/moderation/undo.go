package moderation

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// List returns up to limit unexpired clears that did not start after the time latest, newest first. It counts only the records
// of the given users.
func (c Clears) List(ctx context.Context, users Users, latest time.Time, limit int) ([]Clear, error) {
	clears, err := c.readClears(ctx, latest, limit)
	if err != nil {
		return nil, err
	}

	err = c.Store.DB.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
		for i := range clears {
			tx.Queue("clear_count_records", clears[i].Start, users.First, users.Last).Query(sqldb.ScanInto(new(int), &clears[i].Records))
		}
		return nil
	})
	return clears, err
}

func (c Clears) readClears(ctx context.Context, latest time.Time, limit int) ([]Clear, error) {
	return sqldb.Collect(ctx, c.Store.DB.Transact, pgx.RowToStructByPos[Clear], "clear_list", latest, c.Lifetime.Seconds(), limit)
}

// Undo does one step of undoing the clear that began at start, for the given users. Restored reactions keep their times.
// Undo skips a reaction if its row has changed since the clear, an erasure covers it, or its video is deleted.
// Repeating a step is safe.
func (c Clears) Undo(ctx context.Context, start time.Time, users Users, after sqlstore.ListEntry) (ClearStep, error) {
	found, err := c.readClears(ctx, start, 1)
	if err != nil {
		return ClearStep{}, err
	}
	if len(found) == 0 || !found[0].Start.Equal(start) {
		return ClearStep{}, ErrNoClear
	}

	after = users.clamp(after)
	records, err := sqldb.Collect(ctx, c.Store.DB.Transact, pgx.RowToStructByPos[sqlstore.ListEntry],
		"clear_list_records", start, after.User, after.Video, users.Last, clearWrites)
	if err != nil {
		return ClearStep{}, err
	}

	step, err := c.restore(ctx, start, records)
	if len(records) == clearWrites {
		step.Next = records[clearWrites-1]
	}
	return step, err
}

// restore writes the reactions of a clear's records, and then deletes the records that no later undo could use.
func (c Clears) restore(ctx context.Context, start time.Time, records []sqlstore.ListEntry) (step ClearStep, _ error) {
	hash, err := erasure.Hasher(ctx, c.Store.DB)
	if err != nil {
		return step, err
	}

	sets := sqldb.Column(records, func(e sqlstore.ListEntry) storage.Set {
		return storage.Set{
			Slot: e.Slot, Video: e.Video, User: e.User, Desired: e.Reaction, Cause: storage.CauseAdmin,
			ExpectedVersion: &e.Version, UserHash: hash(e.User),
			// The tombstone is newer than the reaction. A time in the far future lets the version alone decide.
			ImportedTime: e.UpdatedAt, ReplaceBefore: start.AddDate(100, 0, 0),
		}
	})

	var handled []sqlstore.ListEntry
	for i, reply := range c.Store.SetAll(ctx, sets...) {
		_, changed := errors.AsType[*storage.VersionMismatchError](reply.Err)
		_, deleted := errors.AsType[*storage.VideoStateError](reply.Err)
		switch {
		case reply.Err == nil:
			step.Changed++
		case changed || deleted || errors.Is(reply.Err, storage.ErrErased):
			step.Skipped++
		default:
			return step, reply.Err
		}

		if !deleted { // an administrator may enable the video, and repeat the undo
			handled = append(handled, records[i])
		}
	}

	err = c.Store.DB.Exec(ctx, "clear_delete_records",
		slices.Repeat([]time.Time{start}, len(handled)),
		sqldb.Column(handled, func(e sqlstore.ListEntry) storage.UserID { return e.User }),
		sqldb.Column(handled, func(e sqlstore.ListEntry) storage.VideoID { return e.Video }),
		sqldb.Column(handled, func(e sqlstore.ListEntry) storage.Slot { return e.Slot }),
		sqldb.Column(handled, func(e sqlstore.ListEntry) int64 { return e.Version }))
	return step, err
}
