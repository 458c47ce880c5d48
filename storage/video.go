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

// VideoChange is the result of SetVideoState.
type VideoChange struct {
	Previous VideoState
	State    VideoState
	Changed  bool
	// Generation increases by one with every change of the video's state. It is 0 if the state
	// has never changed.
	Generation int64
	// CommittedAt is the database's clock, read after the commit. Counts with a later as-of
	// reflect this state.
	CommittedAt time.Time
}

// UnsettledError means that a video's state may or may not have been stored, or that
// in-flight writes may still use the old state. A retry is safe.
type UnsettledError struct{ Cause error }

func (e *UnsettledError) Error() string { return fmt.Sprintf("video state is unsettled: %v", e.Cause) }
func (e *UnsettledError) Unwrap() error { return e.Cause }

// SetVideoState changes the state of a video. After it succeeds, no node commits a write
// that read an earlier state. It commits the state, then locks and releases every slot's
// head, which waits for all transactions that read the old state.
//
// SetVideoState retries until ctx ends. It then returns an UnsettledError, or an
// UnavailableError if it never reached the database. After a retry, Previous and Changed
// describe the last attempt.
func (s *Store) SetVideoState(ctx context.Context, video VideoID, state VideoState) (VideoChange, error) {
	reached := false
	change, err := retryIdempotent(ctx, func() (VideoChange, error) {
		change, err := s.setVideoState(ctx, video, state)
		reached = reached || !notReached(err)
		return change, err
	})
	if err != nil && !reached {
		return VideoChange{}, fmt.Errorf("set the state of %q: %w", video, &UnavailableError{RetryAfter: retryAfter, Cause: err})
	}
	if err == nil && guardVideoBarrier {
		err = s.waitForWriters(ctx)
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
	batch.Queue(s.sql.text(lockVideo), video).Query(scanInto(new(int), &change.Previous, &change.Generation))
	batch.Queue(s.sql.text(updateVideo), video, state)
	batch.Queue(commitSQL).Exec(expectCommit(func() {}))
	s.sql.dialect.queueClock(batch, &change.CommittedAt)
	if err := s.sendTransaction(ctx, batch); err != nil {
		return VideoChange{}, err
	}
	if change.Changed = change.Previous != state; change.Changed {
		change.Generation++
	}
	return change, nil
}

// waitForWriters waits for all in-flight writes by locking and releasing every slot's head.
func (s *Store) waitForWriters(ctx context.Context) error {
	all := column(AllSlots(), func(slot Slot) int64 { return int64(slot) })
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(s.sql.dialect.barrierConns)
	for slots := range slices.Chunk(all, s.sql.dialect.barrierSlots) {
		group.Go(func() error {
			_, err := retryIdempotent(ctx, func() (struct{}, error) { return struct{}{}, s.lockAndReleaseHeads(ctx, slots) })
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return fmt.Errorf("wait for writes in flight: %w", err)
	}
	return nil
}

// lockAndReleaseHeads locks heads as a write does, and releases them. On a database that can
// lose locks it also updates the heads, so that an earlier lock holder cannot commit
// afterwards.
func (s *Store) lockAndReleaseHeads(ctx context.Context, slots []int64) error {
	texts, by := s.sql.forSlots(slots...)
	locked := 0
	batch := &pgx.Batch{}
	batch.Queue(s.sql.dialect.begin)
	batch.Queue(texts[lockHeads], slots).Query(scanInto(&locked, nil, nil, nil))
	if s.sql.dialect.mayLoseLocks {
		batch.Queue(texts[touchHeads], slots)
	}
	batch.Queue(commitSQL).Exec(expectCommit(func() {}))
	err := s.sendTransaction(ctx, batch)
	if err == nil && locked != len(slots) {
		err = ErrStaleMap
	}
	if isStalePlacement(err) && s.sql.invalidate(by) {
		return &stalePlacementError{err}
	}
	return err
}

// stalePlacementError means that rows were not in the regions that the placement named. The
// retry does not use that placement. The type has no Unwrap on purpose: its cause, a stale
// map or an undefined column, would be classified as permanent and prevent the retry.
type stalePlacementError struct{ cause error }

func (e *stalePlacementError) Error() string { return e.cause.Error() }

// sendTransaction runs a whole transaction in one round trip on an admin connection.
func (s *Store) sendTransaction(ctx context.Context, batch *pgx.Batch) error {
	ctx, cancel := context.WithTimeoutCause(ctx, attemptTimeout, errAttemptTimeout)
	defer cancel()
	conn, err := s.acquireAdmin(ctx)
	if err != nil {
		return &notReachedError{err}
	}
	defer release(ctx, conn)
	s.primary.Queue(batch, new(string))
	return send(ctx, conn, batch)
}

// acquireAdmin acquires an admin connection, for at most adminLogins callers at a time.
// waitForWriters needs many connections. On a busy server, that many concurrent logins would
// all time out and then all be retried.
func (s *Store) acquireAdmin(ctx context.Context) (*pgxpool.Conn, error) {
	select {
	case s.adminLogins <- struct{}{}:
		defer func() { <-s.adminLogins }()
		return acquire(ctx, s.admin)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// notReachedError means that no connection was available, so nothing was sent.
type notReachedError struct{ cause error }

func (e *notReachedError) Error() string { return e.cause.Error() }
func (e *notReachedError) Unwrap() error { return e.cause }

func notReached(err error) bool {
	_, is := errors.AsType[*notReachedError](err)
	return is
}

// retryIdempotent retries an idempotent operation with backoff until it succeeds, fails
// permanently, or ctx ends.
func retryIdempotent[T any](ctx context.Context, do func() (T, error)) (T, error) {
	wait := backoff.NewExponentialBackOff()
	wait.InitialInterval, wait.MaxInterval = backoffBase, backoffMax
	return backoff.Retry(ctx, func() (T, error) {
		done, err := do()
		permanent := !notReached(err) && classify(err, commitSent) == broken
		if err != nil && ctx.Err() == nil && permanent {
			return done, backoff.Permanent(err)
		}
		return done, err
	}, backoff.WithBackOff(wait), backoff.WithMaxElapsedTime(time.Duration(0)))
}
