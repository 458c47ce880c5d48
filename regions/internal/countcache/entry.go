package countcache

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likewise/regions/internal/guard"
	"likewise/storage"
)

// maxClockSkew is an upper bound on the difference between the clocks of one database's servers. If the
// database's time goes back by more than maxClockSkew, the cache assumes that the database's clock was set
// back.
const maxClockSkew = 2 * time.Second

// entry holds the counter shards of one video. It merges loads from both sources with the shards
// that writes and polls push, in any order of arrival:
//
//   - For each shard, the value with the highest rev wins.
//   - Only the load with the newest snapshot sets the as-of and the video's state, and removes shards.
//   - A push does not raise the as-of, because the entry may still lack other writes.
//   - A finished poll raises the as-of of all entries that follow the change log, whether they have changed or not.
type entry struct {
	video storage.VideoID
	// identity is the Store.Identity of the database that the shards come from. A restore from a backup changes
	// the identity, and the cache then starts a new entry. The old entry would reject the restored shards, because
	// their revisions are lower than the cached revisions.
	identity string
	// evicted is set when the cache drops the entry. The end of a load then puts the entry back.
	evicted atomic.Bool
	// edits counts the loads, pushes and invalidations, for a Tracker. It grows only while mu is held.
	edits atomic.Int64

	mu      sync.Mutex
	shards  []cachedShard   // guarded by mu; one for each slot
	current view            // guarded by mu
	loads   bySource[*load] // guarded by mu; the unfinished load from each source, or nil

	lifetime    time.Duration // guarded by mu; see minLifetime
	epoch       int64         // guarded by mu; the entry follows the polls of this epoch; 0 means none
	followUntil time.Time     // guarded by mu; later polls do not apply to the entry
	stoppedAt   time.Time     // guarded by mu; only a later snapshot lets the entry follow again
}

// view is a copy of an entry's counts and times.
type view struct {
	Counts
	saturated bool // the sum of the shards overflowed
	state     storage.VideoState
	// snapshotTime is the database's time of the newest snapshot. It normally equals AsOf. With asynchronous
	// counting, AsOf can be earlier, because writes reach the counter shards some time after they commit.
	snapshotTime time.Time
	// changedAt is the time of the latest snapshot or commit that brought a new revision of a shard. A standby's
	// snapshot ends before the next heartbeat, so any standby with a later heartbeat has all of that snapshot's writes.
	changedAt time.Time

	// The following times are on this process's monotonic clock.
	freshAt       time.Time // the newest snapshot contains every write acknowledged before freshAt
	invalidatedAt time.Time // when this node last changed the video's state
	expiresAt     time.Time // the first read from this time on loads the video again
}

func (v view) loaded() bool                 { return v.Source != 0 }
func (v view) deleted() bool                { return v.state == storage.VideoDeleted }
func (v view) expired(now time.Time) bool   { return !now.Before(v.expiresAt) }
func (v view) projectionLag() time.Duration { return v.snapshotTime.Sub(v.AsOf) }

// valid reports whether the view has counts, and whether they are newer than the last invalidation.
func (v view) valid() bool { return v.loaded() && !v.freshAt.Before(v.invalidatedAt) }

type cachedShard struct {
	storage.CounterShard
	// seenAt is the latest database time at which the shard is known to have existed. If a snapshot from before
	// seenAt lacks the shard, the entry does not conclude that the shard was deleted.
	seenAt time.Time
	// predatesLoad is false if the shard arrived after the source's last load began. That load's snapshot may be
	// older than the shard, so the entry keeps the shard even if the snapshot lacks it.
	predatesLoad bySource[bool]
}

func (e *entry) view() view {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.current
}

func (e *entry) isLoading() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.loads != bySource[*load]{}
}

// invalidate stops the cache from returning this entry's counts, until a load delivers a snapshot that was taken
// after this call.
func (e *entry) invalidate() {
	e.mu.Lock()
	defer e.mu.Unlock()

	e.current.freshAt = time.Time{}
	e.current.invalidatedAt = time.Now()
	e.edits.Add(1)
}

// push stores the counter shard from a write or a poll, and returns the resulting counts. It ignores the shard if
// the video is neither loaded nor being loaded, because one shard alone does not give the video's counts.
func (e *entry) push(shard storage.CounterShard, seenAt time.Time) view {
	e.mu.Lock()
	defer e.mu.Unlock()

	if !e.current.loaded() && e.loads == (bySource[*load]{}) {
		return e.current
	}

	// The writes of one batch push equal shards, and a hot video has 256 shards to sum.
	cached := e.findLocked(shard.Slot)
	changed := cached == nil || cached.CounterShard != shard

	cached = e.mergeShardLocked(shard, seenAt)
	cached.predatesLoad = bySource[bool]{} // an in-flight load must not remove the shard, because no poll pushes it again
	if changed {
		e.sumLocked()
	}
	return e.current
}

// startLoad returns the entry's unfinished load from a source, or else a new load. The caller must
// end a new load with finish or fail.
func (e *entry) startLoad(from storage.Source) (l *load, isNew bool) {
	e.mu.Lock()
	defer e.mu.Unlock()

	if unfinished := e.loads[from]; unfinished != nil {
		return unfinished, false
	}

	for i := range e.shards {
		e.shards[i].predatesLoad[from] = true
	}

	l = &load{entry: e, source: from, started: time.Now(), done: make(chan struct{})}
	e.loads[from] = l
	return l, true
}

// fail ends a load with an error. The entry keeps its counts, and does not cache the error.
func (e *entry) fail(l *load, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	l.err = err
	e.endLoadLocked(l)
}

