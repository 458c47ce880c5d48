package groupcommit

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cockroachdb/cockroach-go/v2/crdb"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
	"likewise/storage/guard"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

const (
	// restartLimit is how many times a whole batch is retried after a serialization failure or a deadlock. After
	// that, the batch is split, and each slot's writes are retried in a separate transaction.
	restartLimit = 2
	// throttleBase and throttleMax bound the longer backoff that applies while CockroachDB limits
	// open transactions because it has no valid licence.
	throttleBase = 250 * time.Millisecond
	throttleMax  = 2 * time.Second
	// refusalMargin is the time that a retry needs: one backoff, plus the reply's way to the client.
	// A write with less time left is refused instead of retried.
	refusalMargin = sqldb.BackoffMax + 50*time.Millisecond
	// maxCommitBudget caps the estimate of how long a COMMIT takes. A transaction omits each write whose deadline is
	// nearer than the estimate. Without the cap, a few slow commits would raise the estimate until most writes
	// failed.
	maxCommitBudget = 250 * time.Millisecond
	// quarantineTime is how long a slot fails fast after a database outage or a lock timeout. During this time, the
	// slot refuses new writes whose deadlines are too near for a retry. Only a failed transaction that wrote no
	// other slot starts a quarantine.
	quarantineTime = 5 * time.Second
)

// retryState schedules the retries of a slot whose last transaction failed. The slot gets transactions of its own
// until one commits, so that a repeated failure does not affect the writes of other slots.
type retryState struct {
	cause      error
	failures   int       // consecutive failed transactions
	notBefore  time.Time // the end of the backoff
	batchLimit int       // the most writes in the slot's next transaction
	// suspects is used while a failed batch is bisected to find the write that the database rejects. It is the
	// number of writes, from the front of the queue, that could still be that write.
	suspects    int
	minTimeLeft time.Duration // a write with less time before its deadline is refused, not retried
	refuseUntil time.Time     // minTimeLeft applies only to writes that arrived before this time
}

// tooLate reports whether a write's deadline leaves too little time for a retry.
func (s *retryState) tooLate(r *request, now time.Time) bool {
	return r.arrived.Before(s.refuseUntil) && r.deadline.Sub(now) <= s.minTimeLeft
}

// commit runs a batch. Each write then has its reply, or was certainly not applied and is back in its queue.
func (c *Committer) commit(ctx context.Context, b *batch) {
	// If this transaction still runs after slowAfter, wake the scheduler, which then starts other slots' batches.
	slowTimer := c.dispatchAfter(slowAfter)
	defer slowTimer.Stop()

	committed, failure := c.runBatch(ctx, b)

	var unlocked []storage.Slot
	switch {
	case failure == nil:
		c.metrics.batchSize.Observe(float64(len(b.requests)))
		c.metrics.commit.Observe(time.Since(b.began).Seconds())
	case failure.Class == sqldb.Unknown:
		answered := c.resolveOutcome(ctx, b, failure)
		if answered {
			failure = nil // no write is left to retry
		}
	case sqldb.IsLockTimeout(failure.Err) && len(b.slots) > 1:
		unlocked = c.unlockedSlots(ctx, b)
	}

	c.update(func() {
		if committed != nil {
			c.committedLocked(b, time.Now())
		}

		c.running = slices.DeleteFunc(c.running, func(other *batch) bool { return other == b })
		for _, slot := range b.slots {
			c.slots[slot].unlocked = slices.Contains(unlocked, slot)
			c.releaseLocked(ctx, b, slot, failure)
		}
	})

	// Reply last, so that the woken callers do not delay the start of the next transaction.
	if committed != nil {
		c.answer(b, committed)
	}
}

// unlockedSlots is called after a batch hit a lock timeout. It returns the batch's slots that no other transaction
// has locked, which can be retried together. If none of the slots is locked, the timeout came from another row, and
// any slot may need that row. The result is then nil, so that each slot is retried separately.
func (c *Committer) unlockedSlots(ctx context.Context, b *batch) []storage.Slot {
	unlocked, err := c.tx.UnlockedSlots(ctx, slices.Clone(b.slots))
	if err != nil || len(unlocked) == len(b.slots) {
		return nil
	}
	return unlocked
}

