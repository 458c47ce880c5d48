package groupcommit

import (
	"fmt"
	"slices"
	"time"

	"likewise/storage"
	"likewise/storage/guard"
)

// pruneInterval limits how often full queues are searched for writes whose callers have given up.
const pruneInterval = 10 * time.Millisecond

// enqueueLocked queues a write, or refuses the write if it would wait too long.
func (c *Committer) enqueueLocked(r *request, now time.Time) error {
	if r.set.Slot < 0 || r.set.Slot >= storage.Slots || !r.set.Desired.Valid() {
		return fmt.Errorf("invalid slot %d or reaction %d", r.set.Slot, r.set.Desired)
	}
	if c.closed {
		return storage.ErrClosing
	}

	queue := &c.slots[r.set.Slot]
	wait, full := c.estimateLocked(queue, now)
	if full && now.Sub(c.prunedAt) >= pruneInterval {
		c.pruneAllLocked(now)
		wait, full = c.estimateLocked(queue, now)
	}

	// A write is normally refused if the estimated latency exceeds its time left, but not while the committer is
	// idle. Only commits update the estimate. If a high estimate refused every write, the estimate would never fall
	// again.
	running := c.inFlightLocked(now)
	idle := running.regular == 0 && c.readyLocked(running, now) == 0
	tooLate := r.deadline.Sub(now) < wait+c.latency.get()
	if full || tooLate && !idle {
		return &storage.OverloadedError{RetryAfter: max(wait, storage.RetryAfter)}
	}

	if len(queue.waiting) == 0 {
		c.turns = append(c.turns, r.set.Slot)
	}
	queue.waiting = append(queue.waiting, r)
	c.waiting++
	return nil
}

// pruneAllLocked removes the writes of callers that have given up from the queues of all slots.
func (c *Committer) pruneAllLocked(now time.Time) {
	c.prunedAt = now
	for _, slot := range c.turns {
		c.pruneLocked(&c.slots[slot], now)
	}

	c.turns = slices.DeleteFunc(c.turns, func(slot storage.Slot) bool { return len(c.slots[slot].waiting) == 0 })
}

// estimateLocked returns how long a new write for a slot would wait for its transaction, and whether the write must
// be refused because the queue is full. Config.QueueTime never refuses a write that fits into the next batch,
// because such a write needs no additional transaction.
func (c *Committer) estimateLocked(queue *slotQueue, now time.Time) (wait time.Duration, full bool) {
	running := c.inFlightLocked(now)
	ready := c.readyLocked(running, now)
	limit := c.cfg.QueueLimit * c.cfg.Workers
	writesAhead := len(queue.waiting)

	// Writes that wait behind a failing or slow transaction count against a separate queue limit. Otherwise they
	// could fill the queue, and writes to healthy slots would be refused.
	if queue.blocked(now) {
		blockedWrites := c.waiting - ready
		return 0, blockedWrites >= limit || guard.QueueTime && writesAhead >= c.cfg.BatchLimit
	}

	batchesAhead := 0
	if c.oneSlot { // each other slot with waiting writes needs a transaction of its own
		otherSlots := len(c.turns) - c.unhealthy - min(writesAhead, 1)
		batchesAhead = max(0, otherSlots) / c.cfg.Workers
	} else {
		writesAhead = ready / c.cfg.Workers
	}
	batchesAhead += writesAhead / c.cfg.BatchLimit

	latency := c.latency.get()
	wait = latency * time.Duration(batchesAhead)
	stalled := running.detached >= c.cfg.Connections(c.oneSlot)
	tooLong := writesAhead >= c.cfg.BatchLimit && (wait > c.cfg.QueueTime || stalled)

	if running.regular >= c.cfg.Workers { // the write also waits for a running transaction to end
		remaining := max(0, latency-now.Sub(running.newest.began))
		wait += remaining / time.Duration(c.cfg.Workers)
	}

	return wait, ready >= limit || guard.QueueTime && tooLong
}

// readyLocked counts the queued writes that are not waiting behind a retry or a slow transaction of
// their slot.
func (c *Committer) readyLocked(running inFlight, now time.Time) (ready int) {
	if c.unhealthy == 0 && running.detached == 0 {
		return c.waiting
	}

	for _, slot := range c.turns {
		if queue := &c.slots[slot]; !queue.blocked(now) {
			ready += len(queue.waiting)
		}
	}
	return ready
}

// median tracks the median of the last five durations. One outlier does not distort the result, and a lasting change
// shows after three samples.
type median struct {
	last [5]time.Duration
	next int
}

func (m *median) add(d time.Duration) {
	m.last[m.next] = d
	m.next = (m.next + 1) % len(m.last)
}

func (m *median) get() time.Duration {
	sorted := m.last
	slices.Sort(sorted[:])
	return sorted[len(sorted)/2]
}
