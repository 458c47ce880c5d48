package storage

import (
	"cmp"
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
	slots, videos := placeColumns(places)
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

// Own is a user's reaction to a video.
type Own struct {
	State
	// Recent means that the caller's counts may lack the reaction. Counts then includes it,
	// or is nil while the projection is far behind.
	Recent bool
	Counts *Counts
}

// GetWithCounts reads a user's reactions strongly, in the order of places. asOf holds the
// as-of of the counts that the caller has for each place.
func (s *Store) GetWithCounts(ctx context.Context, user UserID, places []Place, asOf []time.Time) ([]Own, error) {
	ctx, cancel := s.reading(ctx)
	defer cancel()
	slots, videos := placeColumns(places)
	all, err := reread(ctx, s.reads, func() (all []Own, err error) {
		_, err = s.primary.Query(ctx, s.reads, AppendTo(&all, s.scanOwn), s.sql.text(readWithCounts), slots, videos, asOf, user, maxReplySearch/max(1, len(places)))
		return all, err
	})
	if err != nil {
		return nil, fmt.Errorf("read reactions to %d videos: %w", len(places), s.unread(err))
	}
	return all, nil
}

func (s *Store) scanOwn(row pgx.CollectableRow) (own Own, err error) {
	var asOf *time.Time
	var stored Delta
	var counted *Reaction
	if err = row.Scan(&own.Reaction, &own.Version, &asOf, &stored.Likes, &stored.Dislikes, &counted); asOf != nil {
		own.Recent, own.Counts = true, withUncounted(stored, counted, own.Reaction, asOf.Add(-s.writer.doubt))
	}
	return own, err
}

// withUncounted adds a user's uncounted changes to stored counts. Their sum is the transition
// from the counted reaction to the current one. counted is nil if there is no such change.
func withUncounted(stored Delta, counted *Reaction, current Reaction, asOf time.Time) *Counts {
	before := *cmp.Or(counted, &current)
	sum := stored.Plus(Transition(before, current))
	if before == searchTooLong || sum.subtracts() { // only drift makes a count negative
		return nil
	}
	return &Counts{Tally(sum), asOf}
}

func placeColumns(places []Place) (slots []int64, videos []string) {
	for _, place := range places {
		slots, videos = append(slots, int64(place.Slot)), append(videos, string(place.Video))
	}
	return slots, videos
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