// releaseLocked lets a slot of a finished batch start its next transaction, and decides whether
// that transaction may include other slots. failure is nil if the batch has no write to retry.
func (c *Committer) releaseLocked(ctx context.Context, b *batch, slot storage.Slot, failure *txn.Error) {
	queue := &c.slots[slot]
	previous := queue.retry
	queue.batch = nil
	queue.retry = nil

	if previous != nil {
		c.unhealthy--
		previous.suspects -= len(b.requests)
	}

	if failure == nil {
		// A failed batch is being bisected to find the write that the database rejects. This part committed, so that
		// write is still queued. Keep the slot in transactions of its own.
		if previous != nil && previous.suspects > 0 {
			queue.retry = previous
			c.unhealthy++
		}
		return
	}

	requeued := c.requeueLocked(ctx, b, slot, failure)
	if !requeued || queue.unlocked {
		return
	}

	queue.retry = c.nextRetry(previous, b, failure)
	c.unhealthy++
	if failure.Class == sqldb.Broken {
		queue.retry.suspects = min(len(queue.waiting), len(b.requests))
	}
}

// runBatch runs a batch's transaction, and runs it again after a serialization failure or a deadlock.
func (c *Committer) runBatch(ctx context.Context, b *batch) (committed *txn.Attempt, failure *txn.Error) {
	sets := sqldb.Column(b.requests, func(r *request) storage.Set { return r.set })
	beginCommit := func(i int) bool {
		b.commitSentAt = time.Now()
		return b.requests[i].beginCommit(b.commitSentAt.Add(b.commitBudget))
	}

	failure = &txn.Error{Class: sqldb.Outage, Err: errDrainTimeout} // returned if ctx ends before the first attempt
	restarts := 0
	_ = crdb.ExecuteCtx(crdb.WithMaxRetries(ctx, restartLimit), func(ctx context.Context, _ ...any) error {
		span := startSpan(ctx, b.requests)
		committed, failure = c.tx.Run(ctx, sets, beginCommit)
		endSpan(span, failure)
		c.recordAttempt(failure)
		if failure == nil {
			return nil
		}

		if failure.Class != sqldb.Unknown {
			for _, r := range b.requests {
				r.rollback()
			}
		}

		if failure.Class == sqldb.Restart {
			restarts++
			storage.Sleep(ctx, sqldb.BackoffAfter(restarts)) // crdb.ExecuteCtx retries without a backoff
		}
		return failure
	})

	return committed, failure
}

// recordAttempt reports a transaction's result to the metrics and the log. failure is nil after a commit.
func (c *Committer) recordAttempt(failure *txn.Error) {
	if failure == nil {
		for _, failures := range c.failures {
			failures.Record(nil)
		}
		return
	}

	c.metrics.failures.WithLabelValues(failure.Class.String()).Inc()
	if sqldb.IsNegativeCounter(failure.Err) {
		c.metrics.negative.Inc()
	}
	c.failures[failure.Class].Record(failure.Err)
}

// newFailureLogs returns a log for each [sqldb.Class], so that frequent conflicts do not hide another error.
func newFailureLogs(log *zap.Logger) (logs []*failurelog.Log) {
	for class := range sqldb.Unknown + 1 {
		logs = append(logs, failurelog.New(log.With(zap.Stringer("class", class)),
			"a write transaction failed; its writes are retried if that is safe and their deadlines allow",
			"write transactions have stopped failing"))
	}
	return logs
}

// answer sends each write of a committed batch its reply.
func (c *Committer) answer(b *batch, committed *txn.Attempt) {
	for i, r := range b.requests {
		reply := committed.ReplyTo(i)
		c.metrics.outcomeOf(reply).Inc()
		r.reply <- reply
	}
}

// refuse fails a write that was certainly not applied.
func (c *Committer) refuse(r *request, err error) {
	c.metrics.failed.Inc()
	r.reply <- txn.Reply{Err: err}
}

