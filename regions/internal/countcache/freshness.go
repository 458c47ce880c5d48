package countcache

import (
	"time"

	"likewise/storage"
)

// Freshness says which writes the counts must include. The zero value asks for counts that are at most
// Config.MaxAge old. If no source has such counts, it accepts counts that are up to Config.MaxStale old.
type Freshness struct {
	// Strict limits the age of the counts to MaxStaleness instead of Config.MaxAge. A strict call fails if it cannot
	// get such counts; it never falls back to older counts.
	Strict bool
	// MaxStaleness is the maximum age of the counts, and applies only if Strict is set. The counts include every
	// write that was acknowledged at least that long before the call. On CockroachDB, the reported Counts.AsOf may
	// exceed this age by up to the database's maximum clock offset.
	MaxStaleness time.Duration
	// After is the commit time from a write's consistency token. If After is not zero, the counts
	// include that write.
	After time.Time
	// AcceptExpired keeps the call from reloading an expired entry whose counts are still fresh enough.
	AcceptExpired bool
	// LowPriority lets the loads of other calls overtake this call's loads in the queue.
	LowPriority bool
}

// label returns the value of the metric label "bound".
func (f Freshness) label() string {
	switch {
	case !f.After.IsZero():
		return "token"
	case f.Strict:
		return "age"
	default:
		return "default"
	}
}

// request holds the Freshness of one call and the time at which the call arrived. The age of counts is measured at
// that arrival time, so counts do not become too old while the call waits.
type request struct {
	Freshness
	arrived time.Time
	cfg     *Config
}

func (c *Cache) newRequest(f Freshness) request {
	return request{Freshness: f, arrived: time.Now(), cfg: &c.cfg}
}

// isMetBy reports whether the counts are fresh enough for the request.
func (r request) isMetBy(v view) bool {
	if r.Strict {
		return r.isWithin(v, r.MaxStaleness)
	}

	// With asynchronous counting, writes reach the counter shards after a delay (lag), which adds to the age of the
	// counts. So subtract lag from the allowed age. Skip that if lag is 3/4 of MaxAge or more: the remaining age
	// would be so short that nearly every call would query the database.
	if lag := v.projectionLag(); lag < r.cfg.MaxAge*3/4 {
		return r.isWithin(v, r.cfg.MaxAge-lag)
	}
	return r.isWithin(v, r.cfg.MaxAge)
}

// acceptsStale reports whether the request may return the counts in v when fresh counts are unavailable.
func (r request) acceptsStale(v view) bool { return !r.Strict && r.isWithin(v, r.cfg.MaxStale) }

// isWithin reports whether the counts in v are valid and at most maxStaleness old. If the request has a consistency
// token (r.After), v's snapshot must also be later than the token's commit time.
func (r request) isWithin(v view, maxStaleness time.Duration) bool {
	includesToken := r.After.IsZero() || v.snapshotTime.After(r.After)
	return v.valid() && r.arrived.Sub(v.freshAt) <= maxStaleness && includesToken
}

// chooseSources returns the source (follower or primary) to query first on a cache miss, and the source to query if
// the first gives no fresh counts. second is nil if only one source is worth querying.
func (c *Cache) chooseSources(req request) (first, second *source) {
	switch {
	case c.followerMeets(req):
		return c.follower, c.primary
	case c.follower.down.Load() || !req.acceptsStale(c.predictFollower()):
		return c.primary, nil
	case c.primary.down.Load(): // stale counts from the follower are the best available
		return c.follower, c.primary
	default:
		return c.primary, c.follower
	}
}

// HasBound reports whether the caller sent a consistency token or a maximum staleness.
func (f Freshness) HasBound() bool { return f.Strict || !f.After.IsZero() }

// FollowerAfter serves a caller that bypasses the cache. It returns the database time after which a snapshot of the
// follower is fresh enough. It returns the zero time if the caller must read the primary: the follower is down or
// lags too much, or f has a consistency token or a maximum staleness.
func (c *Cache) FollowerAfter(f Freshness) time.Time {
	if f.HasBound() || !c.followerMeets(c.newRequest(f)) {
		return time.Time{}
	}
	return c.clock.Now().Add(-c.cfg.MaxAge)
}

// followerMeets reports whether the follower is up, and its last known lag is small enough for the request.
func (c *Cache) followerMeets(req request) bool {
	return !c.follower.down.Load() && req.isMetBy(c.predictFollower())
}

// predictFollower returns a view with the timestamps that a load from the follower would return now. It
// assumes that the follower lag has not changed since the follower's last query.
func (c *Cache) predictFollower() view {
	lag := time.Duration(c.follower.lag.Load())
	asOf := c.clock.Now().Add(-lag)
	return view{Counts: Counts{AsOf: asOf, Source: storage.Follower}, snapshotTime: asOf, freshAt: time.Now().Add(-lag)}
}

// answerFromCache returns answerHit or answerStale if the cached counts can answer the request. It returns "" if
// the request needs a database read.
func (c *Cache) answerFromCache(req request, cached view) answer {
	switch {
	case req.isMetBy(cached):
		return answerHit
	case req.acceptsStale(cached) && c.primary.down.Load() && !c.followerMeets(req):
		return answerStale
	default:
		return ""
	}
}
