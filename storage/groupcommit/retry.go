package groupcommit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cockroachdb/cockroach-go/v2/crdb"
	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/zap"

	"likewise/deploy/failurelog"
	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

const (
	// restartLimit is how often a whole batch runs again after a conflict. Then each of its slots is retried alone.
	restartLimit = 2
	// throttleBase and throttleMax bound the longer backoff that applies while CockroachDB limits
	// open transactions because it has no valid licence.
	throttleBase = 250 * time.Millisecond
	throttleMax  = 2 * time.Second
	// refusalMargin is the time that a retry needs: one backoff, plus the reply's way to the client.
	// A write with less time left is refused instead of retried.
	refusalMargin = sqldb.BackoffMax + 50*time.Millisecond
	// maxCommitBudget caps the estimated duration of a COMMIT. A write with less time left than the estimate
	// is dropped, so without a cap a few slow commits would drop most writes.
	maxCommitBudget = 250 * time.Millisecond
	// quarantineTime is how long a slot refuses writes whose deadlines leave no time for a retry. It
	// starts when a transaction with only that slot fails because the database or a lock is unavailable.
	quarantineTime = 5 * time.Second
)

// retryState schedules the retries of a slot whose last transaction failed. Until the slot commits, it
// shares no transaction, so it cannot make other slots' writes fail.
type retryState struct {
	cause       error
	failures    int // in a row
	notBefore   time.Time
	batchLimit  int
	suspects    int           // one of this many writes at the front of the queue may make its batch fail
	minTimeLeft time.Duration // a write with less time before its deadline is refused, not retried
	refuseUntil time.Time     // a write that arrives from this time on is tried, however short its deadline is
}

func (s *retryState) tooLate(r *request, now time.Time) bool {
	return r.arrived.Before(s.refuseUntil) && r.deadline.Sub(now) <= s.minTimeLeft
}

// commit runs a batch. Each write then has its reply, or was certainly not applied and is back in its queue.
func (c *Committer) commit(ctx context.Context, b *batch) {
	defer c.dispatchAfter(slowAfter).Stop()
	done, f := c.runBatch(ctx, b)
	var unlocked []storage.Slot
	switch {
	case f == nil:
		c.metrics.batchSize.Observe(float64(len(b.requests)))
		c.metrics.commit.Observe(time.Since(b.began).Seconds())
	case f.Class == sqldb.Unknown && c.resolveOutcome(ctx, b, f):
		f = nil
	case sqldb.IsLockTimeout(f.Err) && len(b.slots) > 1:
		unlocked = c.unlockedSlots(ctx, b)
	}
	c.update(func() {
		if done != nil {
			c.committedLocked(b, time.Now())
		}
		c.running = slices.DeleteFunc(c.running, func(other *batch) bool { return other == b })
		for _, slot := range b.slots {
			c.slots[slot].unlocked = slices.Contains(unlocked, slot)
			c.releaseLocked(ctx, b, slot, f)
		}
	})
	if done != nil { // reply last, so that the woken callers do not delay the start of the next transaction
		c.answer(b, done)
	}
}

// unlockedSlots returns the slots that did not cause a batch's lock timeout. If no slot is locked, another row
// caused it, such as a counter shard. It then returns nil, so that each slot is retried in its own transaction.
func (c *Committer) unlockedSlots(ctx context.Context, b *batch) []storage.Slot {
	unlocked, err := c.tx.UnlockedSlots(ctx, slices.Clone(b.slots))
	if err != nil || len(unlocked) == len(b.slots) {
		return nil
	}
	return unlocked
}

