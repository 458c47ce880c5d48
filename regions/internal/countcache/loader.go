package countcache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"likewise/regions/internal/guard"
	"likewise/storage"
)

const (
	// maxBatch is the maximum number of videos in one query.
	maxBatch = 500
	// maxQueries limits the concurrent queries on each source, and so leaves database connections free for other reads.
	maxQueries = 6
	// minBatchDelay and maxBatchDelay bound the delay between the starts of two queries on a busy source. The
	// loads that are queued during the delay share the next query.
	minBatchDelay = 5 * time.Millisecond
	maxBatchDelay = 20 * time.Millisecond
)

var (
	errLoadTimeout     = fmt.Errorf("%w: loading counts took too long", context.DeadlineExceeded)
	errIdentityChanged = errors.New("the identity of the database changed during the load")
	errPanicked        = errors.New("the count query panicked")
)

// load reads the counter shards of one video from one source. A video has at most one load for each
// source, and all calls that need the video share that load.
type load struct {
	entry  *entry
	source storage.Source
	done   chan struct{}
	// overlapped is set if another load gave the entry a new snapshot while this load was unfinished. This load's
	// snapshot may then be older than the entry's. entry.mu guards the field.
	overlapped bool
	// urgent is set if a call without Freshness.LowPriority waits for the load.
	urgent atomic.Bool

	// A call may read the following fields after done is closed.
	started     time.Time // the start of the query; until then, the time at which the load was queued
	fromPrimary bool      // the primary returned the shards, possibly in place of a missing follower
	err         error
}

// wait returns nil when the load has ended, even if the load has failed. It returns an error if ctx
// ends or the deadline passes first. A zero deadline means none.
func (l *load) wait(ctx context.Context, deadline time.Time) error {
	select {
	case <-l.done: // a finished load takes precedence over a timeout
		return nil
	default:
	}

	var timeout <-chan time.Time
	if !deadline.IsZero() {
		timeout = time.After(time.Until(deadline))
	}

	select {
	case <-l.done:
		return nil
	case <-timeout:
	case <-ctx.Done():
	}
	return cmp.Or(context.Cause(ctx), errWaitTimeout)
}

// isStrongSince reports whether the load was a strongly consistent read, that is, a read from the primary, and
// started at or after t. Such a load includes every write that was acknowledged before t.
func (l *load) isStrongSince(t time.Time) bool { return l.fromPrimary && !l.started.Before(t) }

// load requests a database read (a load) from source s for each entry, and returns the loads without waiting. If an
// entry already has an unfinished load from s, that load is reused. The entries must be distinct.
func (c *Cache) load(s *source, entries ...*entry) []*load {
	c.mu.Lock()
	defer c.mu.Unlock()

	queued := len(s.queue)
	loads := make([]*load, len(entries))
	for i, e := range entries {
		l, isNew := e.startLoad(s.id)
		if isNew {
			c.pinned[e.video] = e
			s.queue = append(s.queue, l)
		}
		loads[i] = l
	}

	if len(s.queue) > queued {
		c.dispatchLocked(s)
	}
	return loads
}

// dispatchLocked starts one query for a batch of queued loads, or sets a timer to do so later. Batching saves work:
// adding a video to a query costs far less than running another query.
func (c *Cache) dispatchLocked(s *source) {
	if c.closed {
		c.failQueuedLocked(s, len(s.queue), storage.ErrClosing)
	}
	c.failQueuedLocked(s, s.expired(), errLoadTimeout)

	if len(s.queue) == 0 || s.inFlight == maxQueries {
		return // the end of a query dispatches again
	}

	if s.untilNextQuery() <= 0 {
		c.startQueryLocked(s)
	}
	if len(s.queue) == 0 {
		return
	}

	if s.timer != nil {
		s.timer.Reset(s.untilNextQuery())
		return
	}
	s.timer = time.AfterFunc(s.untilNextQuery(), func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.dispatchLocked(s)
	})
}

