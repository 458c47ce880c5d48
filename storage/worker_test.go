package storage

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
)

// scripted is a database whose transactions do as the test says. It stands in
// for the real one where time is what matters: slow, stuck or away.
type scripted struct {
	attempt func(ctx context.Context, sets []Set) *failure
	commit  func()       // nil: takes no time
	applied atomic.Int64 // sets of transactions that committed
}

func (s *scripted) run(ctx context.Context, sets []Set, wanted func(int) bool) (*attempt, *failure) {
	if f := s.attempt(ctx, sets); f != nil {
		return nil, f
	}
	verdicts := make([]verdict, len(sets))
	for i := range sets {
		if wanted(i) {
			s.applied.Add(1)
		} else {
			verdicts[i].err = errUnwanted
		}
	}
	if s.commit != nil {
		s.commit()
	}
	return &attempt{plan: &plan{verdicts: verdicts}}, nil
}

func (s *scripted) freeHeads(_ context.Context, slots []Slot) ([]Slot, error) { return slots, nil }

func (s *scripted) lookUp(context.Context, *attempt) (bool, error) {
	return false, errors.New("no look-up in this test")
}

// inBubble runs a committer over a scripted database, in a bubble whose time
// the test moves.
func inBubble(t *testing.T, cfg CommitterConfig, db *scripted, test func(t *testing.T, c *committer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { running(t, cfg, false, db, test) })
}

// inBubbleBySlots does so where a batch holds one slot.
func inBubbleBySlots(t *testing.T, cfg CommitterConfig, db *scripted, test func(t *testing.T, c *committer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { running(t, cfg, true, db, test) })
}

func running(t *testing.T, cfg CommitterConfig, oneSlot bool, db transactor, test func(t *testing.T, c *committer)) {
	t.Helper()
	c := newCommitter(cfg.withDefaults(), oneSlot, db, newMetrics(prometheus.NewRegistry()), zap.NewNop())
	ctx, stop := context.WithCancel(t.Context())
	finish, abort := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = c.run(ctx, finish) // a test that cares runs it itself
	}()
	defer func() {
		stop()
		time.AfterFunc(5*time.Second, abort)
		<-ended
	}()
	test(t, c)
}

func within(t *testing.T, c *committer, slot Slot, limit time.Duration) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	_, err := c.set(ctx, Set{Slot: slot, Video: "cat", User: UserID(fmt.Sprint(slot)), Desired: Like})
	return err
}

func sleep(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a bubble: moves its clock
}

func TestASlowSpellIsForgotten(t *testing.T) {
	t.Parallel()
	slow := true
	db := &scripted{attempt: func(context.Context, []Set) *failure {
		if slow {
			sleep(1500 * time.Millisecond)
		}
		return nil
	}}
	inBubble(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		for range 10 {
			require.NoError(t, within(t, c, 1, 5*time.Second))
		}
		slow = false
		sleep(10 * time.Minute)
		require.NoError(t, within(t, c, 1, time.Second), "an idle worker tries")
	})
}

// On CockroachDB a transaction holds one slot: what waits for others does not
// wait for it.
func TestABatchHoldsOneSlotWhereRowsLieApart(t *testing.T) {
	t.Parallel()
	var batches [][]Set
	db := &scripted{attempt: func(_ context.Context, sets []Set) *failure {
		batches = append(batches, sets)
		sleep(100 * time.Millisecond)
		return nil
	}}
	inBubbleBySlots(t, CommitterConfig{Workers: 1, BatchLimit: 8}, db, func(t *testing.T, c *committer) {
		var wg sync.WaitGroup
		for i := range 60 {
			wg.Go(func() { assert.NoError(t, within(t, c, Slot(i%3), 5*time.Second)) })
		}
		wg.Wait()
	})
	require.Equal(t, int64(60), db.applied.Load())
	require.LessOrEqual(t, len(batches), 10, "each as full as may be")
	for _, batch := range batches {
		require.LessOrEqual(t, len(batch), 8)
		for _, set := range batch {
			require.Equal(t, batch[0].Slot, set.Slot)
		}
	}
}

func TestWhatWasNeverTriedIsNotUnknown(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: func(ctx context.Context, _ []Set) *failure {
		select { // a database that cannot be reached
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
		return &failure{class: outage, err: errors.New("no route to the database")}
	}}
	inBubble(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		var wg sync.WaitGroup
		var unknowns atomic.Int64
		for slot := range Slot(40) {
			wg.Go(func() {
				err := within(t, c, slot, 5*time.Second)
				if err == nil {
					t.Error("it was done")
				}
				if errors.Is(err, ErrOutcomeUnknown) {
					unknowns.Add(1)
				}
			})
		}
		wg.Wait()
		require.Zero(t, unknowns.Load())
		sleep(time.Minute)
		require.Zero(t, db.applied.Load(), "nothing is tried for callers who have gone")
	})
}

