package countcache

import (
	"time"

	"likewise/storage"
)

// trackedLifetimes times an entry's lifetime is the interval at which a Tracker looks up an unchanged entry: 6 to 9 s.
// A lookup protects the entry from eviction, and detects that the entry is due for its periodic reload.
const trackedLifetimes = 10

// Tracker reads one video's cached counts repeatedly, and starts no load. It is not safe for concurrent use.
type Tracker struct {
	cache *Cache
	video storage.VideoID

	// The result of the last Read holds until validUntil, while the entry's edits and the polls' epoch stay the same.
	entry        *entry
	edits, epoch int64
	validUntil   time.Time
}

// Track returns a Tracker of a video.
func (c *Cache) Track(video storage.VideoID) Tracker { return Tracker{cache: c, video: video} }

// Read returns the counts that Get would return for the zero Freshness. ok is false if the video needs a load, or is deleted.
func (t *Tracker) Read() (counts Counts, ok bool) {
	req := t.cache.newRequest(Freshness{})
	t.epoch = t.cache.renewedEpoch(req.arrived)

	t.entry, ok = t.cache.lookup(t.video)
	if !ok || t.entry.identity != t.cache.store.Identity() {
		t.validUntil = time.Time{}
		return Counts{}, false
	}

	t.entry.mu.Lock()
	defer t.entry.mu.Unlock()

	v := t.entry.current
	ok = req.isMetBy(v) && !v.expired(req.arrived) && !v.deleted()
	follows := t.entry.epoch == t.epoch && req.arrived.Before(t.entry.followUntil)

	t.edits = t.entry.edits.Load()
	t.validUntil = req.arrived.Add(trackedLifetimes * randomLifetime())
	if ok && !follows {
		t.validUntil = v.expiresAt
	}
	return v.Counts, ok
}

// Unchanged reports whether Read would repeat its last result, apart from the as-of. Unchanged costs far less than Read.
// It keeps the polls running.
func (t *Tracker) Unchanged(now time.Time) bool {
	if !t.cache.wasRead.Load() { // an atomic store for each video would be slow
		t.cache.wasRead.Store(true)
	}

	if !now.Before(t.validUntil) || t.epoch != t.cache.renewedEpoch(now) {
		return false
	}
	return t.edits == t.entry.edits.Load() && !t.entry.evicted.Load()
}

// renewedEpoch returns the last poll's epoch. It returns -1 if that epoch's entries may have expired, because polls fail or lag.
func (c *Cache) renewedEpoch(now time.Time) int64 {
	if poll := c.lastPoll.Load(); now.Before(poll.renewedAt.Add(minLifetime)) {
		return poll.epoch
	}
	return -1
}
