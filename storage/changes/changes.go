// Package changes reads the change log page by page, for consumers in other systems.
//
// The database stores nothing about a consumer. The consumer's cursor holds the next offset of each
// slot, so any node can serve the next page. Each page comes from one snapshot.
//
// A consumer gets every change or an error. If retention has deleted an unread change, the cursor has
// expired. If a restore has lost a change that the consumer has read, the cursor is rewound. Offsets alone
// cannot reveal a restore, because new writes use the lost offsets again. So the cursor also holds the
// start of the random attempt_id of each slot's last read change.
package changes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// concurrentPages limits concurrent reads of the change log. The reads share a small pool of connections with the
// background jobs, and must not crowd these jobs out.
const concurrentPages = 2

var errBadRequest = errors.New("want a page size of at least 256, and a range of slots within 0 to 255")

// Start says where a consumer without a cursor starts.
type Start int

// The places at which a consumer can start.
const (
	Oldest Start = iota // the oldest change that the log holds
	Now                 // the end of the log
	Latest              // the last Request.PageSize / 256 changes of each slot
	AtTime              // the changes acknowledged from Request.Time on, and perhaps a few earlier changes
)

// Request selects a page.
type Request struct {
	// Cursor is the previous page's cursor. If it is set, Start, Time, First and Last are unused.
	Cursor string
	Start  Start
	Time   time.Time
	// First and Last are the range of slots to read, inclusive.
	First, Last storage.Slot
	// PageSize is the maximum number of changes in the page. It must be at least 256, so that the page has room for
	// one change from each of the 256 slots.
	PageSize int
}

// Change is one transition of a user's reaction to a video.
type Change struct {
	// ID identifies the change. It consists of the slot, the log offset and a prefix of the transaction's random id.
	// The random part keeps IDs unique when offsets are reused after a database restore.
	// The console's chart reads the slot and the offset from the ID.
	ID                 string
	Video              storage.VideoID
	User               storage.UserID
	Previous, Reaction storage.Reaction
	Version            int64
	Time               time.Time // when the change's transaction began
	Cause              storage.Cause
}

// Page is a part of the change log.
type Page struct {
	// Changes has the changes of each slot in commit order.
	Changes []Change
	Cursor  string
	// More is false if the page reached the end of the log.
	More bool
	// AsOf is a time of the database's clock. Every change acknowledged between the consumer's start and
	// AsOf is on this page or an earlier page.
	AsOf time.Time
}

// Reader reads the change log page by page. It is safe for concurrent use.
type Reader struct {
	db       *sqldb.DB
	inFlight chan struct{}
}

// NewReader returns a Reader that runs at most two List calls concurrently. Further calls wait.
func NewReader(db *sqldb.DB) *Reader {
	return &Reader{db: db, inFlight: make(chan struct{}, concurrentPages)}
}

// List returns the next page. It refuses a cursor with [storage.ErrInvalidCursor],
// [storage.CursorExpiredError] or [storage.CursorRewoundError]. After other errors the cursor stays valid.
func (r *Reader) List(ctx context.Context, req Request) (Page, error) {
	if req.PageSize < storage.Slots || req.Cursor == "" && (req.First < 0 || req.First > req.Last || req.Last >= storage.Slots) {
		return Page{}, errBadRequest
	}
	c, err := req.cursor()
	if err != nil {
		return Page{}, err
	}

	select {
	case r.inFlight <- struct{}{}:
		defer func() { <-r.inFlight }()
	case <-ctx.Done():
		return Page{}, ctx.Err()
	}

	var page Page
	err = r.db.Snapshot(ctx, func(ctx context.Context, tx *sqldb.Tx) (err error) {
		page, err = (&snapshot{tx: tx, cursor: c}).page(ctx, req)
		return err
	})
	if err != nil {
		return Page{}, err
	}
	return page, nil
}

// cursor returns the request's cursor. For a new consumer, it returns a cursor without offsets.
func (req Request) cursor() (*cursor, error) {
	if req.Cursor != "" {
		return decodeCursor(req.Cursor)
	}
	return &cursor{asOf: time.Unix(0, 0), first: req.First, positions: make([]position, req.Last-req.First+1)}, nil
}

