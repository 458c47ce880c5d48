package sqlstore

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

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/sqldb"
)

// SetVideoState changes the state of a video. After it succeeds, no node commits a write that
// read an earlier state. It commits the state, then takes and releases every slot's write lock,
// which waits for all transactions that read the old state.
//
// SetVideoState retries until ctx ends. It then returns an UnsettledError, or an
// UnavailableError if it never reached the database. After a retry, Previous and Changed
// describe the last attempt.
func (s *Store) SetVideoState(ctx context.Context, video storage.VideoID, state storage.VideoState) (storage.VideoChange, error) {
	reached := false
	change, err := retryIdempotent(ctx, func() (storage.VideoChange, error) {
		change, err := s.setVideoState(ctx, video, state)
		reached = reached || !notReached(err)
		return change, err
	})
	if err != nil && !reached {
		unavailable := &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: err}
		return storage.VideoChange{}, fmt.Errorf("set the state of %q: %w", video, unavailable)
	}

	if err == nil && guard.VideoBarrier {
		err = s.WaitForWriters(ctx)
	}
	if err != nil {
		return storage.VideoChange{}, fmt.Errorf("set the state of %q: %w", video, &storage.UnsettledError{Cause: err})
	}
	return change, nil
}

// setVideoState commits the state, in a transaction that writes no regional table.
func (s *Store) setVideoState(ctx context.Context, video storage.VideoID, state storage.VideoState) (storage.VideoChange, error) {
	change := storage.VideoChange{Previous: storage.VideoActive, State: state}

	batch := &pgx.Batch{}
	batch.Queue(s.DB.SQL.Traits.Begin)
	batch.Queue(s.DB.SQL.Text("advance_video_sequence"), 1)
	batch.Queue(s.DB.SQL.Text("insert_video"), video, state)
	batch.Queue(s.DB.SQL.Text("lock_video"), video).Query(sqldb.ScanInto(new(int), &change.Previous, &change.Generation))
	batch.Queue(s.DB.SQL.Text("update_video"), video, state)
	batch.Queue(sqldb.CommitSQL).Exec(sqldb.ExpectCommit(func() {}))
	s.DB.SQL.Traits.QueueClock(batch, &change.CommittedAt)

	if err := s.sendTransaction(ctx, batch); err != nil {
		return storage.VideoChange{}, err
	}

	change.Changed = change.Previous != state
	if change.Changed {
		change.Generation++
	}
	return change, nil
}

// ListVideoStates returns up to limit records, ordered by video id. The first record has the id
// from, or the next higher id. The read is strong.
func (s *Store) ListVideoStates(ctx context.Context, from storage.VideoID, limit int) ([]storage.VideoRecord, error) {
	return sqldb.RetryRead(ctx, s.DB.Reads, func() ([]storage.VideoRecord, error) {
		return sqldb.Collect(ctx, s.DB.Read, pgx.RowToStructByPos[storage.VideoRecord], "lists_video_states", from, limit)
	})
}

// WaitForWriters waits for all in-flight writes by taking and releasing every slot's write lock.
// It retries until ctx ends.
func (s *Store) WaitForWriters(ctx context.Context) error {
	all := sqldb.Column(storage.AllSlots(), func(slot storage.Slot) int64 { return int64(slot) })

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(s.DB.SQL.Traits.BarrierConns)
	for slots := range slices.Chunk(all, s.DB.SQL.Traits.BarrierSlots) {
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

// lockAndReleaseHeads waits for the slots' in-flight writes, by locking the head rows that every write locks first.
// CockroachDB may drop a running write's FOR UPDATE lock, so there the function also updates the head rows. A write
// that has lost its lock conflicts with that update, and cannot commit.
func (s *Store) lockAndReleaseHeads(ctx context.Context, slots []int64) error {
	texts, placement := s.DB.SQL.ForSlots(slots...)

	locked := 0
	batch := &pgx.Batch{}
	batch.Queue(s.DB.SQL.Traits.Begin)
	batch.Queue(texts[sqldb.LockHeads], slots).Query(sqldb.ScanInto(&locked, nil, nil, nil, nil))
	if s.DB.SQL.Traits.MayLoseLocks {
		batch.Queue(texts[sqldb.TouchHeads], slots)
	}
	batch.Queue(sqldb.CommitSQL).Exec(sqldb.ExpectCommit(func() {}))

	err := s.sendTransaction(ctx, batch)
	if err == nil && locked != len(slots) {
		err = storage.ErrStaleMap
	}

	if sqldb.IsStalePlacement(err) {
		invalidated := s.DB.SQL.Invalidate(placement)
		if invalidated {
			return &stalePlacementError{err}
		}
	}
	return err
}

// stalePlacementError means that a statement looked for rows in the wrong region. The retry does
// not use the outdated slot-to-region map. The type has no Unwrap on purpose: its cause,
// ErrStaleMap or an undefined column, would be classified as permanent and prevent the retry.
type stalePlacementError struct{ cause error }

func (e *stalePlacementError) Error() string { return e.cause.Error() }

// sendTransaction runs a whole transaction in one round trip on an admin connection.
func (s *Store) sendTransaction(ctx context.Context, batch *pgx.Batch) error {
	ctx, cancel := context.WithTimeoutCause(ctx, s.DB.Timeouts.Attempt, sqldb.ErrAttemptTimeout)
	defer cancel()

	conn, err := s.acquireAdmin(ctx)
	if err != nil {
		return &notReachedError{err}
	}
	defer s.DB.Release(ctx, conn)

	s.DB.Primary.Queue(batch, new(string))
	return sqldb.Send(ctx, conn, batch)
}

// acquireAdmin acquires an admin connection, for at most adminLogins callers at a time.
// WaitForWriters needs many connections. On a busy server, that many concurrent logins would
// all time out and then all be retried.
func (s *Store) acquireAdmin(ctx context.Context) (*pgxpool.Conn, error) {
	select {
	case s.adminLogins <- struct{}{}:
		defer func() { <-s.adminLogins }()
		return s.DB.Acquire(ctx, s.DB.Admin)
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
	wait.InitialInterval = sqldb.BackoffBase
	wait.MaxInterval = sqldb.BackoffMax

	return backoff.Retry(ctx, func() (T, error) {
		done, err := do()
		permanent := !notReached(err) && sqldb.Classify(err, sqldb.CommitSent) == sqldb.Broken
		if err != nil && ctx.Err() == nil && permanent {
			return done, backoff.Permanent(err)
		}
		return done, err
	}, backoff.WithBackOff(wait), backoff.WithMaxElapsedTime(time.Duration(0)))
}
