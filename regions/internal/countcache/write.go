package countcache

import (
	"context"
	"time"

	"likewise/storage"
)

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
	// A write's result normally has the updated counter shard or the counts. Both can be missing if the write
	// succeeded despite an error at COMMIT. The counts must then come from a snapshot taken after the write.
	// (Version 0 means that the write stored no reaction, and so changed no shard.)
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
		// Merge the write's counter shard again, so that the counts include the write. ApplyWrite did nothing if
		// the video was not cached yet, and the load since then may have read a snapshot from before the write.
		v := r.entry.push(*write.Shard, write.CommittedAt)
		return v.Counts, v.valid() && !v.deleted()
	case write.Counts != nil:
		// With asynchronous counting, return the counts from the write's result. Cap their AsOf at the cached
		// AsOf, so that AsOf does not go back when the client next reads from this cache.
		own := write.Counts
		return Counts{Likes: own.Likes, Dislikes: own.Dislikes, AsOf: earlier(own.AsOf, r.view.AsOf), Source: storage.Primary}, true
	default:
		return r.view.Counts, true
	}
}

// readForWrite reads a video like Get, but starts no refresh and does not wait for the projection.
// ok is false unless the read has counts from the database that committed the write.
func (c *Cache) readForWrite(ctx context.Context, video storage.VideoID, write storage.Result, f Freshness) (r read, ok bool) {
	req := c.newRequest(f)
	if r = c.readCache(req, video); r.needsLoad() {
		ctx, cancel := context.WithTimeout(ctx, c.cfg.ReplyTimeout)
		defer cancel()
		reads := []read{r}
		c.fetch(ctx, req, reads)
		r = reads[0]
	}
	_, err := c.reply(req, &r, c.clock.Now())
	return r, err == nil && r.entry.identity == write.Identity
}

// Invalidate tells the cache that this node has changed a video's state. It starts a primary load.
// The cache returns no counts of the video until a load has seen the change.
func (c *Cache) Invalidate(video storage.VideoID, committedAt time.Time) {
	// A follower snapshot from before the state change must not make the entry valid again. The cache computes a
	// snapshot's age from c.clock, its estimate of the database's time. If that estimate were behind committedAt,
	// such a snapshot could look newer than the change. So advance the estimate first.
	c.clock.Observe(committedAt)
	e := c.entry(video)
	e.invalidate()
	c.load(c.primary, e)
}
