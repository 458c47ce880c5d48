package storage

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Get reads one reaction strongly: it is never older than the last acknowledged
// Set of its key, from any node. Of a deleted video it is a VideoDeletedError.
func (s *Store) Get(ctx context.Context, slot Slot, video VideoID, user UserID) (State, error) {
	ctx, cancel := s.reading(ctx)
	defer cancel()
	readings, err := s.readReactions(ctx, readReaction, slot, video, user)
	if err != nil {
		return State{}, fmt.Errorf("read reaction to %q: %w", video, s.unread(err))
	}
	if readings[0].Video == VideoDeleted {
		return State{}, &VideoDeletedError{}
	}
	return readings[0].State, nil
}

// Place names where one reaction of a user lies.
type Place struct {
	Slot  Slot
	Video VideoID
}

// Reading is one reaction, and the state of its video.
type Reading struct {
	State
	Video VideoState
}

// GetMany reads reactions of one user strongly, as Get does, in one round trip
// and in the order of places.
func (s *Store) GetMany(ctx context.Context, user UserID, places []Place) ([]Reading, error) {
	ctx, cancel := s.reading(ctx)
	defer cancel()
	slots, videos := make([]int64, len(places)), make([]string, len(places))
	for i, place := range places {
		slots[i], videos[i] = int64(place.Slot), string(place.Video)
	}
	readings, err := s.readReactions(ctx, readOwnReactions, slots, videos, user)
	if err != nil {
		return nil, fmt.Errorf("read reactions to %d videos: %w", len(places), s.unread(err))
	}
	return readings, nil
}

// readReactions runs a statement on the primary that returns one Reading in each row.
func (s *Store) readReactions(ctx context.Context, name statement, args ...any) ([]Reading, error) {
	return reread(ctx, s.reads, func() (readings []Reading, err error) {
		_, err = s.primary.Query(ctx, s.reads, func(rows pgx.Rows) (err error) {
			readings, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (r Reading, err error) {
				return r, row.Scan(&r.Reaction, &r.Version, &r.Video)
			})
			return err
		}, s.sql.text(name), args...)
		return readings, err
	})
}

// Tally is a sum of likes and dislikes.
type Tally struct {
	Likes    int64 `json:"likes"`
	Dislikes int64 `json:"dislikes"`
}

// Recount holds, in one snapshot, what the counter shards of a video add up to,
// and what its reaction rows do. They are equal, or something is broken.
type Recount struct{ Stored, Rows Tally }

// Recount counts the reactions of a video, at a cost that grows with them. It
// is for checks, not for the request path.
func (s *Store) Recount(ctx context.Context, video VideoID) (Recount, error) {
	var r Recount
	err := s.check(ctx, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, s.sql.text(recount), video).
			Scan(&r.Stored.Likes, &r.Stored.Dislikes, &r.Rows.Likes, &r.Rows.Dislikes)
	})
	if err != nil {
		return Recount{}, fmt.Errorf("recount %q: %w", video, err)
	}
	return r, nil
}

// Videos lists, in order, up to limit videos after the given one that have a
// reaction row or a counter shard. The list is empty only at the end.
func (s *Store) Videos(ctx context.Context, after VideoID, limit int) ([]VideoID, error) {
	videos, err := Collect(ctx, s.Transact, pgx.RowTo[VideoID], string(listVideos), after, limit, AllSlots())
	if err != nil {
		return nil, fmt.Errorf("list videos: %w", err)
	}
	return videos, nil
}

// check runs a read that may take long: the caller's context alone bounds it.
func (s *Store) check(ctx context.Context, read func(pgx.Tx) error) error {
	err := pgx.BeginTxFunc(ctx, s.admin, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, s.sql.dialect.unbounded); err != nil {
			return err
		}
		return read(tx)
	})
	if err != nil {
		return unavailable(err)
	}
	return nil
}

// Now returns the time of the database's clock.
func (s *Store) Now(ctx context.Context) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var now time.Time
	if err := s.reads.QueryRow(ctx, s.sql.dialect.now).Scan(&now); err != nil {
		return time.Time{}, fmt.Errorf("read the database's clock: %w", unavailable(err))
	}
	return now, nil
}

// unavailable marks errors of reads that are not the statement's fault.
func unavailable(err error) error {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	_, refused := errors.AsType[*pgconn.ConnectError](err) // whatever the server says to whom it does not let in
	if !refused && classify(err, beforeCommit) == broken {
		return err
	}
	return &UnavailableError{RetryAfter: retryAfter, Cause: err}
}