// releaseLocked lets a slot of a finished batch start its next transaction, and decides whether
// that transaction may include other slots. f is the batch's error, or nil after a commit.
func (c *Committer) releaseLocked(ctx context.Context, b *batch, slot storage.Slot, f *txn.Error) {
	q := &c.slots[slot]
	previous := q.retry
	if q.batch, q.retry = nil, nil; previous != nil {
		c.unhealthy--
		previous.suspects -= len(b.requests)
	}
	switch {
	case f != nil && c.requeueLocked(ctx, b, slot, f) && !q.unlocked:
		q.retry = c.nextRetry(previous, b, f)
		if f.Class == sqldb.Broken {
			q.retry.suspects = min(len(q.waiting), len(b.requests))
		}
	case f == nil && previous != nil && previous.suspects > 0: // this half of a failed batch committed, so the bad write is still queued
		q.retry = previous
	default:
		return
	}
	c.unhealthy++
}

// runBatch runs a batch's transaction, and runs it again after a serialization failure or a deadlock.
func (c *Committer) runBatch(ctx context.Context, b *batch) (done *txn.Attempt, f *txn.Error) {
	sets := make([]storage.Set, len(b.requests))
	for i, r := range b.requests {
		sets[i] = r.set
	}
	f = &txn.Error{Class: sqldb.Outage, Err: errDrainTimeout} // returned if ctx ends before the first attempt
	restarts := 0
	_ = crdb.ExecuteCtx(crdb.WithMaxRetries(ctx, restartLimit), func(ctx context.Context, _ ...any) error {
		span := startSpan(ctx, b.requests)
		done, f = c.tx.Run(ctx, sets, func(i int) bool {
			b.commitSentAt = time.Now()
			return b.requests[i].beginCommit(b.commitSentAt.Add(b.commitBudget))
		})
		endSpan(span, f)
		if f == nil {
			for _, failures := range c.failures {
				failures.Record(nil)
			}
			return nil
		}
		if c.metrics.failures.WithLabelValues(f.Class.String()).Inc(); sqldb.IsNegativeCounter(f.Err) {
			c.metrics.negative.Inc()
		}
		c.failures[f.Class].Record(f.Err)
		if f.Class != sqldb.Unknown {
			for _, r := range b.requests {
				r.rollback()
			}
		}
		if f.Class == sqldb.Restart {
			restarts++
			storage.Sleep(ctx, sqldb.BackoffAfter(restarts)) // crdb does not wait between attempts
		}
		return f
	})
	return done, f
}

// newFailureLogs returns a log for each [sqldb.Class], so that frequent conflicts do not hide another error.
func newFailureLogs(log *zap.Logger) (logs []*failurelog.Log) {
	for class := range sqldb.Unknown + 1 {
		logs = append(logs, failurelog.New(log.With(zap.Stringer("class", class)),
			"a write transaction failed; its writes are retried if that is safe and their deadlines allow", "write transactions have stopped failing"))
	}
	return logs
}

// answer sends each write of a committed batch its reply.
func (c *Committer) answer(b *batch, done *txn.Attempt) {
	for i, r := range b.requests {
		v := done.ReplyTo(i)
		c.metrics.outcomeOf(v).Inc()
		r.reply <- v
	}
}

// refuse fails a write that was certainly not applied.
func (c *Committer) refuse(r *request, err error) {
	c.metrics.failed.Inc()
	r.reply <- txn.Reply{Err: err}
}

