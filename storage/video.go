package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"
)

// VideoChange is what SetVideoState led to.
type VideoChange struct {
	Previous VideoState
	State    VideoState
	Changed  bool
	// Generation goes up by one at every change of the video's state. 0: there
	// never was one.
	Generation int64
	// CommittedAt is the database's clock, read after the commit. Counts whose
	// as-of is later know this state.
	CommittedAt time.Time
}

// UnsettledError means that a video's state may or may not have been set, or
// is set but not yet in force everywhere. Setting it again has one effect.
type UnsettledError struct{ Cause error }

func (e *UnsettledError) Error() string { return fmt.Sprintf("video state is unsettled: %v", e.Cause) }
func (e *UnsettledError) Unwrap() error { return e.Cause }

// SetVideoState brings a video to a state. When it returns without an error, no
// Set commits any more, at any node, that saw another state: the state is
// committed first, and then every slot's head is taken once and released, so
// that each transaction which had read the old state has ended.
//
// It is tried again until ctx ends, which then is an UnsettledError, or an
// UnavailableError if the database was never reached. After a repeat inside,
// Previous and Changed are those of the last attempt.
func (s *Store) SetVideoState(ctx context.Context, video VideoID, state VideoState) (VideoChange, error) {
	reached := false
	change, err := persist(ctx, func() (VideoChange, error) {
		change, err := s.setVideoState(ctx, video, state)
		reached = reached || !notReached(err)
		return change, err
	})
	if err != nil && !reached {
		return VideoChange{}, fmt.Errorf("set the state of %q: %w", video, &UnavailableError{RetryAfter: retryAfter, Cause: err})
	}
	if err == nil && guardVideoBarrier {
		err = s.barrier(ctx)
	}
	if err != nil {
		return VideoChange{}, fmt.Errorf("set the state of %q: %w", video, &UnsettledError{err})
	}
	return change, nil
}

// setVideoState commits the state, in a transaction that writes nothing else.
func (s *Store) setVideoState(ctx context.Context, video VideoID, state VideoState) (VideoChange, error) {
	change := VideoChange{Previous: VideoActive, State: state}
	batch := &pgx.Batch{}
	batch.Queue(s.sql.dialect.begin)
	batch.Queue(s.sql.text(insertVideo), video, state)
	batch.Queue(s.sql.text(lockVideo), video).Query(func(rows pgx.Rows) error {
		_, err := pgx.ForEachRow(rows, []any{&change.Previous, &change.Generation}, func() error { return nil })
		return err
	})
	batch.Queue(s.sql.text(updateVideo), video, state)
	batch.Queue(commitSQL).Exec(expectCommit(func() {}))
	batch.Queue(s.sql.dialect.clock).QueryRow(func(row pgx.Row) (err error) {
		change.CommittedAt, err = s.sql.dialect.scanClock(row)
		return err
	})
	if err := s.sendAlone(ctx, batch); err != nil {
		return VideoChange{}, err
	}
	if change.Changed = change.Previous != state; change.Changed {
		change.Generation++
	}
	return change, nil
}

// barrier takes and releases the head of every slot.
func (s *Store) barrier(ctx context.Context) error {
	all := make([]int64, Slots)
	for i := range all {
		all[i] = int64(i)
	}
	passing, ctx := errgroup.WithContext(ctx)
	passing.SetLimit(s.sql.dialect.barrierConns)
	for slots := range slices.Chunk(all, s.sql.dialect.barrierSlots) {
		passing.Go(func() error {
			_, err := persist(ctx, func() (struct{}, error) { return struct{}{}, s.passHeads(ctx, slots) })
			return err
		})
	}
	if err := passing.Wait(); err != nil {
		return fmt.Errorf("wait for writes in flight: %w", err)
	}
	return nil
}

// passHeads takes heads as a write does, and releases them. Where a lock can be
// lost it writes them, so that nobody who had taken one before commits after it.
func (s *Store) passHeads(ctx context.Context, slots []int64) error {
	texts, by := s.sql.in(slots...)
	locked := 0
	batch := &pgx.Batch{}
	batch.Queue(s.sql.dialect.begin)
	batch.Queue(texts[lockHeads], slots).Query(func(rows pgx.Rows) error {
		tag, err := pgx.ForEachRow(rows, []any{nil, nil, nil}, func() error { return nil })
		locked = int(tag.RowsAffected())
		return err
	})
	if s.sql.dialect.locksCanGo {
		batch.Queue(texts[touchHeads], slots)
	}
	batch.Queue(commitSQL).Exec(expectCommit(func() {}))
	err := s.sendAlone(ctx, batch)
	if err == nil && locked != len(slots) {
		err = ErrStaleMap
	}
	if misplaced(err) && s.sql.unplace(by) {
		return &misplacedError{err}
	}
	return err
}

// misplacedError means that rows did not lie where a placement said. A repeat
// does not ask it. It has no Unwrap, on purpose: its cause, a stale map or an
// undefined column, would be classified as an end, and a repeat is not one.
type misplacedError struct{ cause error }

func (e *misplacedError) Error() string { return e.cause.Error() }

// sendAlone runs a whole transaction in one flush on a connection that writes.
func (s *Store) sendAlone(ctx context.Context, batch *pgx.Batch) error {
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, errAttemptTimeout)
	defer cancel()
	conn, err := s.inTurn(ctx)
	if err != nil {
		return &notReachedError{err}
	}
	defer release(ctx, conn)
	s.primary.Queue(batch, new(string))
	return send(ctx, conn, batch)
}

// inTurn takes a connection when it is its turn. A barrier wants many at once:
// if all logged in together, on a busy machine none would be let in within its
// time, and all would come again.
func (s *Store) inTurn(ctx context.Context) (*pgxpool.Conn, error) {
	select {
	case s.turns <- struct{}{}:
		defer func() { <-s.turns }()
		return acquire(ctx, s.admin)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// notReachedError means that there was no connection to send anything on.
type notReachedError struct{ cause error }

func (e *notReachedError) Error() string { return e.cause.Error() }
func (e *notReachedError) Unwrap() error { return e.cause }

func notReached(err error) bool {
	_, is := errors.AsType[*notReachedError](err)
	return is
}

// persist repeats what is harmless to repeat, until ctx ends or an error says
// that no repeat will help.
func persist[T any](ctx context.Context, do func() (T, error)) (T, error) {
	wait := backoff.NewExponentialBackOff()
	wait.InitialInterval, wait.MaxInterval = backoffBase, backoffMax
	return backoff.Retry(ctx, func() (T, error) {
		done, err := do()
		hopeless := !notReached(err) && classify(err, commitSent) == broken
		if err != nil && ctx.Err() == nil && hopeless {
			return done, backoff.Permanent(err)
		}
		return done, err
	}, backoff.WithBackOff(wait), backoff.WithMaxElapsedTime(time.Duration(0)))
}
