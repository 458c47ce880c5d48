package countcache

import (
	"context"
	"time"

	"likewise/storage"
)

// Has reports whether the cached counts of a video are fresh enough for the reply to a write.
func (c *Cache) Has(video storage.VideoID) bool {
	return c.answerFromCache(c.newRequest(Freshness{}), c.peek(video)) != ""
}

// Prefetch starts a background load of a video, unless the cached counts are at most Config.MaxAge old.
func (c *Cache) Prefetch(video storage.VideoID) {
	req := c.newRequest(Freshness{})
	e := c.entry(video)
	if req.isMetBy(e.view()) {
		return
	}

	first, _ := c.chooseSources(req)
	if !first.down.Load() {
		c.load(first, e)
	}
	c.probe(first, e)
}

// ApplyWrite pushes the counter shard of a committed write into the video's cached counts. It
// starts no load, and adds no video to the cache.
func (c *Cache) ApplyWrite(video storage.VideoID, write storage.Result) {
	c.clock.Observe(write.CommittedAt)
	if write.Shard == nil {
		return
	}

	if e, ok := c.lookup(video); ok && e.identity == write.Identity {
		e.push(*write.Shard, write.CommittedAt)
	}
}

// AfterWrite calls ApplyWrite, and returns counts that include the write. ok is false if the video
// is deleted, or if no such counts are available within Config.ReplyTimeout.
func (c *Cache) AfterWrite(ctx context.Context, video storage.VideoID, write storage.Result) (counts Counts, ok bool) {
	c.ApplyWrite(video, write)

	// shardLost means that the write changed a counter shard (Version > 0), but its result has neither the shard nor
	// counts. That happens if the write succeeded although COMMIT returned an error. Only a database read after the
	// write can then give counts that include the write.
	shardLost := write.Shard == nil && write.Counts == nil && write.Version > 0
	if shardLost || write.Identity != c.store.Identity() {
		r, ok := c.readForWrite(ctx, video, write, Freshness{Strict: true, After: write.CommittedAt})
		return r.view.Counts, ok && (r.view.projectionLag() == 0 || r.view.AsOf.After(write.CommittedAt))
	}

	r, ok := c.readForWrite(ctx, video, write, Freshness{})
	switch {
	case !ok:
		return Counts{}, false
	case write.Shard != nil:
		// Store the write's counter shard in the entry, so that the counts include the write. ApplyWrite above has
		// not done so if the video was uncached, and readForWrite may have loaded a snapshot from before the write.
		v := r.entry.push(*write.Shard, write.CommittedAt)
		return v.Counts, v.valid() && !v.deleted()
	case write.Counts != nil:
		// With asynchronous counting, the write's result carries the counts. Report an AsOf no later than the cached
		// AsOf. Otherwise the client's next read from this cache could show an earlier AsOf than this reply.
		return Counts{
			Likes:    write.Counts.Likes,
			Dislikes: write.Counts.Dislikes,
			AsOf:     storage.Earlier(write.Counts.AsOf, r.view.AsOf),
			Source:   storage.Primary,
			Disabled: r.view.Disabled,
		}, true
	default:
		return r.view.Counts, true
	}
}

// readForWrite reads a video like Get, but ignores expiry, starts no polls, and does not wait for the projection.
// ok is false unless the read has counts from the database that committed the write.
func (c *Cache) readForWrite(ctx context.Context, video storage.VideoID, write storage.Result, f Freshness) (r read, ok bool) {
	req := c.newRequest(f)
	r = c.readCache(req, video)
	if r.needsLoad() {
		ctx, cancel := context.WithTimeout(ctx, c.cfg.ReplyTimeout)
		defer cancel()

		reads := []read{r}
		c.fetch(ctx, req, reads)
		r = reads[0]
	}

	c.recordReads(req, r)
	return r, r.result().Err == nil && r.entry.identity == write.Identity
}

// Invalidate tells the cache that this node changed a video's state (for example, deleted the video) at committedAt.
// It starts reloading the video from the primary. The cache returns no counts of the video until a load has seen the
// change.
func (c *Cache) Invalidate(video storage.VideoID, committedAt time.Time) {
	// Advance c.clock, the estimate of the database's time, to at least committedAt. The cache computes the age of a
	// follower's snapshot from this estimate. With an estimate that is too early, the cache could accept a snapshot
	// from before the state change as fresh.
	c.clock.Observe(committedAt)

	e := c.entry(video)
	e.stopFollowing()
	e.invalidate()
	c.load(c.primary, e)
}
