package groupcommit

import (
	"slices"
	"time"

	"likewise/storage"
)

const (
	// slowAfter is the age from which a running transaction counts as slow, and other slots stop waiting
	// for it. It is longer than a commit across two regions, and shorter than the database's timeouts.
	slowAfter = 500 * time.Millisecond
	// retriesPerWorker times Config.Workers is the number of connections for retried and slow transactions.
	retriesPerWorker = 3
	// maxLinger is the longest time for which a batch waits for more writes.
	maxLinger = 5 * time.Millisecond
	// lingerWrites is the size at which a batch stops waiting for more writes. At this size the rows
	// cost more than the transaction's fixed overhead, so a larger batch would save little.
	lingerWrites = 16
)

// slotQueue holds the waiting writes of one slot.
type slotQueue struct {
	waiting []*request
	batch   *batch      // the slot's transaction in flight, or nil
	retry   *retryState // nil unless the slot's last transaction failed
	// unlocked is set if the slot's last batch hit a lock timeout that another slot of the batch caused. Slots with
	// this flag are batched only with each other, which keeps the locked slot out of their retry.
	unlocked bool
}

// blocked reports whether the slot is being retried, or waits for a slow transaction.
func (queue *slotQueue) blocked(now time.Time) bool {
	return queue.retry != nil || queue.batch != nil && queue.batch.detached(now)
}

// batch is a group of writes that share one in-flight transaction.
type batch struct {
	requests     []*request
	slots        []storage.Slot
	began        time.Time
	concurrent   int           // how many healthy batches (not slow, not retried) ran at the start, including this one
	isolated     bool          // the batch is a retry for one slot, or is checking whether its COMMIT succeeded
	commitBudget time.Duration // the expected duration of COMMIT; the batch omits a write whose deadline is nearer
	commitSentAt time.Time
}

// detached reports whether the batch is slow or recovers from a failure. Batches of other slots do not
// wait for such a batch.
func (b *batch) detached(now time.Time) bool { return b.isolated || now.Sub(b.began) >= slowAfter }

// inFlight counts the running batches. A batch is detached if it is slow or recovers from a
// failure, and regular otherwise.
type inFlight struct {
	regular, detached int
	isolated          int    // batches that are retries, or are checking whether their COMMIT succeeded
	newest            *batch // the regular batch that started last
}

func (c *Committer) inFlightLocked(now time.Time) (running inFlight) {
	for _, b := range c.running {
		if b.isolated {
			running.isolated++
		}

		if b.detached(now) {
			running.detached++
		} else {
			running.regular++
			running.newest = b
		}
	}
	return running
}

// update changes the scheduler's state under its lock, then starts every transaction that may start.
// No other function starts a transaction.
func (c *Committer) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()

	change()

	if c.start == nil {
		return // the committer is not running
	}

	for {
		next := c.nextBatchLocked()
		if next == nil {
			break
		}
		c.running = append(c.running, next)
		c.start(next)
	}
	c.metrics.waiting.Set(float64(c.waiting))

	if c.closed && c.waiting == 0 && len(c.running) == 0 {
		c.start = nil
		close(c.drained)
	}
}

// dispatchAfter runs the scheduler again after d, for example to start a retry when its backoff has ended.
func (c *Committer) dispatchAfter(d time.Duration) *time.Timer {
	return time.AfterFunc(d, func() { c.update(func() {}) })
}

// capacityLocked reports whether a batch of healthy slots may start, and whether a retry may
// start. Retries never take the last connection, so failing slots cannot stop healthy slots.
func (c *Committer) capacityLocked(running inFlight, now time.Time) (regular, retry bool) {
	if len(c.running) >= c.cfg.Connections(c.oneSlot) {
		return false, false
	}

	ready := c.readyLocked(running, now)
	lingering := ready < c.lingerFor && now.Before(c.lingerUntil)
	freeWorker := running.regular < c.cfg.Workers && !lingering
	// Writes normally wait for the running transaction, so that the next batch grows. A full batch cannot grow, so
	// it may start at once, up to two transactions for each worker.
	fullBatch := !c.oneSlot && ready >= c.cfg.BatchLimit && len(c.running)-running.isolated < 2*c.cfg.Workers

	belowRetryLimit := running.detached < c.cfg.Workers*retriesPerWorker
	// Slow transactions count against the retry limit. Allow one retry beyond the limit, so that they cannot block
	// all retries.
	firstRetry := running.isolated == 0 && running.regular > 0

	return freeWorker || fullBatch, c.unhealthy > 0 && (belowRetryLimit || firstRetry)
}