// page checks the cursor, and reads the changes after it.
func (s *snapshot) page(ctx context.Context, req Request) (Page, error) {
	c := s.cursor
	if err := s.open(ctx); err != nil {
		return Page{}, err
	}

	switch {
	case req.Cursor == "":
		if err := s.seek(ctx, req); err != nil {
			return Page{}, err
		}
	case !c.origin.Equal(s.origin):
		return Page{}, storage.ErrInvalidCursor
	case s.tx.DB.SQL.Traits.FollowerReads && !s.now.After(c.snapshot):
		// This snapshot is no newer than the previous page's, which can happen when CockroachDB nodes' clocks
		// differ. It may lack changes that the consumer has read, which check would mistake for a restore. So return
		// an empty page, with More set to make the consumer ask again.
		return Page{Cursor: req.Cursor, More: true, AsOf: c.asOf}, nil
	}
	if err := s.check(); err != nil {
		return Page{}, err
	}

	changes, err := s.readChanges(ctx, s.nextRanges(int64(req.PageSize)))
	if err != nil {
		return Page{}, err
	}

	asOf, more := s.progress()
	c.origin = s.origin
	c.asOf = asOf
	c.snapshot = s.now

	return Page{Changes: changes, Cursor: c.encode(), More: more, AsOf: asOf}, nil
}

// logRange is the offsets of a slot from first up to, but without, end.
type logRange struct {
	slot       storage.Slot
	first, end int64
}

// nextRanges selects up to size unread changes. Each slot that has unread changes gets an equal share.
// Slots with few changes leave the rest of their share to the other slots.
func (s *snapshot) nextRanges(size int64) (ranges []logRange) {
	for i, p := range s.cursor.positions {
		if head := s.logs[i].Head; p.next < head {
			ranges = append(ranges, logRange{s.cursor.first + storage.Slot(i), p.next, head})
		}
	}

	slices.SortStableFunc(ranges, func(a, b logRange) int { return cmp.Compare(a.end-a.first, b.end-b.first) })
	for i, r := range ranges {
		share := min(r.end-r.first, size/int64(len(ranges)-i))
		ranges[i].end = r.first + share
		size -= share
	}
	return ranges
}

// readChanges returns the changes in the ranges, and moves the cursor past them.
func (s *snapshot) readChanges(ctx context.Context, ranges []logRange) ([]Change, error) {
	if len(ranges) == 0 {
		return nil, nil
	}

	var want int64
	for _, r := range ranges {
		want += r.end - r.first
	}
	changes := make([]Change, 0, want)

	var slot, offset int64
	var attempt pgtype.UUID
	var c Change
	s.tx.Queue("changes_read_ranges",
		sqldb.Column(ranges, func(r logRange) storage.Slot { return r.slot }),
		sqldb.Column(ranges, func(r logRange) int64 { return r.first }),
		sqldb.Column(ranges, func(r logRange) int64 { return r.end }),
	).Query(sqldb.ForEach([]any{&slot, &offset, &attempt, &c.Video, &c.User, &c.Previous, &c.Reaction, &c.Version, &c.Time, &c.Cause}, func() {
		c.ID = fmt.Sprintf("%d-%d-%08x", slot, offset, attemptPrefix(attempt))
		changes = append(changes, c)

		i := slot - int64(s.cursor.first)
		s.cursor.positions[i].advance(attemptPrefix(attempt))
		s.logs[i].ChangedAt.Time = c.Time
	}))

	if err := s.tx.Flush(ctx); err != nil {
		return nil, err
	}
	if int64(len(changes)) != want {
		return nil, missingRows("changes")
	}
	return changes, nil
}

// progress returns the time up to which the consumer has now read every change, and whether unread changes remain. A
// slot with unread changes is only known to be read up to the changed_at of its last read change.
func (s *snapshot) progress() (asOf time.Time, more bool) {
	times := []time.Time{s.now}
	for i, p := range s.cursor.positions {
		if p.next < s.logs[i].Head {
			times = append(times, s.logs[i].ChangedAt.Time)
		}
	}

	asOf = slices.MinFunc(times, time.Time.Compare).Add(-s.tx.DB.ClockOffset)
	if previous := s.cursor.asOf; previous.After(asOf) && previous.Before(s.now) {
		asOf = previous // earlier pages have already delivered every change up to this later time
	}
	return asOf, len(times) > 1
}
