package groupcommit

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

// The scripted database imitates these timeouts of a real database.
const (
	statementTimeout = 4 * time.Second
	headLockTimeout  = 1500 * time.Millisecond
)

// scripted is a fake database whose transactions call functions of the test. It simulates a
// database that is slow, blocked or down.
type scripted struct {
	attempt func(ctx context.Context, sets []storage.Set) *txn.Error
	commit  func()       // nil: takes no time
	applied atomic.Int64 // number of committed writes
}

func (s *scripted) Run(ctx context.Context, sets []storage.Set, stillWaiting func(int) bool) (*txn.Attempt, *txn.Error) {
	if f := s.attempt(ctx, sets); f != nil {
		return nil, f
	}
	replies := make([]txn.Reply, len(sets))
	for i := range sets {
		if stillWaiting(i) {
			s.applied.Add(1)
		} else {
			replies[i].Err = txn.ErrAbandoned
		}
	}
	if s.commit != nil {
		s.commit()
	}
	return &txn.Attempt{Plan: &txn.Plan{Replies: replies}}, nil
}

func (s *scripted) UnlockedSlots(_ context.Context, slots []storage.Slot) ([]storage.Slot, error) {
	return slots, nil
}

func (s *scripted) LookUp(context.Context, *txn.Attempt) (bool, error) {
	return false, errors.New("no look-up in this test")
}

// outage returns the failure of an attempt that the database has ended with an SQLSTATE.
func outage(state string) *txn.Error {
	return &txn.Error{Class: sqldb.Outage, Err: &pgconn.PgError{Code: state}}
}

// succeed is an attempt that takes no time.
func succeed(context.Context, []storage.Set) *txn.Error { return nil }

// hang is an attempt that blocks until ctx ends, and then reports an outage.
func hang(ctx context.Context, _ []storage.Set) *txn.Error {
	<-ctx.Done()
	return &txn.Error{Class: sqldb.Outage, Err: context.Cause(ctx)}
}

// inBubble runs test with a committer and a scripted database, in a synctest bubble.
func inBubble(t *testing.T, cfg Config, db *scripted, test func(t *testing.T, c *Committer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { withCommitter(t, cfg, false, db, test) })
}

// inBubbleBySlots runs test in a synctest bubble, with a committer that writes only one slot in each transaction.
func inBubbleBySlots(t *testing.T, cfg Config, db *scripted, test func(t *testing.T, c *Committer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { withCommitter(t, cfg, true, db, test) })
}

func withCommitter(t *testing.T, cfg Config, oneSlot bool, db transactor, test func(t *testing.T, c *Committer)) {
	t.Helper()
	c := newCommitter(cfg.WithDefaults(), oneSlot, db, newMetrics(prometheus.NewRegistry()), zap.NewNop())
	ctx, stop := context.WithCancel(t.Context())
	finish, abort := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = c.Run(ctx, finish) // tests that check this error call Run directly
	}()
	defer func() {
		stop()
		time.AfterFunc(5*time.Second, abort)
		<-ended
	}()
	test(t, c)
}

func within(t *testing.T, c *Committer, slot storage.Slot, limit time.Duration) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	_, err := c.Set(ctx, storage.Set{Slot: slot, Video: "cat", User: storage.UserID(fmt.Sprint(slot)), Desired: storage.Like})
	return err
}

func sleep(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // advances the fake clock of synctest
}

func TestIdleCommitterAdmitsWriteAfterSlowPeriod(t *testing.T) {
	t.Parallel()
	slow := true
	db := &scripted{attempt: func(context.Context, []storage.Set) *txn.Error {
		if slow {
			sleep(1500 * time.Millisecond)
		}
		return nil
	}}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		for range 10 {
			require.NoError(t, within(t, c, 1, 5*time.Second))
		}
		slow = false
		sleep(10 * time.Minute)
		require.NoError(t, within(t, c, 1, time.Second), "an idle committer attempts the write")
	})
}

// On CockroachDB each transaction writes only one slot, so a blocked transaction does not delay writes to other
// slots.
func TestBatchHoldsOneSlotOnCockroachDB(t *testing.T) {
	t.Parallel()
	var batches [][]storage.Set
	db := &scripted{attempt: func(_ context.Context, sets []storage.Set) *txn.Error {
		batches = append(batches, sets)
		sleep(100 * time.Millisecond)
		return nil
	}}
	inBubbleBySlots(t, Config{Workers: 1, BatchLimit: 8}, db, func(t *testing.T, c *Committer) {
		var wg sync.WaitGroup
		for i := range 60 {
			wg.Go(func() { assert.NoError(t, within(t, c, storage.Slot(i%3), 5*time.Second)) })
		}
		wg.Wait()
	})
	require.Equal(t, int64(60), db.applied.Load())
	require.LessOrEqual(t, len(batches), 10, "batches are as full as possible")
	for _, batch := range batches {
		require.LessOrEqual(t, len(batch), 8)
		for _, set := range batch {
			require.Equal(t, batch[0].Slot, set.Slot)
		}
	}
}

