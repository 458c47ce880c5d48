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

// Get reads one reaction strongly: the result includes every write to its key that any node
// has acknowledged. For a deleted video, Get returns a VideoDeletedError.
func (s *Store) Get(ctx context.Context, slot Slot, video VideoID, user UserID) (State, error) {
	reactions, err := s.GetMany(ctx, user, []Key{{slot, video}})
	if err != nil {
		return State{}, err
	}
	if reactions[0].Video == VideoDeleted {
		return State{}, &VideoDeletedError{}
	}
	return reactions[0].State, nil
}

// Key identifies one reaction of a given user.
type Key struct {
	Slot  Slot
	Video VideoID
}

// VideoReaction is one reaction and the state of its video.
type VideoReaction struct {
	State
	Video VideoState
}

// GetMany is like Get for several reactions of one user. It takes one round trip and returns
// the reactions in the order of keys.
func (s *Store) GetMany(ctx context.Context, user UserID, keys []Key) ([]VideoReaction, error) {
	scan := func(row pgx.CollectableRow) (r VideoReaction, err error) {
		return r, row.Scan(&r.Reaction, &r.Version, &r.Video)
	}
	return readKeys(ctx, s, scan, readOwnReactions, keys, user)
}

// Own is a user's reaction to a video.
type Own struct {
	State
	// Recent means that the caller's counts may lack the reaction. Counts then includes it,
	// or is nil while the projection is far behind.
	Recent bool
	Counts *Counts
}

// GetWithCounts reads a user's reactions strongly, in the order of keys. asOf holds the
// as-of of the counts that the caller has for each key.
func (s *Store) GetWithCounts(ctx context.Context, user UserID, keys []Key, asOf []time.Time) ([]Own, error) {
	return readKeys(ctx, s, s.scanOwn, readWithCounts, keys, asOf, user, maxReplySearch/max(1, len(keys)))
}

// readKeys runs a strong read whose first two parameters are the slots and videos of keys.
func readKeys[T any](ctx context.Context, s *Store, scan pgx.RowToFunc[T], name statement, keys []Key, args ...any) ([]T, error) {
	ctx, cancel := s.readContext(ctx)
	defer cancel()
	slots := column(keys, func(k Key) int64 { return int64(k.Slot) })
	videos := column(keys, func(k Key) string { return string(k.Video) })
	all, err := retryRead(ctx, s.reads, func() (all []T, err error) {
		_, err = s.primary.Query(ctx, s.reads, AppendTo(&all, scan), s.sql.text(name), append([]any{slots, videos}, args...)...)
		return all, err
	})
	if err != nil {
		return nil, fmt.Errorf("read reactions to %d videos: %w", len(keys), s.readError(err))
	}
	return all, nil
}

func (s *Store) scanOwn(row pgx.CollectableRow) (own Own, err error) {
	var asOf *time.Time
	var stored Tally
	var counted *Reaction
	if err = row.Scan(&own.Reaction, &own.Version, &asOf, &stored.Likes, &stored.Dislikes, &counted); asOf != nil {
		own.Recent, own.Counts = true, withUncounted(stored, counted, own.Reaction, asOf.Add(-s.primaryCounts.clockUncertainty))
	}
	return own, err
}

// withUncounted adds a user's uncounted changes to stored counts. Their sum is the transition
// from the counted reaction to the current one. counted is nil if there is no such change.
func withUncounted(stored Tally, counted *Reaction, current Reaction, asOf time.Time) *Counts {
	before := *cmp.Or(counted, &current)
	sum := stored.Plus(Transition(before, current))
	if before == searchTooLong || sum.subtracts() { // only drift makes a count negative
		return nil
	}
	return &Counts{sum, asOf}
}

// Recount holds the sum of a video's counter shards and the count of its reaction rows, both
// from one snapshot. A difference means that the data is corrupt.
type Recount struct{ Stored, Rows Tally }

// Recount counts the reaction rows of a video. Its cost grows with their number, so it is
// for checks, not for the request path.
func (s *Store) Recount(ctx context.Context, video VideoID) (Recount, error) {
	var r Recount
	err := s.longRead(ctx, func(tx pgx.Tx) error {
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

// longRead runs a read-only transaction that only ctx limits in time.
func (s *Store) longRead(ctx context.Context, read func(pgx.Tx) error) error {
	err := pgx.BeginTxFunc(ctx, s.admin, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, s.sql.dialect.unbounded); err != nil {
			return err
		}
		return read(tx)
	})
	return unavailable(err)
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

// unavailable wraps a read error in an UnavailableError, unless the statement or the context caused it.
// It returns nil for nil.
func unavailable(err error) error {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	_, refused := errors.AsType[*pgconn.ConnectError](err) // a failed login counts as unavailable, whatever its SQLSTATE
	if !refused && classify(err, beforeCommit) == broken {
		return err
	}
	return &UnavailableError{RetryAfter: retryAfter, Cause: err}
}
