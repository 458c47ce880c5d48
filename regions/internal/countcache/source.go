package countcache

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"likewise/storage"
)

// bySource is an array that is indexed by storage.Source.
type bySource[T any] [storage.Primary + 1]T

// source holds the health and the load queue of the follower or of the primary. If the database
// has no follower, the Store runs the follower's queries on the primary, and the lag is 0.
type source struct {
	id      storage.Source
	timeout time.Duration // limits a query, and a load's time in the queue

	down atomic.Bool  // the last query failed
	lag  atomic.Int64 // the lag that the last successful query showed, as a time.Duration

	// Cache.mu guards the following fields.
	nextProbe    time.Time
	queue        []*load // loads that wait for a query, in order of arrival
	inFlight     int     // number of running queries
	lastStart    time.Time
	lastDuration time.Duration
	lastSize     int         // number of videos in the last query
	timer        *time.Timer // calls dispatchLocked when the batch delay is over
}

// recordSuccess marks the source as up after a successful query, and stores the source's lag. The query saw
// every write acknowledged before the returned freshAt, a time on this process's clock. freshAt is the zero time if
// the follower answered and its lag cannot be measured yet.
func (c *Cache) recordSuccess(s *source, result storage.CountShards, started time.Time) (freshAt time.Time) {
	var lag time.Duration
	if result.Source == storage.Primary {
		freshAt = started
	} else if now := c.clock.Now(); !now.IsZero() {
		lag = max(0, now.Add(-time.Since(started)).Sub(result.SnapshotTime()))
		freshAt = started.Add(-lag)
	}

	s.lag.Store(int64(lag))
	s.down.Store(false)
	c.metrics.queries.WithLabelValues(s.id.String(), "ok").Inc()
	return freshAt
}

// recordFailureLocked marks the source as down after a failed query, unless the query panicked. A panic is a bug
// in this process, and says nothing about the database's health.
func (c *Cache) recordFailureLocked(s *source, err error) {
	c.metrics.queries.WithLabelValues(s.id.String(), "error").Inc()
	if !errors.Is(err, errPanicked) {
		s.down.Store(true)
		s.nextProbe = c.nextRefresh()
	}
}

// refresh starts background loads of the given entries, whose cached counts are due for a refresh.
func (c *Cache) refresh(due ...*entry) []*load {
	if len(due) == 0 {
		return nil
	}

	c.metrics.refreshes.Add(float64(len(due)))
	return c.loadInBackground(due...)
}

// awaitRefresh waits for the loads that refresh cached counts, but no longer than maxRefreshWait from the call's
// arrival. It then gives each read that was a cache hit the latest cached counts of its video.
func awaitRefresh(ctx context.Context, req request, loads []*load, reads []read) {
	for _, l := range loads {
		if err := l.wait(ctx, req.arrived.Add(maxRefreshWait)); err != nil {
			break
		}
	}

	for _, r := range selectReads(reads, func(r *read) bool { return r.answer == answerHit }) {
		if v := r.entry.view(); req.isMetBy(v) {
			r.view = v
		}
	}
}

// loadInBackground starts loads of the entries, and does not wait for them. It uses the source that a default read
// would try first. While that source is down, it loads at most one entry, as an occasional health check.
func (c *Cache) loadInBackground(entries ...*entry) (loads []*load) {
	first, _ := c.chooseSources(c.newRequest(Freshness{}))
	if !first.down.Load() {
		loads = c.load(first, entries...)
	}

	c.probe(first, entries[0])
	return loads
}

// probe checks whether a source that calls avoid has recovered, by loading e from that source in the background.
// Calls avoid a source that is down. They also avoid the follower if first, the source that they try first, is the
// primary. Each source gets about one probe per Config.RefreshAfter at most.
func (c *Cache) probe(first *source, e *entry) {
	for _, s := range []*source{c.follower, c.primary} {
		avoided := s.down.Load() || s == c.follower && s != first
		if !avoided {
			continue
		}

		reserved := c.reserveProbe(s)
		if reserved {
			c.load(s, e)
		}
	}
}

// reserveProbe reports whether a probe of the source is due. If so, it schedules the next probe.
func (c *Cache) reserveProbe(s *source) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if time.Now().Before(s.nextProbe) {
		return false
	}

	s.nextProbe = c.nextRefresh()
	return true
}

// nextRefresh returns the time Config.RefreshAfter from now, ± 10 %. The jitter spreads the
// refreshes of videos that were loaded together.
func (c *Cache) nextRefresh() time.Time {
	d := c.cfg.RefreshAfter
	return time.Now().Add(d*9/10 + rand.N(d/5+1)) //nolint:gosec // jitter
}
