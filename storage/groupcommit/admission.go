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

// enqueueLocked queues a write, or refuses it if it would wait too long. While no other write is running or
// ready, it accepts even a short deadline, so that an outdated latency estimate cannot keep all writes out.
func (c *Committer) enqueueLocked(r *request, now time.Time) error {
	if r.set.Slot < 0 || r.set.Slot >= storage.Slots || !r.set.Desired.Valid() {
		return fmt.Errorf("invalid slot %d or reaction %d", r.set.Slot, r.set.Desired)
	}
	if c.closed {
		return storage.ErrClosing
	}
	q := &c.slots[r.set.Slot]
	wait, full := c.estimateLocked(q, now)
	if full && now.Sub(c.prunedAt) >= pruneInterval {
		c.pruneAllLocked(now)
		wait, full = c.estimateLocked(q, now)
	}
	f := c.inFlightLocked(now)
	idle := f.regular == 0 && c.readyLocked(f, now) == 0
	if tooLate := r.deadline.Sub(now) < wait+c.latency.get(); full || tooLate && !idle {
		return &storage.OverloadedError{RetryAfter: max(wait, storage.RetryAfter)}
	}
	if len(q.waiting) == 0 {
		c.turns = append(c.turns, r.set.Slot)
	}
	q.waiting = append(q.waiting, r)
	c.waiting++
	return nil
}

func (c *Committer) pruneAllLocked(now time.Time) {
	c.prunedAt = now
	c.turns = slices.DeleteFunc(c.turns, func(slot storage.Slot) bool { return c.pruneLocked(&c.slots[slot], now) })
}

// estimateLocked returns how long a new write for a slot would wait for its transaction, and whether
// the queue is full. A write that fits the next batch has room, because it adds little work.
func (c *Committer) estimateLocked(q *slotQueue, now time.Time) (wait time.Duration, full bool) {
	f, latency, limit := c.inFlightLocked(now), c.latency.get(), c.cfg.QueueLimit*c.cfg.Workers
	ready, ahead, otherBatches := c.readyLocked(f, now), len(q.waiting), 0
	switch {
	case q.blocked(now): // slots with a failing or slow transaction share a separate queue limit, so they cannot keep other writes out
		return 0, c.waiting-ready >= limit || guard.QueueTime && ahead >= c.cfg.BatchLimit
	case c.oneSlot:
		otherBatches = max(0, len(c.turns)-c.unhealthy-min(ahead, 1)) / c.cfg.Workers
	default:
		ahead = ready / c.cfg.Workers
	}
	wait = latency * time.Duration(ahead/c.cfg.BatchLimit+otherBatches)
	tooLong := ahead >= c.cfg.BatchLimit && (wait > c.cfg.QueueTime || f.detached >= c.cfg.Connections(c.oneSlot))
	if f.regular >= c.cfg.Workers {
		wait += max(0, latency-now.Sub(f.newest.began)) / time.Duration(c.cfg.Workers)
	}
	return wait, ready >= limit || guard.QueueTime && tooLong
}

// readyLocked counts the queued writes that are not waiting behind a retry or a slow transaction of
// their slot.
func (c *Committer) readyLocked(f inFlight, now time.Time) (ready int) {
	if c.unhealthy == 0 && f.detached == 0 {
		return c.waiting
	}
	for _, slot := range c.turns {
		if q := &c.slots[slot]; !q.blocked(now) {
			ready += len(q.waiting)
		}
	}
	return ready
}

// median is the median of the last five durations. It ignores one outlier, and follows a change after three samples.
type median struct {
	last [5]time.Duration
	next int
}

func (m *median) add(d time.Duration) { m.last[m.next], m.next = d, (m.next+1)%len(m.last) }

func (m *median) get() time.Duration {
	sorted := m.last
	slices.Sort(sorted[:])
	return sorted[len(sorted)/2]
}
