package sqlstore

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
)

const (
	// slotsPerStatement is how many slots one query of ScanVideo covers. It bounds the query's cost, because
	// CockroachDB may read up to LIMIT rows from every slot before it applies the overall LIMIT.
	slotsPerStatement = 16
	// maxRowsPerStatement caps the LIMIT of a list query. ListByVideo discards the rows of undone reactions, and
	// doubles its LIMIT whenever too few rows remain to fill the page.
	maxRowsPerStatement = 10_000
)

// ListEntry is a row of the table reactions. The zero ListEntry is the position before the first page.
//
// A page starts after the last entry of the previous page, not at an offset. So a
// reaction that does not change is listed exactly once, while other reactions change.
type ListEntry struct {
	Slot      storage.Slot
	Video     storage.VideoID
	User      storage.UserID
	Reaction  storage.Reaction
	Version   int64
	UpdatedAt time.Time
}

// ListByUser lists up to limit reactions of a user, newest first. after is the previous page's last entry;
// only its update time and video id matter.
func (s *Store) ListByUser(ctx context.Context, user storage.UserID, after ListEntry, limit int) ([]ListEntry, error) {
	if after.UpdatedAt.IsZero() {
		after.UpdatedAt = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	return s.readList(ctx, "lists_by_user", user, after.UpdatedAt, after.Video, limit)
}

// ListByVideo lists up to limit reactions to a video, by slot and user. after is the previous page's last
// entry; only its Slot and User matter.
func (s *Store) ListByVideo(ctx context.Context, video storage.VideoID, after ListEntry, limit int) (page []ListEntry, err error) {
	for size := limit; len(page) < limit; size = min(2*size, maxRowsPerStatement) {
		rows, err := s.ScanVideo(ctx, video, after, size)
		if err != nil {
			return nil, err
		}

		for _, after = range rows {
			if after.Reaction != storage.None {
				page = append(page, after)
			}
		}
		if len(rows) < size {
			break
		}
	}

	return page[:min(len(page), limit)], nil
}

// ScanVideo is like ListByVideo, but includes tombstones. So limit also bounds the rows that it reads.
func (s *Store) ScanVideo(ctx context.Context, video storage.VideoID, after ListEntry, limit int) (page []ListEntry, _ error) {
	for slots := range slices.Chunk(storage.AllSlots()[after.Slot:], slotsPerStatement) {
		rows, err := s.readList(ctx, "lists_by_video", video, slots[0], after.User, slots[1:], limit-len(page))
		if err != nil {
			return nil, err
		}

		page = append(page, rows...)
		if len(page) == limit {
			break
		}
		after.User = ""
	}
	return page, nil
}

// ListAll returns the next page of all reactions in key order, including tombstones (reactions set to
// NONE). Only the last page is empty.
func (s *Store) ListAll(ctx context.Context, after ListEntry) ([]ListEntry, error) {
	return sqldb.Collect(ctx, s.DB.Snapshot, pgx.RowToStructByPos[ListEntry], "lists_all", after.Slot, after.Video, after.User)
}

// WalkPages calls visit for each row of each page, until a page is empty.
func WalkPages[Row any](nextPage func(after Row) ([]Row, error), visit func(Row) error) error {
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

// readList runs a strong read. It retries after a broken connection, as after a restart of the database.
func (s *Store) readList(ctx context.Context, statement string, args ...any) ([]ListEntry, error) {
	return sqldb.RetryRead(ctx, s.DB.Reads, func() ([]ListEntry, error) {
		return sqldb.Collect(ctx, s.DB.Read, pgx.RowToStructByPos[ListEntry], statement, args...)
	})
}