// untilNextQuery returns how long the queued loads must still wait for their query. The wait is longer after a slow
// query, so that more loads collect in the queue and a slow database gets fewer queries.
func (s *source) untilNextQuery() time.Duration {
	full := len(s.queue) >= maxBatch
	switch {
	case s.inFlight == 0 && (s.lastSize <= 1 || full):
		return 0
	case full:
		return minBatchDelay - time.Since(s.lastStart)
	default:
		return min(max(s.lastDuration, minBatchDelay), maxBatchDelay) - time.Since(s.lastStart)
	}
}

// expired returns how many loads at the front of the queue have waited longer than the timeout.
func (s *source) expired() (n int) {
	for n < len(s.queue) && time.Since(s.queue[n].started) > s.timeout {
		n++
	}
	return n
}

// failQueuedLocked removes the first n loads from the queue, and ends them with err.
func (c *Cache) failQueuedLocked(s *source, n int, err error) {
	for _, l := range s.queue[:n] {
		l.entry.fail(l, err)
		c.unpinLocked(l.entry)
	}
	s.queue = slices.Delete(s.queue, 0, n)
}

// unpinLocked removes the entry from c.pinned if the entry has no unfinished load. c.pinned lets calls find an
// entry that was evicted from the cache during a load.
func (c *Cache) unpinLocked(e *entry) {
	if c.pinned[e.video] == e && !e.isLoading() {
		delete(c.pinned, e.video)
	}
}

// prioritize moves the urgent loads to the front of the queue, and otherwise keeps the order.
func (s *source) prioritize() {
	var urgent []*load
	others := s.queue[:0]
	for _, l := range s.queue {
		if l.urgent.Load() && guard.SignedInShare {
			urgent = append(urgent, l)
		} else {
			others = append(others, l)
		}
	}

	s.queue = slices.Insert(others, 0, urgent...)
}

// startQueryLocked takes a batch from the front of the queue, and queries it in a new goroutine.
func (c *Cache) startQueryLocked(s *source) {
	s.prioritize()

	size := min(len(s.queue), maxBatch)
	batch := slices.Clone(s.queue[:size])
	s.queue = slices.Delete(s.queue, 0, size)

	started := time.Now()
	s.inFlight++
	s.lastStart = started
	s.lastSize = size

	for _, l := range batch {
		l.started = started
	}

	c.queries.Go(func() { c.runQuery(s, batch, started) })
}

// runQuery queries a batch, updates the source's health, and ends the batch's loads.
func (c *Cache) runQuery(s *source, batch []*load, started time.Time) {
	position := c.position.Load()
	results, err := c.query(s, batch)

	valid := validity{lifetime: randomLifetime()}
	if err == nil {
		valid.freshAt = c.recordSuccess(s, results[0], started) // all results come from one snapshot
		valid.epoch = position.epochOf(results[0])
		c.metrics.queries.WithLabelValues(s.id.String(), "ok").Inc()
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if err != nil {
		c.recordFailureLocked(s, err)
	}

	for i, l := range batch {
		switch e := l.entry; {
		case err != nil:
			e.fail(l, err)
		case results[i].Identity != e.identity:
			e.fail(l, errIdentityChanged)
		default:
			wasEvicted := e.evicted.Swap(false)
			if wasEvicted {
				e.stopFollowing() // the entry may have missed pushes
				c.entries.SetIfAbsent(e.video, e)
			}
			e.finish(l, results[i], valid)
		}
		c.unpinLocked(l.entry)
	}

	s.inFlight--
	s.lastDuration = time.Since(started)
	c.dispatchLocked(s)
}

// query reads the counter shards of a batch. Many calls share the query, so the query takes neither
// the deadline nor the values of a caller's context.
func (c *Cache) query(s *source, batch []*load) (results []storage.CountShards, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("%w: %v\n%s", errPanicked, reason, debug.Stack())
		}
	}()

	ctx, cancel := context.WithTimeoutCause(context.Background(), s.timeout, errLoadTimeout) //nolint:forbidigo // no caller owns the query
	defer cancel()

	if len(batch) == 1 {
		result, err := c.store.CountShards(ctx, s.id, batch[0].entry.video)
		return []storage.CountShards{result}, err
	}

	videos := make([]storage.VideoID, len(batch))
	for i, l := range batch {
		videos[i] = l.entry.video
	}
	return c.store.CountShardsOf(ctx, s.id, videos)
}
