package countcache

import (
	"errors"
	"sync/atomic"
	"time"

	"likewise/storage"
)

// probeInterval is the shortest time between two probes of a source.
const probeInterval = 300 * time.Millisecond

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
	return freshAt
}

// recordFailureLocked marks the source as down after a failed query, unless the query panicked. A panic is a bug
// in this process, and says nothing about the database's health.
func (c *Cache) recordFailureLocked(s *source, err error) {
	c.metrics.queries.WithLabelValues(s.id.String(), "error").Inc()
	if !errors.Is(err, errPanicked) {
		s.down.Store(true)
		s.nextProbe = time.Now().Add(probeInterval)
	}
}

// probe checks whether a source that calls avoid has recovered, by loading e from that source in the background.
// Calls avoid a source that is down. They also avoid the follower if first, the source that they try first, is the
// primary.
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

	s.nextProbe = time.Now().Add(probeInterval)
	return true
}