// nextBatchLocked takes the next batch out of the per-slot queues, or returns nil. Slots take turns,
// each with all its waiting writes. So a batch locks few slots, and leaves the other slots to a
// concurrent batch.
func (c *Committer) nextBatchLocked() *batch {
	now := time.Now()
	running := c.inFlightLocked(now)
	regularMayStart, retryMayStart := c.capacityLocked(running, now)
	if !regularMayStart && !retryMayStart {
		return nil
	}

	next := &batch{
		began:        now,
		concurrent:   running.regular + 1,
		commitBudget: min(c.commitTime.get(), maxCommitBudget),
	}

	skipped := c.turns[:0] // filters c.turns in place
	for _, slot := range c.turns {
		queue := &c.slots[slot]

		mayStart := regularMayStart
		if queue.retry != nil {
			mayStart = retryMayStart && !now.Before(queue.retry.notBefore)
		}

		if mayStart && c.mayJoinLocked(next, queue) {
			c.takeLocked(next, slot)
		} else {
			skipped = append(skipped, slot)
		}
	}
	c.turns = skipped

	if len(next.requests) == 0 {
		return nil
	}

	// If the batch filled up, the slot that was added last may still have queued writes. Schedule that slot again.
	last := next.slots[len(next.slots)-1]
	if len(c.slots[last].waiting) > 0 {
		c.insertTurnLocked(last)
	}

	return next
}

// mayJoinLocked reports whether a slot's waiting writes may join a batch that is being formed.
func (c *Committer) mayJoinLocked(b *batch, queue *slotQueue) bool {
	switch {
	case queue.batch != nil: // a second transaction could reorder the slot's writes
		return false
	case len(b.requests) == 0:
		return true
	case len(b.requests) >= c.cfg.BatchLimit || c.oneSlot:
		return false
	case b.isolated || queue.retry != nil: // a failed slot is retried alone, so it cannot make other slots fail
		return false
	default:
		return queue.unlocked == c.slots[b.slots[0]].unlocked
	}
}

// insertTurnLocked puts a slot back into the run queue, before the first slot whose writes arrived later.
// So a busy slot neither starves nor overtakes other slots.
func (c *Committer) insertTurnLocked(slot storage.Slot) {
	arrived := c.slots[slot].waiting[0].arrived
	position := slices.IndexFunc(c.turns, func(other storage.Slot) bool {
		return c.slots[other].waiting[0].arrived.After(arrived)
	})
	if position < 0 {
		position = len(c.turns)
	}

	c.turns = slices.Insert(c.turns, position, slot)
}

// takeLocked moves as many of a slot's waiting writes into a batch as fit.
func (c *Committer) takeLocked(b *batch, slot storage.Slot) {
	queue := &c.slots[slot]
	c.pruneLocked(queue, b.began)
	if len(queue.waiting) == 0 {
		return
	}

	count := min(len(queue.waiting), c.cfg.BatchLimit-len(b.requests))
	if queue.retry != nil {
		b.isolated = true
		count = min(count, queue.retry.batchLimit)
	}

	b.requests = append(b.requests, queue.waiting[:count]...)
	b.slots = append(b.slots, slot)

	queue.batch = b
	queue.waiting = slices.Delete(queue.waiting, 0, count)
	c.waiting -= count
}

// pruneLocked removes the writes of callers that have given up from a slot's queue.
// If the slot's last transaction failed, pruneLocked also refuses writes with too little time for a retry.
// Their callers then get the database's error instead of a timeout.
func (c *Committer) pruneLocked(queue *slotQueue, now time.Time) {
	kept := queue.waiting[:0]
	for _, r := range queue.waiting {
		switch {
		case !now.Before(r.deadline) || r.state.Load() == abandoned:
			// Drop the write without a reply, because its caller has stopped waiting.
		case queue.retry != nil && queue.retry.tooLate(r, now):
			c.refuse(r, &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: queue.retry.cause})
		default:
			kept = append(kept, r)
		}
	}

	c.waiting -= len(queue.waiting) - len(kept)
	clear(queue.waiting[len(kept):]) // lets the garbage collector free the removed requests
	queue.waiting = kept
}

// committedLocked records the latency of a committed batch, and decides whether the next batch waits for
// more writes.
//
// A transaction costs about ten statements, however few writes it has, so larger batches are cheaper. Under steady
// concurrent load, the next batch therefore waits up to maxLinger for more writes. Its target size is the number of
// writes in this batch plus the number queued. Clients that write again after each reply reach the target quickly. A
// single sequential client is never delayed.
func (c *Committer) committedLocked(b *batch, now time.Time) {
	running := c.inFlightLocked(now)
	// The latency estimate predicts how fast the queue drains. Two concurrent batches drain it twice as fast, so
	// divide the duration by the number of concurrent batches per worker.
	perWorker := (max(b.concurrent, running.regular) + c.cfg.Workers - 1) / c.cfg.Workers
	c.latency.add(min(now.Sub(b.began), slowAfter) / time.Duration(perWorker))
	c.commitTime.add(now.Sub(b.commitSentAt))

	writes := len(b.requests) + c.readyLocked(running, now)
	// The load is steady if this batch began within a few milliseconds of a commit at which several writes were
	// pending.
	busy := b.began.Sub(c.lingerUntil) < maxLinger

	c.lingerFor = 0
	c.lingerUntil = time.Time{}
	if writes == 1 || b.isolated || c.oneSlot {
		return
	}

	c.lingerUntil = now.Add(maxLinger)
	if busy && len(b.requests) > 1 {
		c.lingerFor = min(writes, c.cfg.BatchLimit, lingerWrites)
		c.dispatchAfter(maxLinger)
	}
}