// A write is left out of a COMMIT whose reply would arrive after the write's deadline.
// Otherwise the caller would get an unknown outcome.
func TestWriteWithoutTimeForCommitIsNotApplied(t *testing.T) {
	t.Parallel()
	var locked atomic.Int64
	db := &scripted{
		attempt: func(context.Context, []storage.Set) *txn.Error { sleep(time.Duration(locked.Load())); return nil },
		commit:  func() { sleep(80 * time.Millisecond) },
	}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		for range 40 {
			require.NoError(t, within(t, c, 1, time.Second))
		}
		locked.Store(int64(950 * time.Millisecond)) // simulates a wait for another node's lock on the slot
		err := within(t, c, 1, time.Second)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, storage.ErrOutcomeUnknown)
		sleep(time.Second)
		require.Equal(t, int64(40), db.applied.Load())
		locked.Store(int64(850 * time.Millisecond))
		require.NoError(t, within(t, c, 2, time.Second), "the deadline covers the lock wait and the commit")
	})
}

// After a period of slow commits, writes with short deadlines soon succeed again.
func TestCommitTimeBudgetRecoversAfterSlowPeriod(t *testing.T) {
	t.Parallel()
	var takes atomic.Int64
	takes.Store(int64(3 * time.Second))
	db := &scripted{
		attempt: succeed,
		commit:  func() { sleep(time.Duration(takes.Load())) },
	}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		for range 40 {
			require.NoError(t, within(t, c, 1, 5*time.Second))
		}
		takes.Store(int64(10 * time.Millisecond))
		require.NoError(t, within(t, c, 1, 300*time.Millisecond))
		tries := 0
		for tries < 50 && within(t, c, 1, 50*time.Millisecond) != nil {
			tries++
		}
		require.Less(t, tries, 50)
	})
}

// R43: a write fails fast while the database is known to be down. While the database appears
// to be up, the write waits until its deadline.
func TestWriteFailsFastWhileDatabaseIsDown(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: hang}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		require.ErrorIs(t, within(t, c, 1, 5*time.Second), context.DeadlineExceeded, "the database appears to be up")
		isDown := atomic.Bool{}
		c.outage = func() error {
			if isDown.Load() {
				return &storage.UnavailableError{Cause: errors.New("no route to the database")}
			}
			return nil
		}
		refusedAfter := func(limit time.Duration) time.Duration {
			began := time.Now()
			var unavailable *storage.UnavailableError
			err := within(t, c, 2, limit)
			require.ErrorAs(t, err, &unavailable)
			require.NotErrorIs(t, err, storage.ErrOutcomeUnknown)
			return time.Since(began)
		}
		timer := time.AfterFunc(time.Second, func() { isDown.Store(true) })
		defer timer.Stop()
		require.Equal(t, 5*time.Second, refusedAfter(5*time.Second), "the database went down during the wait, without a signal")
		require.Equal(t, sqldb.OutageGracePeriod, refusedAfter(5*time.Second))
		isDown.Store(false)
		down := make(chan struct{})
		c.down = func() <-chan struct{} { return down }
		time.AfterFunc(time.Second, func() { isDown.Store(true); close(down) })
		require.Equal(t, time.Second+sqldb.OutageGracePeriod, refusedAfter(5*time.Second), "the database went down during the wait, with a signal")
		require.Equal(t, sqldb.OutageGracePeriod/2, refusedAfter(sqldb.OutageGracePeriod/2))
		for range 100 {
			refusedAfter(5 * time.Second)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.pruneAllLocked(time.Now())
		require.Empty(t, c.waiting)
	})
}

// Only a write that certainly was not applied fails fast when the database is down. A write
// whose COMMIT is in flight waits for the outcome.
func TestInFlightCommitIsAwaitedWhileDatabaseIsDown(t *testing.T) {
	t.Parallel()
	db := &scripted{
		attempt: succeed,
		commit:  func() { sleep(3 * time.Second) },
	}
	inBubble(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		c.outage = func() error { return &storage.UnavailableError{} }
		require.NoError(t, within(t, c, 1, 5*time.Second))
	})
}

// R43: after a statement timeout, a retry would probably take as long again. A write without that much time left
// fails at once, instead of waiting until its deadline.
func TestStatementTimeoutRejectsShortDeadlines(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: func(context.Context, []storage.Set) *txn.Error {
		sleep(statementTimeout)
		return outage("57014")
	}}
	inBubbleBySlots(t, Config{Workers: 1}, db, func(t *testing.T, c *Committer) {
		for range 3 {
			began := time.Now()
			var unavailable *storage.UnavailableError
			require.ErrorAs(t, within(t, c, 7, 5*time.Second), &unavailable)
			require.LessOrEqual(t, time.Since(began), statementTimeout+sqldb.BackoffMax)
		}
	})
}

