package changes

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/sqldb"
)

// maxWriteTime is the longest time from the start of a write's transaction (the column changed_at) to the write's
// acknowledgement.
const maxWriteTime = 10 * time.Second

var errMissingRows = errors.New("rows are missing: a restore is running, or rows were deleted by hand")

// snapshot is the read-only transaction that reads one page of the change log and advances the consumer's cursor.
type snapshot struct {
	tx          *sqldb.Tx
	cursor      *cursor
	origin, now time.Time
	logs        []slotLog // one for each of the cursor's positions
}

// slotLog describes one slot's log, which holds the offsets from Start up to, but without, Head.
type slotLog struct {
	Start, Head int64
	SweptAt     pgtype.Timestamptz // the changed_at of the newest deleted change
	// Attempt and ChangedAt are the attempt_id and changed_at of the last change that the consumer has seen.
	// They are NULL if the log does not hold that change.
	Attempt   pgtype.UUID
	ChangedAt pgtype.Timestamptz
}

func attemptPrefix(id pgtype.UUID) uint32 { return binary.BigEndian.Uint32(id.Bytes[:]) }

// missingRows returns a retryable error. Rows are missing for a while when pg_restore fills one table after the other.
func missingRows(table string) error {
	return &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: fmt.Errorf("table %s: %w", table, errMissingRows)}
}

// open reads, in one round trip, the value that identifies this database, the snapshot's time, and the range of
// offsets in each slot's change log.
func (s *snapshot) open(ctx context.Context) error {
	var found int
	s.tx.Queue("changes_read_origin").Query(sqldb.ScanInto(&found, &s.origin, &s.now))
	if err := s.readLogs(ctx); err != nil {
		return err
	}

	if found == 0 {
		return missingRows("topology")
	}
	return nil
}

// readLogs fills s.logs. For each slot it reads the change log's range of offsets, and the last change that the
// consumer has seen.
func (s *snapshot) readLogs(ctx context.Context) error {
	c := s.cursor
	slots := storage.AllSlots()[c.first:][:len(c.positions)]
	lastSeen := sqldb.Column(c.positions, func(p position) int64 { return p.lastSeen() })

	s.logs = s.logs[:0]
	s.tx.Queue("changes_read_logs", slots, lastSeen).Query(sqldb.AppendTo(&s.logs, pgx.RowToStructByPos[slotLog]))
	if err := s.tx.Flush(ctx); err != nil {
		return err
	}

	if len(s.logs) != len(c.positions) {
		return missingRows("slots")
	}
	for i, log := range s.logs {
		if log.Start <= lastSeen[i] && lastSeen[i] < log.Head && !log.Attempt.Valid {
			return missingRows("changes")
		}
	}
	return nil
}

// check verifies that the consumer can continue from its cursor. It returns CursorRewoundError if a restore has lost
// a change that the consumer has seen. Otherwise it returns CursorExpiredError if retention has deleted an unread change. It
// also fills in the cursor's missing attempt ids, by which later calls detect a restore.
func (s *snapshot) check() (err error) {
	for i, log := range s.logs {
		p := &s.cursor.positions[i]
		if p.attempt == 0 {
			p.attempt = attemptPrefix(log.Attempt)
		}

		switch {
		case p.lastSeen() >= log.Head, guard.CursorAttempt && log.Attempt.Valid && p.attempt != attemptPrefix(log.Attempt):
			return &storage.CursorRewoundError{AsOf: s.cursor.asOf}
		case p.next < log.Start && err == nil:
			err = &storage.CursorExpiredError{Oldest: s.completeFrom()}
		}
	}
	return err
}

// margin returns the longest time from the start of a write's transaction to its acknowledgement, plus the maximum
// clock skew between database nodes.
func (s *snapshot) margin() time.Duration { return maxWriteTime + s.tx.DB.ClockOffset }

// completeFrom returns the time from which the logs hold every acknowledged change. It returns the zero
// time if retention has deleted nothing.
func (s *snapshot) completeFrom() (from time.Time) {
	for _, log := range s.logs {
		if t := log.SweptAt.Time.Add(s.margin()); log.SweptAt.Valid && t.After(from) {
			from = t
		}
	}
	return from
}

// seek positions a new consumer's cursor as req.Start says.
func (s *snapshot) seek(ctx context.Context, req Request) error {
	offsets := sqldb.Column(s.logs, func(log slotLog) int64 { return log.Start })
	heads := sqldb.Column(s.logs, func(log slotLog) int64 { return log.Head })

	switch req.Start {
	case Oldest:
	case Now:
		offsets = heads
	case Latest:
		for i, head := range heads {
			offsets[i] = max(offsets[i], head-int64(req.PageSize/storage.Slots))
		}
	case AtTime:
		if from := s.completeFrom(); req.Time.Before(from) {
			return &storage.CursorExpiredError{Oldest: from}
		}
		if err := s.bisect(ctx, offsets, heads, req.Time.Add(-s.margin())); err != nil {
			return err
		}
	}

	for i, offset := range offsets {
		s.cursor.positions[i].next = offset
	}
	return s.readLogs(ctx)
}

// bisect does a binary search in each slot's change log, between the offsets in low and high. It raises the offsets
// in low to skip changes whose transactions began before cutoff.
//
// The log is sorted by commit time, not by start time, so bisect may also skip a change that began after cutoff. But
// every skipped change committed before cutoff plus s.margin(), so the caller subtracts that margin from cutoff.
func (s *snapshot) bisect(ctx context.Context, low, high []int64, cutoff time.Time) error {
	positions := s.cursor.positions
	for {
		searching := false
		for i := range positions {
			positions[i].next = high[i] - (high[i]-low[i])/2
			searching = searching || low[i] < high[i]
		}
		if !searching {
			return nil
		}

		if err := s.readLogs(ctx); err != nil {
			return err
		}

		for i, p := range positions {
			if s.logs[i].ChangedAt.Time.Before(cutoff) {
				low[i] = p.next
			} else {
				high[i] = max(low[i], p.next-1)
			}
		}
	}
}
