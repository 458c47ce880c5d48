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
	// retriesPerWorker is how many connections are reserved for retried and slow transactions, per
	// regular concurrent transaction.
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
	// unlocked means that this slot was free when its last batch timed out on another slot's lock. Such
	// slots share a batch only with each other, to avoid that lock.
	unlocked bool
}

// blocked reports whether the slot is being retried, or waits for a slow transaction.
func (q *slotQueue) blocked(now time.Time) bool {
	return q.retry != nil || q.batch != nil && q.batch.detached(now)
}

// batch is a group of writes that share one in-flight transaction.
type batch struct {
	requests     []*request
	slots        []storage.Slot
	began        time.Time
	concurrent   int           // batches in flight at this batch's start, itself included; slow and isolated ones do not count
	isolated     bool          // the batch retries one slot, or looks up an unknown outcome
	commitBudget time.Duration // a write with less time left stays out of the COMMIT
	commitSentAt time.Time
}

// detached reports whether the batch is slow or recovers from a failure. Batches of other slots do not
// wait for such a batch.
func (b *batch) detached(now time.Time) bool { return b.isolated || now.Sub(b.began) >= slowAfter }

// inFlight counts the running batches. A batch is detached if it is slow or recovers from a
// failure, and regular otherwise.
type inFlight struct {
	regular, detached int
	isolated          int    // detached batches that recover from a failure
	newest            *batch // the regular batch that started last
}

func (c *Committer) inFlightLocked(now time.Time) (f inFlight) {
	for _, b := range c.running {
		if b.isolated {
			f.isolated++
		}
		if b.detached(now) {
			f.detached++
		} else {
			f.regular, f.newest = f.regular+1, b
		}
	}
	return f
}

// update changes the scheduler's state under its lock, then starts every transaction that may start.
// No other function starts a transaction.
func (c *Committer) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if change(); c.start == nil {
		return
	}
	for b := c.nextBatchLocked(); b != nil; b = c.nextBatchLocked() {
		c.running = append(c.running, b)
		c.start(b)
	}
	c.metrics.waiting.Set(float64(c.waiting))
	if c.closed && c.waiting == 0 && len(c.running) == 0 {
		c.start = nil
		close(c.drained)
	}
}

// dispatchAfter sets a timer that, after d, starts every transaction that may start by then.
func (c *Committer) dispatchAfter(d time.Duration) *time.Timer {
	return time.AfterFunc(d, func() { c.update(func() {}) })
}

// capacityLocked reports whether a batch of healthy slots may start, and whether a retry may
// start. Retries never take the last connection, so failing slots cannot stop healthy slots.
func (c *Committer) capacityLocked(f inFlight, now time.Time) (regular, retry bool) {
	if len(c.running) >= c.cfg.Connections(c.oneSlot) {
		return false, false
	}
	ready := c.readyLocked(f, now)
	regular = f.regular < c.cfg.Workers && (ready >= c.expected || !now.Before(c.lingerUntil))
	fullBatch := !c.oneSlot && ready >= c.cfg.BatchLimit && len(c.running)-f.isolated < 2*c.cfg.Workers
	belowRetryLimit := f.detached < c.cfg.Workers*retriesPerWorker
	firstRetry := f.isolated == 0 && f.regular > 0 // slow batches alone must not stop all retries
	return regular || fullBatch, c.unhealthy > 0 && (belowRetryLimit || firstRetry)
}

