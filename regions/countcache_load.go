package regions

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"likewise/storage"
)

// refresh begins to load, behind the callers' backs, what is due among that which
// was answered.
func (c *countCache) refresh(ctx context.Context, now time.Time, answered ...*question) {
	var entries []*countEntry
	for _, q := range answered {
		if !now.Before(q.got.refreshAt) {
			entries = append(entries, q.entry)
		}
	}
	if len(entries) > 0 {
		c.metrics.refreshes.Add(float64(len(entries)))
		c.loadInUse(ctx, c.look(), want{c.defaultBound(), now}, entries...)
	}
}

// loadInUse begins to load entries from the side that a caller would ask first,
// unless that is known to fail.
func (c *countCache) loadInUse(ctx context.Context, p prospect, w want, entries ...*countEntry) {
	var from sides[[]*countEntry]
	for _, e := range entries {
		first := p.first(e.read().changedAt, w)
		from[first] = append(from[first], e)
	}
	for side, some := range from {
		if len(some) > 0 && !p.fares[side].failed {
			c.load(ctx, storage.Source(side), some...)
		}
	}
	c.probe(ctx, p, w, entries[0])
}

// takeoff is a load that was begun, and must be ended.
type takeoff struct {
	entry  *countEntry
	flight *flight
}

// load returns the loads under way of distinct entries from a side, after it has
// begun those that are not, as one. It takes from ctx nothing but its values.
func (c *countCache) load(ctx context.Context, side storage.Source, entries ...*countEntry) []*flight {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	flights := make([]*flight, len(entries))
	var begun []takeoff
	for i, e := range entries {
		f, isNew := e.begin(side, now)
		if flights[i] = f; isNew {
			begun = append(begun, takeoff{e, f})
		}
	}
	if len(begun) > 0 {
		c.startLocked(ctx, side, begun)
	}
	return flights
}

func (c *countCache) startLocked(ctx context.Context, side storage.Source, begun []takeoff) {
	for _, t := range begun {
		c.loading[t.entry.video] = t.entry
	}
	c.reads[side].waiting = append(c.reads[side].waiting, begun...)
	c.departLocked(context.WithoutCancel(ctx), side)
}

// reads batches the count cache's loads from one source, the primary or a follower, because a query
// costs far more than an extra video in it. An idle source is queried at once if its last query had
// only one video or a full batch is waiting. Otherwise loads collect until delay() has passed since
// the last query began, even if the source is idle. At most cfg.Loads queries run concurrently.
// countCache.mu guards the fields.
type reads struct {
	waiting  []takeoff // in order of arrival
	underWay int
	began    time.Time     // when the last query began
	took     time.Duration // the duration of the query that ended last
	shared   bool          // the last query had several videos
	timer    *time.Timer   // calls departLocked when the next query is due
}

const (
	minBatchDelay = 5 * time.Millisecond
	maxBatchDelay = 20 * time.Millisecond
)

// delay is the time between the starts of two count queries under load. It follows the duration
// of the last query, so a slow or distant database gets fewer and larger queries.
func (r *reads) delay() time.Duration {
	if len(r.waiting) >= maxBatch { // a full batch cannot grow
		return minBatchDelay
	}
	return min(max(r.took, minBatchDelay), maxBatchDelay)
}

// departLocked reads what waits, if it is time for that. The end of each read calls it,
// too. ctx has no end.
func (c *countCache) departLocked(ctx context.Context, side storage.Source) {
	r := &c.reads[side]
	if c.closed {
		c.refuseLocked(r, len(r.waiting), storage.ErrClosing)
	}
	c.refuseLocked(r, r.late(c.timeout(side)), errLoadTimeout)
	if len(r.waiting) == 0 || r.underWay == c.cfg.Loads {
		return
	}
	// After a read of several videos, the next read waits even if the side is idle, so that it gets more videos.
	if r.underWay == 0 && (!r.shared || len(r.waiting) >= maxBatch) || time.Since(r.began) >= r.delay() {
		c.readLocked(ctx, side)
	}
	if len(r.waiting) == 0 {
		return
	}
	wait := r.delay() - time.Since(r.began)
	if r.timer != nil {
		r.timer.Reset(wait)
		return
	}
	r.timer = time.AfterFunc(wait, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		r.timer = nil
		c.departLocked(ctx, side)
	})
}