// R9: whoever leaves before COMMIT is told that nothing happened, and nothing does.
func TestACallerWhoLeavesBeforeCommitIsLeftOut(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: func(context.Context, []Set) *failure { sleep(2 * time.Second); return nil }}
	inBubble(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		var wg sync.WaitGroup
		wg.Go(func() {
			err := within(t, c, 1, time.Second)
			assert.ErrorIs(t, err, context.DeadlineExceeded) //nolint:testifylint // require is not for goroutines
			assert.NotErrorIs(t, err, ErrOutcomeUnknown, "it is certain")
		})
		wg.Wait()
		sleep(time.Minute)
		require.Zero(t, db.applied.Load())
	})
}

// A commit that cannot be answered in time is not begun: its caller would have to be
// told that nobody knows.
func TestWhoHasNoTimeForACommitIsLeftOut(t *testing.T) {
	t.Parallel()
	var locked atomic.Int64
	db := &scripted{
		attempt: func(context.Context, []Set) *failure { sleep(time.Duration(locked.Load())); return nil },
		commit:  func() { sleep(80 * time.Millisecond) },
	}
	inBubble(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		for range 40 {
			require.NoError(t, within(t, c, 1, time.Second))
		}
		locked.Store(int64(950 * time.Millisecond)) // another node holds the slot
		err := within(t, c, 1, time.Second)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, ErrOutcomeUnknown)
		sleep(time.Second)
		require.Equal(t, int64(40), db.applied.Load())
		locked.Store(int64(850 * time.Millisecond))
		require.NoError(t, within(t, c, 2, time.Second), "there is time for both")
	})
}

// The pace of a slow spell keeps nobody out for long, however little time he has.
func TestSlowCommitsAreForgotten(t *testing.T) {
	t.Parallel()
	var takes atomic.Int64
	takes.Store(int64(3 * time.Second))
	db := &scripted{
		attempt: func(context.Context, []Set) *failure { return nil },
		commit:  func() { sleep(time.Duration(takes.Load())) },
	}
	inBubble(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		for range 40 {
			require.NoError(t, within(t, c, 1, 5*time.Second))
		}
		takes.Store(int64(10 * time.Millisecond))
		require.NoError(t, within(t, c, 1, 300*time.Millisecond))
		tries := 0
		for within(t, c, 1, 50*time.Millisecond) != nil {
			tries++
		}
		require.Less(t, tries, 50)
	})
}

func TestACallerWhoLeavesAtCommitKnowsNothing(t *testing.T) {
	t.Parallel()
	db := &scripted{
		attempt: func(context.Context, []Set) *failure { return nil },
		commit:  func() { sleep(2 * time.Second) },
	}
	inBubble(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		require.ErrorIs(t, within(t, c, 1, time.Second), ErrOutcomeUnknown)
		sleep(time.Minute)
		require.EqualValues(t, 1, db.applied.Load())
	})
}

// R43: of a database that answers nobody a caller hears soon; of one that answered
// a moment ago, when its time is up.
func TestASilentDatabaseIsNotWaitedForLong(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: func(ctx context.Context, _ []Set) *failure {
		<-ctx.Done()
		return &failure{class: outage, err: context.Cause(ctx)}
	}}
	inBubble(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		require.ErrorIs(t, within(t, c, 1, 5*time.Second), context.DeadlineExceeded, "it answers others")
		silent := atomic.Bool{}
		c.silence = func() error {
			if silent.Load() {
				return &UnavailableError{Cause: errors.New("no route to the database")}
			}
			return nil
		}
		refusedAfter := func(limit time.Duration) time.Duration {
			began := time.Now()
			var unavailable *UnavailableError
			err := within(t, c, 2, limit)
			require.ErrorAs(t, err, &unavailable)
			require.NotErrorIs(t, err, ErrOutcomeUnknown)
			return time.Since(began)
		}
		falls := time.AfterFunc(time.Second, func() { silent.Store(true) })
		defer falls.Stop()
		require.Equal(t, 5*time.Second, refusedAfter(5*time.Second), "it fell silent meanwhile")
		require.Equal(t, silentPatience, refusedAfter(5*time.Second))
		silent.Store(false)
		fell := make(chan struct{})
		c.fell = func() <-chan struct{} { return fell }
		time.AfterFunc(time.Second, func() { silent.Store(true); close(fell) })
		require.Equal(t, time.Second+silentPatience, refusedAfter(5*time.Second), "it fell silent, and said so")
		require.Equal(t, silentPatience/2, refusedAfter(silentPatience/2))
		for range 100 {
			refusedAfter(5 * time.Second)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.pruneAllLocked(time.Now())
		require.Empty(t, c.waiting)
	})
}

// Who is certain to have changed nothing does not wait for a silent database; who
// may have, waits for the look-up.
func TestACommitUnderWayIsAwaited(t *testing.T) {
	t.Parallel()
	db := &scripted{
		attempt: func(context.Context, []Set) *failure { return nil },
		commit:  func() { sleep(3 * time.Second) },
	}
	inBubble(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		c.silence = func() error { return &UnavailableError{} }
		require.NoError(t, within(t, c, 1, 5*time.Second))
	})
}