// nextBatchLocked takes the next batch out of the per-slot queues, or returns nil. Slots take turns,
// each with all its waiting writes. So a batch locks few slots, and leaves the other slots to a
// concurrent batch.
func (c *Committer) nextBatchLocked() *batch {
	now := time.Now()
	f := c.inFlightLocked(now)
	regular, retry := c.capacityLocked(f, now)
	if !regular && !retry {
		return nil
	}
	b := &batch{began: now, concurrent: f.regular + 1, commitBudget: min(c.commitTime.get(), maxCommitBudget)}
	c.turns = slices.DeleteFunc(c.turns, func(slot storage.Slot) bool {
		q, first := &c.slots[slot], len(b.requests) == 0
		mayJoin := first || !b.isolated && !c.oneSlot && q.unlocked == c.slots[b.slots[0]].unlocked
		mayStart := regular
		if q.retry != nil {
			mayStart = retry && first && !now.Before(q.retry.notBefore)
		}
		if q.batch != nil || len(b.requests) >= c.cfg.BatchLimit || !mayJoin || !mayStart {
			return false
		}
		c.takeLocked(b, slot)
		return true
	})
	if len(b.requests) == 0 {
		return nil
	}
	if last := b.slots[len(b.slots)-1]; len(c.slots[last].waiting) > 0 {
		// The slot's remaining writes get their turn by their age, so a busy slot neither starves nor overtakes others.
		newer := slices.IndexFunc(c.turns, func(slot storage.Slot) bool {
			return c.slots[slot].waiting[0].arrived.After(c.slots[last].waiting[0].arrived)
		})
		if newer < 0 {
			newer = len(c.turns)
		}
		c.turns = slices.Insert(c.turns, newer, last)
	}
	return b
}

// takeLocked moves as many of a slot's waiting writes into a batch as fit.
func (c *Committer) takeLocked(b *batch, slot storage.Slot) {
	q := &c.slots[slot]
	if c.pruneLocked(q, b.began) {
		return
	}
	n := min(len(q.waiting), c.cfg.BatchLimit-len(b.requests))
	if q.retry != nil {
		b.isolated, n = true, min(n, q.retry.batchLimit)
	}
	b.requests, b.slots = append(b.requests, q.waiting[:n]...), append(b.slots, slot)
	q.waiting, q.batch = slices.Delete(q.waiting, 0, n), b
	c.waiting -= n
}

// pruneLocked drops writes whose callers have given up, and reports whether the queue is empty.
// If the slot's last transaction failed, it refuses writes with too little time for a retry.
// Their callers then get the database's error instead of a timeout.
func (c *Committer) pruneLocked(q *slotQueue, now time.Time) (empty bool) {
	before := len(q.waiting)
	q.waiting = slices.DeleteFunc(q.waiting, func(r *request) bool {
		gone := !now.Before(r.deadline) || r.state.Load() == abandoned
		if !gone && q.retry != nil && q.retry.tooLate(r, now) {
			c.refuse(r, &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: q.retry.cause})
			return true
		}
		return gone
	})
	c.waiting -= before - len(q.waiting)
	return len(q.waiting) == 0
}

// committedLocked records the latency of a committed batch, and decides whether the next batch waits for
// more writes.
//
// A transaction costs the database about ten statements, however few writes it has. So the next batch
// waits if this batch had several writes, and closely followed other concurrent writes. It waits for as
// many writes as were just in flight or waiting. Clients that each wait for their reply reach that
// number at once, and a single client never waits.
func (c *Committer) committedLocked(b *batch, now time.Time) {
	f := c.inFlightLocked(now)
	perWorker := (max(b.concurrent, f.regular) + c.cfg.Workers - 1) / c.cfg.Workers
	c.latency.add(min(now.Sub(b.began), slowAfter) / time.Duration(perWorker))
	c.commitTime.add(now.Sub(b.commitSentAt))
	writes := len(b.requests) + c.readyLocked(f, now)
	busy := b.began.Sub(c.lingerUntil) < maxLinger
	c.expected, c.lingerUntil = 0, time.Time{}
	if writes == 1 || b.isolated || c.oneSlot {
		return
	}
	c.lingerUntil = now.Add(maxLinger)
	if busy && len(b.requests) > 1 {
		c.expected = min(writes, c.cfg.BatchLimit, lingerWrites)
		c.dispatchAfter(maxLinger)
	}
}
