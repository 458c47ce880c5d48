package limits

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"likewise/regions/internal/guard"
	"likewise/storage"
)

// Share bounds the work that all visitors together have in flight in one queue or connection pool. Further visitors
// wait outside that queue, so the queue keeps room for signed-in users. A Share limits no rate: on an idle node,
// visitors are as fast as the database.
type Share struct{ places *semaphore.Weighted }

// NewShare returns a Share with the given number of places.
func NewShare(places int64) Share { return Share{semaphore.NewWeighted(places)} }

// Do takes places for as long as work runs. If no places become free in half of the time until ctx's deadline, Do
// returns a *storage.OverloadedError.
func (s Share) Do(ctx context.Context, places int, work func() error) error {
	if !guard.SignedInShare {
		return work()
	}

	// Acquire fails after the deadline even if places are free. A client's short deadline must not look like overload.
	if !s.places.TryAcquire(int64(places)) {
		if err := s.wait(ctx, places); err != nil {
			return &storage.OverloadedError{RetryAfter: time.Second}
		}
	}
	defer s.places.Release(int64(places))

	return work()
}

func (s Share) wait(ctx context.Context, places int) error {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	return s.places.Acquire(ctx, int64(places))
}

// ShareWrites returns a SetFunc that calls commit, with at most the given number of visitors' writes in flight.
func ShareWrites(writes int64, commit SetFunc) SetFunc {
	share := NewShare(writes)

	return func(ctx context.Context, set storage.Set) (result storage.Result, err error) {
		if !set.User.IsVisitor() {
			return commit(ctx, set)
		}

		err = share.Do(ctx, 1, func() error {
			result, err = commit(ctx, set)
			return err
		})
		return result, err
	}
}