// readLocked begins a read of the first that wait.
func (c *countCache) readLocked(ctx context.Context, side storage.Source) {
	r := &c.reads[side]
	n := min(len(r.waiting), maxBatch)
	begun := slices.Clone(r.waiting[:n])
	r.waiting = slices.Delete(r.waiting, 0, n)
	r.underWay++
	r.began, r.shared = time.Now(), n > 1
	c.loads.Go(func() { c.run(ctx, side, begun) })
}

// late is how many have waited for longer than a limit.
func (r *reads) late(limit time.Duration) int {
	now := time.Now()
	n := slices.IndexFunc(r.waiting, func(t takeoff) bool { return now.Sub(t.flight.begun) <= limit })
	if n < 0 {
		return len(r.waiting)
	}
	return n
}

// refuseLocked ends the first n loads that wait: they were not read, and never will be.
func (c *countCache) refuseLocked(r *reads, n int, why error) {
	for _, t := range r.waiting[:n] {
		t.entry.fail(t.flight, why, time.Time{})
		c.unpinLocked(t.entry)
	}
	r.waiting = slices.Delete(r.waiting, 0, n)
}

// unpinLocked lets an entry be evicted after its last load has ended.
func (c *countCache) unpinLocked(e *countEntry) {
	if c.loading[e.video] == e && !e.loading() {
		delete(c.loading, e.video)
	}
}

// timeout bounds a load. The Follower, being near, has half the time, so that
// some is left for the Writer.
func (c *countCache) timeout(side storage.Source) time.Duration {
	if side == storage.Follower {
		return c.cfg.LoadTimeout / 2
	}
	return c.cfg.LoadTimeout
}

func (c *countCache) run(ctx context.Context, side storage.Source, begun []takeoff) {
	limited, cancel := context.WithTimeoutCause(ctx, c.timeout(side), errLoadTimeout)
	defer cancel()
	began := time.Now()
	loaded, lag, err := c.read(limited, side, begun)
	c.metrics.countLoads.WithLabelValues(side.String(), loadOutcome(err)).Inc()

	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.departLocked(ctx, side)
	c.reads[side].underWay--
	c.reads[side].took = time.Since(began)
	for i, t := range begun {
		next := time.Now().Add(jitter(c.cfg.RefreshAfter))
		switch {
		case err != nil:
			t.entry.fail(t.flight, err, next)
		case loaded[i].Identity != t.entry.identity:
			t.entry.fail(t.flight, errIdentityChanged, next)
		default:
			t.flight.lag = lag
			t.entry.finish(t.flight, loaded[i], next)
			// It may have been evicted while it loaded.
			c.entries.SetIfAbsent(t.entry.video, t.entry)
		}
		c.unpinLocked(t.entry)
	}
}

// read reads a side, once, and takes note of how the side fares. A panic says
// nothing of the side. lag is how far the answer lay behind the Clock when it was
// asked for.
func (c *countCache) read(ctx context.Context, side storage.Source, begun []takeoff) (loaded []storage.CountShards, lag time.Duration, err error) {
	defer caught(&err)
	asked := time.Now()
	for _, t := range begun {
		t.flight.begun = asked // nobody else looks at it before the load has ended
	}
	if loaded, err = c.ask(ctx, side, begun); err != nil {
		c.standings[side].fail(time.Now().Add(jitter(c.cfg.RefreshAfter)))
		return nil, 0, err
	}
	lag = max(0, c.clock.Now().Add(-time.Since(asked)).Sub(loaded[0].SnapshotTime())) // all are of one snapshot
	c.standings[side].answered(lag)
	return loaded, lag, nil
}

func (c *countCache) ask(ctx context.Context, side storage.Source, begun []takeoff) ([]storage.CountShards, error) {
	if len(begun) == 1 {
		one, err := c.store.CountShards(ctx, side, begun[0].entry.video)
		return []storage.CountShards{one}, err
	}
	videos := make([]storage.VideoID, len(begun))
	for i, t := range begun {
		videos[i] = t.entry.video
	}
	return c.store.CountShardsOf(ctx, side, videos)
}

func loadOutcome(err error) string {
	if err != nil {
		return "error"
	}
	return "ok"
}

// jitter spreads refreshes of videos that were first asked for together.
func jitter(d time.Duration) time.Duration {
	return d*9/10 + time.Duration(rand.Int64N(int64(d/5)+1)) //nolint:gosec // not a secret
}