// finish merges the result of load l into the entry, and wakes the calls that wait for l.
func (e *entry) finish(l *load, result storage.CountShards, valid validity) {
	e.mu.Lock()
	defer e.mu.Unlock()

	l.fromPrimary = result.Source == storage.Primary
	if l.fromPrimary { // the primary takes its snapshot after it has read its clock, but before it replies
		e.current.changedAt = storage.Later(e.current.changedAt, result.SnapshotTime().Add(time.Since(l.started)))
	}

	// The result is the entry's newest snapshot if it has the latest timestamp. Timestamps mislead after the
	// database's clock is set back. So a result from the primary also counts as the newest, unless another load
	// delivered a snapshot to the entry in the meantime (l.overlapped).
	isNewest := result.SnapshotTime().After(e.current.snapshotTime) || l.fromPrimary && !l.overlapped
	if isNewest || !guard.Newest {
		e.mergeNewestLocked(l, result)
		e.advanceLocked(result, valid.freshAt)
		e.startFollowingLocked(valid)
	} else {
		e.mergeOlderLocked(result)
	}

	e.lifetime = valid.lifetime
	e.current.expiresAt = storage.Later(e.current.expiresAt, l.started.Add(valid.lifetime))

	e.sumLocked()
	e.endLoadLocked(l)
}

func (e *entry) endLoadLocked(l *load) {
	e.loads[l.source] = nil
	close(l.done)
}

// advanceLocked copies the timestamps and the video's state from result, the newest snapshot, into the entry.
// The entry's AsOf decreases only if the database's clock was set back by more than maxClockSkew.
func (e *entry) advanceLocked(result storage.CountShards, freshAt time.Time) {
	v := &e.current
	if v.snapshotTime.Sub(result.SnapshotTime()) > maxClockSkew {
		v.snapshotTime = time.Time{}
		v.AsOf = time.Time{}
	}

	v.snapshotTime = storage.Later(v.snapshotTime, result.SnapshotTime())
	v.AsOf = storage.Later(v.AsOf, result.AsOf)
	v.freshAt = storage.Later(v.freshAt, freshAt)
	v.Source = result.Source
	v.state = result.Video
	v.Disabled = result.Video == storage.VideoDisabled

	for _, l := range e.loads {
		if l != nil {
			l.overlapped = true
		}
	}
}

// mergeNewestLocked merges the shards of the newest snapshot. It removes each cached shard that the
// snapshot lacks, unless that shard may be newer than the snapshot.
func (e *entry) mergeNewestLocked(l *load, result storage.CountShards) {
	snapshotTime := result.SnapshotTime()
	var found [storage.Slots]bool
	for _, shard := range result.Shards {
		found[shard.Slot] = true
		cached := e.mergeShardLocked(shard, snapshotTime)
		if cached.Rev == shard.Rev {
			cached.CounterShard = shard // an operator may have corrected the shard by SQL, without a new rev
		}
	}

	e.shards = slices.DeleteFunc(e.shards, func(s cachedShard) bool {
		mayBeNewer := !s.predatesLoad[l.source] || !snapshotTime.After(s.seenAt) || writtenSince(s.CounterShard, snapshotTime)
		keep := found[s.Slot] || mayBeNewer && guard.Pushes
		return !keep
	})
}

// mergeOlderLocked merges the shards of a snapshot that is older than the entry's newest snapshot. A shard that the
// entry lacks may have been deleted between the two snapshots. Such a shard is added only if it was written at or
// after the time of the newest snapshot.
func (e *entry) mergeOlderLocked(result storage.CountShards) {
	for _, shard := range result.Shards {
		if e.findLocked(shard.Slot) != nil || writtenSince(shard, e.current.snapshotTime) || !guard.Removals {
			e.mergeShardLocked(shard, result.SnapshotTime())
		}
	}
}

// writtenSince reports whether a shard was written at or after t, a time on the database's clock. A shard's revision
// (Rev) serves as the time of its last write, in microseconds.
func writtenSince(shard storage.CounterShard, t time.Time) bool { return shard.Rev >= t.UnixMicro() }

// mergeShardLocked stores a counter shard, unless the entry already has that shard with the same or a higher
// revision (Rev). seenAt is a database time at which the shard existed. It returns the entry's copy of the shard.
func (e *entry) mergeShardLocked(shard storage.CounterShard, seenAt time.Time) *cachedShard {
	cached := e.findLocked(shard.Slot)
	if cached == nil || shard.Rev > cached.Rev {
		e.current.changedAt = storage.Later(e.current.changedAt, seenAt)
	}

	if cached == nil {
		e.shards = append(e.shards, cachedShard{CounterShard: shard, seenAt: seenAt})
		return &e.shards[len(e.shards)-1]
	}

	if shard.Rev > cached.Rev || !guard.Rev {
		cached.CounterShard = shard
		cached.predatesLoad = bySource[bool]{}
	}
	cached.seenAt = storage.Later(cached.seenAt, seenAt)
	return cached
}

// findLocked returns the cached shard of a slot, or nil.
func (e *entry) findLocked(slot storage.Slot) *cachedShard {
	for i := range e.shards {
		if e.shards[i].Slot == slot {
			return &e.shards[i]
		}
	}
	return nil
}

// sumLocked computes the counts from the shards. A sum that overflows stays at math.MaxInt64.
func (e *entry) sumLocked() {
	e.edits.Add(1)

	v := &e.current
	v.Likes = 0
	v.Dislikes = 0
	v.saturated = false

	add := func(sum, n int64) int64 {
		if n > 0 && sum > math.MaxInt64-n {
			v.saturated = true
			return math.MaxInt64
		}
		return sum + n
	}
	for i := range e.shards {
		v.Likes = add(v.Likes, e.shards[i].Likes)
		v.Dislikes = add(v.Dislikes, e.shards[i].Dislikes)
	}
}