// resolveOutcome looks up whether a transaction with an unknown outcome has committed, and replies to
// its writes. It returns false, without replies, if the writes were not applied and can run again.
func (c *Committer) resolveOutcome(ctx context.Context, b *batch, failure *txn.Error) bool {
	if len(failure.Attempt.Plan.Changes) == 0 || !guard.LookUp {
		return false // the transaction changed no reaction, so a retry is safe even if it committed
	}

	c.update(func() { b.isolated = true }) // lets other slots start transactions while the outcome is looked up
	lastDeadline := slices.MaxFunc(b.requests, byDeadline).deadline

	for tries := 1; ; tries++ {
		applied, err := c.tx.LookUp(ctx, failure.Attempt)
		switch {
		case err == nil && applied:
			c.metrics.lookUps.WithLabelValues("applied").Inc()
			c.answer(b, failure.Attempt)
			return true

		case err == nil:
			c.metrics.lookUps.WithLabelValues("not applied").Inc()
			return false

		case ctx.Err() != nil || !time.Now().Before(lastDeadline):
			c.metrics.lookUps.WithLabelValues("nothing").Inc()
			c.log.Error(`could not find out whether a transaction committed; its clients get "outcome unknown"`,
				zap.Stringer("attempt_id", failure.Attempt.ID), zap.Error(errors.Join(failure.Err, err)))

			for i, reply := range failure.Attempt.Plan.Replies {
				if !errors.Is(reply.Err, txn.ErrAbandoned) {
					failure.Attempt.Plan.Replies[i] = txn.Reply{Err: fmt.Errorf("%w: %w", storage.ErrOutcomeUnknown, failure.Err)}
				}
			}
			c.answer(b, failure.Attempt)
			return true
		}

		c.failures[sqldb.Unknown].Record(fmt.Errorf("look up the outcome: %w", err), zap.Stringer("attempt_id", failure.Attempt.ID))
		storage.Sleep(ctx, sqldb.BackoffAfter(tries))
	}
}

// requeueLocked puts a slot's writes of a failed batch back at the front of the slot's queue, which keeps
// their order. If a retry is pointless, it refuses the writes instead and returns false.
func (c *Committer) requeueLocked(ctx context.Context, b *batch, slot storage.Slot, failure *txn.Error) bool {
	var writes []*request
	for _, r := range b.requests {
		if r.set.Slot != slot {
			continue
		}

		switch {
		case ctx.Err() != nil: // the timeout for a graceful shutdown has passed
			c.refuse(r, &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: failure.Err})
		case failure.Class == sqldb.Broken && len(b.requests) == 1: // the write failed alone, so it caused the error
			c.refuse(r, failure.Err)
		default:
			r.rollback()
			writes = append(writes, r)
		}
	}

	queue := &c.slots[slot]
	if len(queue.waiting) == 0 && len(writes) > 0 {
		turn := 0
		// A slot whose retry has failed goes behind the other waiting slots, so that it cannot starve their retries.
		if b.isolated {
			turn = len(c.turns)
		}
		c.turns = slices.Insert(c.turns, turn, slot)
	}

	queue.waiting = slices.Insert(queue.waiting, 0, writes...)
	c.waiting += len(writes)
	c.metrics.retried.Add(float64(len(writes)))
	return len(writes) > 0
}

// nextRetry schedules the next attempt for a slot of a failed batch. previous may be nil.
func (c *Committer) nextRetry(previous *retryState, b *batch, failure *txn.Error) *retryState {
	retry := &retryState{cause: failure.Err, failures: 1, batchLimit: c.cfg.BatchLimit, minTimeLeft: refusalMargin}
	if previous != nil {
		retry.failures += previous.failures
	}

	statementTimedOut := sqldb.SQLState(failure.Err) == "57014"

	wait := sqldb.BackoffAfter(retry.failures)
	switch {
	case failure.Class == sqldb.Broken: // one write is the cause: halve the batch until that write fails alone
		wait = 0
		retry.batchLimit = (len(b.requests) + 1) / 2
		retry.minTimeLeft = 0

	case sqldb.IsThrottled(failure.Err):
		firstDeadline := slices.MinFunc(b.requests, byDeadline).deadline
		longest := min(throttleBase<<min(retry.failures, 16), throttleMax, time.Until(firstDeadline)-refusalMargin)
		wait = longest/2 + rand.N(max(longest/2, 1)) //nolint:gosec // jitter

	// A retry will probably take as long as the attempt that timed out, so refuse writes with less time left.
	case statementTimedOut && len(b.slots) == 1:
		retry.minTimeLeft = max(refusalMargin, time.Since(b.began))
	}

	now := time.Now()
	retry.notBefore = now.Add(wait)
	retry.refuseUntil = now
	if len(b.slots) == 1 && (failure.Class == sqldb.Outage || failure.Class == sqldb.Unknown) {
		retry.refuseUntil = now.Add(quarantineTime)
	}

	c.dispatchAfter(wait)
	return retry
}

func byDeadline(a, b *request) int { return a.deadline.Compare(b.deadline) }
