package groupcommit

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

func TestUnsentWriteNeverHasUnknownOutcome(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: func(ctx context.Context, _ []storage.Set) *txn.Error {
		storage.Sleep(ctx, time.Second) // a database that cannot be reached
		return &txn.Error{Class: sqldb.Outage, Err: errors.New("no route to the database")}
	}}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		var wg sync.WaitGroup
		var unknowns atomic.Int64
		for slot := range storage.Slot(40) {
			wg.Go(func() {
				err := within(t, c, slot, 5*time.Second)
				if err == nil {
					t.Error("the write succeeded without a database")
				}
				if errors.Is(err, storage.ErrOutcomeUnknown) {
					unknowns.Add(1)
				}
			})
		}
		wg.Wait()
		require.Zero(t, unknowns.Load())
	})
}

func TestWriteAbandonedDuringCommitHasUnknownOutcome(t *testing.T) {
	t.Parallel()
	db := &scripted{
		attempt: succeed,
		commit:  func() { sleep(2 * time.Second) },
	}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		require.ErrorIs(t, within(t, c, 1, time.Second), storage.ErrOutcomeUnknown)
		sleep(time.Minute)
		require.EqualValues(t, 1, db.applied.Load())

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.Set(ctx, storage.Set{AwaitCommit: t.Context().Done()})
		require.NoError(t, err, "AwaitCommit outlasts the deadline")
	})
}

// failingCommitDB is a fake database whose transactions can fail after COMMIT was sent.
type failingCommitDB struct {
	*scripted
	attempt func() *txn.Error
}

func (d *failingCommitDB) Run(ctx context.Context, sets []storage.Set, stillWaiting func(int) bool) (*txn.Attempt, *txn.Error) {
	if f := d.attempt(); f != nil {
		for i := range sets {
			stillWaiting(i)
		}
		return nil, f
	}
	return d.scripted.Run(ctx, sets, stillWaiting)
}

// A COMMIT that failed because of a conflict certainly applied nothing. A caller that gives
// up during the retry gets a definite error.
func TestWriteAbandonedBetweenAttemptsIsNotApplied(t *testing.T) {
	t.Parallel()
	tries := 0
	db := &scripted{attempt: succeed}
	tx := &failingCommitDB{scripted: db, attempt: func() *txn.Error {
		if tries++; tries == 1 {
			return &txn.Error{Class: sqldb.Restart, Err: errors.New("serialization failure")}
		}
		sleep(2 * time.Second)
		return nil
	}}
	synctest.Test(t, func(t *testing.T) {
		withCommitter(t, Config{Workers: 1}, false, tx, func(t *testing.T, c *Committer) {
			err := within(t, c, 1, time.Second)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.NotErrorIs(t, err, storage.ErrOutcomeUnknown)
		})
		require.Equal(t, 2, tries)
		require.Zero(t, db.applied.Load())
	})
}