// One slot makes a shared batch hit the statement timeout. The write to the batch's other slot is still retried,
// although its time left is shorter than the failed attempt took.
func TestStatementTimeoutOfOneSlotDoesNotRejectOthers(t *testing.T) {
	t.Parallel()
	const first, blocked, other = 1, 3, 5
	db := &scripted{attempt: func(_ context.Context, sets []storage.Set) *txn.Error {
		for _, set := range sets {
			switch set.Slot {
			case first:
				sleep(100 * time.Millisecond) // meanwhile the other two writes queue up as one batch
			case blocked:
				sleep(statementTimeout)
				return outage("57014")
			}
		}
		return nil
	}}
	inBubble(t, Config{Workers: 1, RequestTimeout: time.Minute}, db, func(t *testing.T, c *Committer) {
		var all sync.WaitGroup
		defer all.Wait()
		all.Go(func() { assert.NoError(t, within(t, c, first, time.Second)) })
		sleep(50 * time.Millisecond)
		all.Go(func() { assert.Error(t, within(t, c, blocked, statementTimeout+2*time.Second)) })
		all.Go(func() { assert.NoError(t, within(t, c, other, statementTimeout+2*time.Second)) })
	})
}

func TestExpiredWritesDoNotFillQueue(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: func(ctx context.Context, sets []storage.Set) *txn.Error {
		if sets[0].Slot == 7 {
			return hang(ctx, sets)
		}
		return nil
	}}
	inBubble(t, Config{Workers: 1, QueueLimit: 20}, db, func(t *testing.T, c *Committer) {
		// Pretend that slot 7 has a transaction in flight, so that its writes stay queued.
		c.update(func() { c.slots[7].batch = &batch{began: time.Now()} })
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() { assert.Error(t, within(t, c, 7, 100*time.Millisecond)) })
		}
		wg.Wait()
		require.NoError(t, within(t, c, 1, time.Second))
	})
}

func TestDrainTimeoutFailsPendingWrites(t *testing.T) { // R44
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := &scripted{attempt: hang}
		cfg := Config{Workers: 1, BatchLimit: 1, RequestTimeout: time.Minute}.WithDefaults()
		c := newCommitter(cfg, false, db, newMetrics(nil), zap.NewNop())
		ctx, stop := context.WithCancel(t.Context())
		finish, abort := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- c.Run(ctx, finish) }()
		var wg sync.WaitGroup
		for slot := range storage.Slot(5) {
			wg.Go(func() {
				var unavailable *storage.UnavailableError
				assert.ErrorAs(t, within(t, c, slot, time.Minute), &unavailable, "every caller learns that its write was not applied")
			})
		}
		synctest.Wait()
		stop()
		synctest.Wait()
		require.Empty(t, ended)
		abort()
		require.ErrorIs(t, <-ended, errDrainTimeout)
		wg.Wait()
	})
}

// Likewise advises CockroachDB operators to set kv.transaction.write_pipelining.max_batch_size to 2048, which is
// enough for batches of 512 writes. If the default batch limit changes, that advice must change too.
func TestDefaultBatchLimit(t *testing.T) {
	require.Equal(t, 512, Config{}.WithDefaults().BatchLimit)
}

// A write needs time for the in-flight transaction and for its own. With a shorter deadline
// it is rejected immediately, even if the next batch has room.
func TestAdmissionRejectsShortDeadlineImmediately(t *testing.T) {
	t.Parallel()
	db := newTimedDB(200 * time.Millisecond)
	inBubble(t, Config{Workers: 1}, &scripted{attempt: db.attempt}, func(t *testing.T, c *Committer) {
		primeLatency(t, c)
		var all sync.WaitGroup
		require.Zero(t, burst(t, &all, c, 1, 1, "first"))
		sleep(50 * time.Millisecond)
		began := time.Now()
		var overloaded *storage.OverloadedError
		require.ErrorAs(t, within(t, c, 2, 340*time.Millisecond), &overloaded)
		require.Zero(t, time.Since(began))
		require.NoError(t, within(t, c, 2, 360*time.Millisecond))
		all.Wait()
	})
}

func TestLatencyEstimateIsMedian(t *testing.T) {
	t.Parallel()
	var latency median
	var got []time.Duration
	for _, took := range []time.Duration{9, 9, 9, 9, 9, 5000, 9, 9, 9, 9, 70, 70, 70, 1, 1, 1} {
		latency.add(took)
		got = append(got, latency.get())
	}
	require.Equal(t, []time.Duration{0, 0, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 70, 70, 70, 1}, got)
}
