// Package lists reads reactions page by page: of a user, of a video, or all of them.
//
// A page starts after the last entry of the previous page, not at an offset. So a
// reaction that does not change is listed exactly once, while other reactions change.
package lists

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

const (
	// slotsPerStatement is how many slots one query for a video's reactions reads. CockroachDB may read a page from each slot.
	slotsPerStatement = 16
	// maxRowsPerStatement limits a query that skips a long run of tombstones.
	maxRowsPerStatement = 10_000
)

// Entry is a row of the table reactions. The zero Entry is the position before the first page.
type Entry struct {
	Slot      storage.Slot
	Video     storage.VideoID
	User      storage.UserID
	Reaction  storage.Reaction
	Version   int64
	UpdatedAt time.Time
}

// ByUser lists up to limit reactions of a user, newest first. after is the previous page's last entry;
// only its update time and video id matter.
func ByUser(ctx context.Context, store *sqlstore.Store, user storage.UserID, after Entry, limit int) ([]Entry, error) {
	if after.UpdatedAt.IsZero() {
		after.UpdatedAt = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	return read(ctx, store, "lists_by_user", user, after.UpdatedAt, after.Video, limit)
}

// ByVideo lists up to limit reactions to a video, by slot and user. after is the previous page's last
// entry; only its Slot and User matter.
func ByVideo(ctx context.Context, store *sqlstore.Store, video storage.VideoID, after Entry, limit int) (page []Entry, err error) {
	size := limit
	for slots := storage.AllSlots()[after.Slot:]; len(slots) > 0 && len(page) < limit; {
		next := min(len(slots), slotsPerStatement)
		rows, err := read(ctx, store, "lists_by_video", video, slots[0], after.User, slots[1:next], size)
		if err != nil {
			return nil, err
		}
		if after.User = ""; len(rows) == size { // these slots may have more rows
			after, size = rows[size-1], min(2*size, maxRowsPerStatement)
			next = int(after.Slot - slots[0])
		}
		slots = slots[next:]
		page = append(page, slices.DeleteFunc(rows, func(e Entry) bool { return e.Reaction == storage.None })...)
	}
	return page[:min(len(page), limit)], nil
}

// All returns the next page of all reactions in key order, including tombstones (reactions set to
// NONE). Only the last page is empty.
func All(ctx context.Context, store *sqlstore.Store, after Entry) ([]Entry, error) {
	return sqldb.Collect(ctx, store.Snapshot, pgx.RowToStructByPos[Entry], "lists_all", after.Slot, after.Video, after.User)
}

// Walk calls visit for each row of each page, until a page is empty.
func Walk[Row any](nextPage func(after Row) ([]Row, error), visit func(Row) error) error {
	var last Row
	for {
		page, err := nextPage(last)
		if err != nil || len(page) == 0 {
			return err
		}
		for _, last = range page {
			if err := visit(last); err != nil {
				return err
			}
		}
	}
}

// read runs a strong read. It retries after a broken connection, as after a restart of the database.
func read(ctx context.Context, store *sqlstore.Store, statement string, args ...any) ([]Entry, error) {
	return sqldb.RetryRead(ctx, store.Reads, func() ([]Entry, error) {
		return sqldb.Collect(ctx, store.Read, pgx.RowToStructByPos[Entry], statement, args...)
	})
}