// R43: where statements run into the database's limit, a caller who has not that
// much time is refused, and not left to its deadline.
func TestNobodyIsTriedWhoHasNoTime(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: func(context.Context, []Set) *failure {
		sleep(statementTimeout)
		return &failure{class: outage, err: &pgconn.PgError{Code: "57014"}}
	}}
	inBubbleBySlots(t, CommitterConfig{Workers: 1}, db, func(t *testing.T, c *committer) {
		for range 3 {
			began := time.Now()
			var unavailable *UnavailableError
			require.ErrorAs(t, within(t, c, 7, 5*time.Second), &unavailable)
			require.LessOrEqual(t, time.Since(began), statementTimeout+backoffMax)
		}
	})
}

// What one slot's statement met says nothing of how long others take, that were in
// the same batch.
func TestASlotThatTakesTooLongKeepsNobodyElseOut(t *testing.T) {
	t.Parallel()
	const first, stuck, other = 1, 3, 5
	db := &scripted{attempt: func(_ context.Context, sets []Set) *failure {
		for _, set := range sets {
			switch set.Slot {
			case first:
				sleep(100 * time.Millisecond) // the others gather
			case stuck:
				sleep(statementTimeout)
				return &failure{class: outage, err: &pgconn.PgError{Code: "57014"}}
			}
		}
		return nil
	}}
	inBubble(t, CommitterConfig{Workers: 1, RequestTimeout: time.Minute}, db, func(t *testing.T, c *committer) {
		var all sync.WaitGroup
		defer all.Wait()
		all.Go(func() { assert.NoError(t, within(t, c, first, time.Second)) })
		sleep(50 * time.Millisecond)
		all.Go(func() { assert.Error(t, within(t, c, stuck, statementTimeout+2*time.Second)) })
		all.Go(func() { assert.NoError(t, within(t, c, other, statementTimeout+2*time.Second)) })
	})
}

// A commit that failed for the sake of another leaves no doubt behind.
func TestACallerMayLeaveBetweenTwoAttempts(t *testing.T) {
	t.Parallel()
	tries := 0
	db := &scripted{attempt: func(context.Context, []Set) *failure { return nil }}
	tx := &failing{scripted: db, attempt: func() *failure {
		if tries++; tries == 1 {
			return &failure{class: restart, err: errors.New("rolled back for the sake of another")}
		}
		sleep(2 * time.Second)
		return nil
	}}
	synctest.Test(t, func(t *testing.T) {
		running(t, CommitterConfig{Workers: 1}, false, tx, func(t *testing.T, c *committer) {
			err := within(t, c, 1, time.Second)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.NotErrorIs(t, err, ErrOutcomeUnknown)
		})
		require.Equal(t, 2, tries)
		require.Zero(t, db.applied.Load())
	})
}

// failing is a database whose transactions fail behind their COMMIT.
type failing struct {
	*scripted
	attempt func() *failure
}

func (d *failing) run(ctx context.Context, sets []Set, wanted func(int) bool) (*attempt, *failure) {
	if f := d.attempt(); f != nil {
		for i := range sets {
			wanted(i)
		}
		return nil, f
	}
	return d.scripted.run(ctx, sets, wanted)
}

func TestTheDeadDoNotFillTheQueue(t *testing.T) {
	t.Parallel()
	db := &scripted{attempt: func(ctx context.Context, sets []Set) *failure {
		if sets[0].Slot == 7 {
			<-ctx.Done()
			return &failure{class: outage, err: context.Cause(ctx)}
		}
		return nil
	}}
	inBubble(t, CommitterConfig{Workers: 1, QueueLimit: 20}, db, func(t *testing.T, c *committer) {
		c.update(func() { c.slots[7].batch = &batch{began: time.Now()} }) // as if its transaction were in flight
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() { assert.Error(t, within(t, c, 7, 100*time.Millisecond)) })
		}
		wg.Wait()
		require.NoError(t, within(t, c, 1, time.Second))
	})
}

func TestDrainThatTakesTooLong(t *testing.T) { // R44
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := &scripted{attempt: func(ctx context.Context, _ []Set) *failure {
			<-ctx.Done()
			return &failure{class: outage, err: context.Cause(ctx)}
		}}
		cfg := CommitterConfig{Workers: 1, BatchLimit: 1, RequestTimeout: time.Minute}.withDefaults()
		c := newCommitter(cfg, false, db, newMetrics(nil), zap.NewNop())
		ctx, stop := context.WithCancel(t.Context())
		finish, abort := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- c.run(ctx, finish) }()
		var wg sync.WaitGroup
		for slot := range Slot(5) {
			wg.Go(func() {
				var unavailable *UnavailableError
				assert.ErrorAs(t, within(t, c, slot, time.Minute), &unavailable, "each gets its answer: nothing was applied")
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