// resolveOutcome looks up whether a transaction with an unknown outcome has committed, and replies to
// its writes. It returns false, without replies, if the writes were not applied and can run again.
func (c *Committer) resolveOutcome(ctx context.Context, b *batch, f *txn.Error) bool {
	if len(f.Attempt.Plan.Changes) == 0 || !guard.LookUp {
		return false // a batch of no-ops can simply run again
	}
	c.update(func() { b.isolated = true })
	for n := 1; ; n++ {
		applied, err := c.tx.LookUp(ctx, f.Attempt)
		switch {
		case err == nil && applied:
			c.metrics.lookUps.WithLabelValues("applied").Inc()
			c.answer(b, f.Attempt)
			return true
		case err == nil:
			c.metrics.lookUps.WithLabelValues("not applied").Inc()
			return false
		case ctx.Err() != nil || !time.Now().Before(slices.MaxFunc(b.requests, byDeadline).deadline):
			c.metrics.lookUps.WithLabelValues("nothing").Inc()
			c.log.Error("could not find out whether a transaction committed; its clients get \"outcome unknown\"", zap.Stringer("attempt_id", f.Attempt.ID), zap.Error(errors.Join(f.Err, err)))
			for i, v := range f.Attempt.Plan.Replies {
				if !errors.Is(v.Err, txn.ErrAbandoned) {
					f.Attempt.Plan.Replies[i] = txn.Reply{Err: fmt.Errorf("%w: %w", storage.ErrOutcomeUnknown, f.Err)}
				}
			}
			c.answer(b, f.Attempt)
			return true
		}
		c.failures[sqldb.Unknown].Record(fmt.Errorf("look up the outcome: %w", err), zap.Stringer("attempt_id", f.Attempt.ID))
		storage.Sleep(ctx, sqldb.BackoffAfter(n))
	}
}

// requeueLocked puts a slot's writes of a failed batch back at the front of the slot's queue, which keeps
// their order. If a retry is pointless, it refuses the writes instead and returns false.
func (c *Committer) requeueLocked(ctx context.Context, b *batch, slot storage.Slot, f *txn.Error) bool {
	var writes []*request
	for _, r := range b.requests {
		switch {
		case r.set.Slot != slot:
		case ctx.Err() != nil:
			c.refuse(r, &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: f.Err})
		case f.Class == sqldb.Broken && len(b.requests) == 1:
			c.refuse(r, f.Err)
		default:
			r.rollback()
			writes = append(writes, r)
		}
	}
	q := &c.slots[slot]
	if len(q.waiting) == 0 && len(writes) > 0 {
		turn := 0
		if b.isolated { // queue last, so that a slot that keeps failing cannot starve other slots' retries
			turn = len(c.turns)
		}
		c.turns = slices.Insert(c.turns, turn, slot)
	}
	q.waiting = slices.Insert(q.waiting, 0, writes...)
	c.waiting += len(writes)
	c.metrics.retried.Add(float64(len(writes)))
	return len(writes) > 0
}

// nextRetry schedules the next attempt for a slot of a failed batch. previous may be nil.
func (c *Committer) nextRetry(previous *retryState, b *batch, f *txn.Error) *retryState {
	s := &retryState{cause: f.Err, failures: cmp.Or(previous, &retryState{}).failures + 1, batchLimit: c.cfg.BatchLimit, minTimeLeft: refusalMargin}
	wait := sqldb.BackoffAfter(s.failures)
	switch pgErr, _ := errors.AsType[*pgconn.PgError](f.Err); {
	case f.Class == sqldb.Broken: // one write is the cause: halve the batch until that write fails alone
		wait, s.batchLimit, s.minTimeLeft = 0, (len(b.requests)+1)/2, 0
	case sqldb.IsThrottled(f.Err):
		most := min(throttleBase<<min(s.failures, 16), throttleMax, time.Until(slices.MinFunc(b.requests, byDeadline).deadline)-refusalMargin)
		wait = most/2 + rand.N(max(most/2, 1)) //nolint:gosec // jitter
	case pgErr != nil && pgErr.Code == "57014" && len(b.slots) == 1: // a statement timeout, which the next attempt will probably meet too
		s.minTimeLeft = max(refusalMargin, time.Since(b.began))
	}
	s.notBefore, s.refuseUntil = time.Now().Add(wait), time.Now()
	if len(b.slots) == 1 && (f.Class == sqldb.Outage || f.Class == sqldb.Unknown) {
		s.refuseUntil = s.refuseUntil.Add(quarantineTime)
	}
	c.dispatchAfter(wait)
	return s
}

func byDeadline(a, b *request) int { return a.deadline.Compare(b.deadline) }
