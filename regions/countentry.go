package regions

import (
	"math"
	"slices"
	"sync"
	"time"

	"likewise/storage"
)

// clockJump is more than the clocks of one database differ by.
const clockJump = 2 * time.Second

// countEntry holds the counter shards of one video.
//
// Its state is what merging full loads and pushes leads to, in whichever order
// they come and from whichever side: per shard the highest rev wins. What is not
// in a shard, the as-of, the video's state and which shards are gone, is what the
// load with the latest as-of says; an older one lowers nothing, and puts back
// nothing that was gone by then. A shard that a load did not find is dropped only
// if outlives allows it. A push raises no as-of: it is one write, and says nothing
// of the others. If the database's clock was set back, the as-of goes back with it.
type countEntry struct {
	video    storage.VideoID
	identity string // of the database

	mu           sync.Mutex
	shards       []cachedShard      // guarded by mu; of distinct slots
	sum          tally              // guarded by mu; over shards
	snapshotTime time.Time          // guarded by mu; that of the newest of the merged loads, zero before the first
	asOf         time.Time          // guarded by mu; the as-of that clients see: snapshotTime, or earlier with asynchronous counting
	side         storage.Source     // guarded by mu; who answered the load that gave snapshotTime
	begun        time.Time          // guarded by mu; when the load that gave snapshotTime began
	lag          time.Duration      // guarded by mu; that of the load that gave snapshotTime
	came         time.Time          // guarded by mu; when the load that gave snapshotTime ended
	state        storage.VideoState // guarded by mu; as of snapshotTime
	changedAt    time.Time          // guarded by mu; the database's time of a change of the state, which loads as of before may have missed
	refreshAt    time.Time          // guarded by mu
	flights      sides[*flight]     // guarded by mu; the loads under way, nil where there is none
}

// tally is a sum of counter shards.
type tally struct {
	likes, dislikes int64
	// saturated: the true sum is larger than a count can say.
	saturated bool
}

func (t *tally) add(s storage.CounterShard) {
	t.likes = t.plus(t.likes, s.Likes)
	t.dislikes = t.plus(t.dislikes, s.Dislikes)
}

// plus stays at the largest count instead of wrapping around.
func (t *tally) plus(a, b int64) int64 {
	if b > 0 && a > math.MaxInt64-b {
		t.saturated = true
		return math.MaxInt64
	}
	return a + b
}

type cachedShard struct {
	storage.CounterShard
	// seen is a time of the database at which the shard was surely there: that of
	// a commit which wrote it, or the as-of of a load that found it.
	seen time.Time
	// cameDuring are the loads that were under way when this rev came: their
	// snapshots may be older.
	cameDuring sides[*flight]
}

// flight is one load of one video from one side.
type flight struct {
	side  storage.Source
	begun time.Time
	lag   time.Duration // how far its answer lay behind the Clock when it was asked for; of a load that is finished
	done  chan struct{}
	err   error // written before done is closed
}

// snapshot is what an entry held at one moment.
type snapshot struct {
	tally
	state            storage.VideoState
	snapshotTime     time.Time
	projectionLag    time.Duration // how far the counts are behind snapshotTime
	side             storage.Source
	lag              time.Duration
	begun, changedAt time.Time
	refreshAt        time.Time
}

func (s snapshot) loaded() bool { return !s.snapshotTime.IsZero() }

// asOf is the as-of that clients see.
func (s snapshot) asOf() time.Time { return s.snapshotTime.Add(-s.projectionLag) }

// shown fails for a video that shows nothing.
func (s snapshot) shown() error {
	if s.state == storage.VideoDeleted {
		return &storage.VideoDeletedError{}
	}
	return nil
}

// outdated reports whether this node has changed the state since.
func (s snapshot) outdated() bool { return !s.changedAt.IsZero() && !s.snapshotTime.After(s.changedAt) }

func (e *countEntry) read() snapshot {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.readLocked()
}

func (e *countEntry) readLocked() snapshot {
	return snapshot{
		tally: e.sum, state: e.state,
		snapshotTime: e.snapshotTime, side: e.side, lag: e.lag, begun: e.begun, changedAt: e.changedAt,
		refreshAt: e.refreshAt, projectionLag: e.snapshotTime.Sub(e.asOf),
	}
}

// begin returns the load under way from a side, or a new one, which its caller
// must end by finish or fail.
func (e *countEntry) begin(side storage.Source, now time.Time) (f *flight, begun bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if under := e.flights[side]; under != nil {
		return under, false
	}
	e.flights[side] = &flight{side: side, begun: now, done: make(chan struct{})}
	return e.flights[side], true
}

// loading reports whether a load is under way.
func (e *countEntry) loading() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.loadingLocked()
}

func (e *countEntry) loadingLocked() bool { return e.flights != sides[*flight]{} }

// push merges a shard that a write returned which committed at a time of the
// database's clock, and returns what the entry holds then. It does nothing in an
// entry that has no load to be merged with.
func (e *countEntry) push(shard storage.CounterShard, committed time.Time) snapshot {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.loadingLocked() || !e.snapshotTime.IsZero() {
		e.mergeLocked(shard, committed)
		e.addUpLocked()
	}
	return e.readLocked()
}

// finish merges what a load found, and ends it.
func (e *countEntry) finish(f *flight, loaded storage.CountShards, refreshAt time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if newest(loaded.SnapshotTime(), e.snapshotTime) || e.setBackLocked(f, loaded) {
		e.replaceLocked(f, loaded)
	} else {
		e.supplementLocked(loaded)
	}
	e.addUpLocked()
	e.endLocked(f, nil, refreshAt)
}

// replaceLocked takes from a load what only the newest says.
func (e *countEntry) replaceLocked(f *flight, loaded storage.CountShards) {
	found := make(map[storage.Slot]bool, len(loaded.Shards))
	for _, shard := range loaded.Shards {
		found[shard.Slot] = true
		e.mergeLocked(shard, loaded.SnapshotTime())
	}
	e.snapshotTime, e.side, e.begun, e.lag, e.state = loaded.SnapshotTime(), loaded.Source, f.begun, f.lag, loaded.Video
	if loaded.AsOf.After(e.asOf) || e.asOf.After(e.snapshotTime) {
		e.asOf = loaded.AsOf
	}
	e.came = time.Now()
	e.shards = slices.DeleteFunc(e.shards, func(s cachedShard) bool { return !found[s.Slot] && !outlives(s, f, loaded.SnapshotTime()) })
}

// setBackLocked reports whether the database's clock was set back, so that the
// time of what is here says nothing: the writer's side was asked after that came,
// and says a time that lies long before.
func (e *countEntry) setBackLocked(f *flight, loaded storage.CountShards) bool {
	return loaded.Source == storage.Primary && f.begun.After(e.came) && e.snapshotTime.Sub(loaded.SnapshotTime()) > clockJump
}

// supplementLocked takes from an older load the shards that are newer.
func (e *countEntry) supplementLocked(loaded storage.CountShards) {
	for _, shard := range loaded.Shards {
		if e.indexLocked(shard.Slot) >= 0 || appeared(shard, e.snapshotTime) {
			e.mergeLocked(shard, loaded.SnapshotTime())
		}
	}
}

// outdate asks for loads as of later than a change of the video's state, which was
// committed so long ago at most. What is as of later than now can only be as of
// before the change: the database's clock was set back.
func (e *countEntry) outdate(changedAt time.Time, ago time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if changedAt.After(e.changedAt) {
		e.changedAt = changedAt
	}
	if e.snapshotTime.After(changedAt.Add(ago)) {
		e.snapshotTime = time.Time{} // the load that renew begins is the newest
	}
}

// fail ends a load that found nothing.
func (e *countEntry) fail(f *flight, err error, refreshAt time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.endLocked(f, err, refreshAt)
}

func (e *countEntry) endLocked(f *flight, err error, refreshAt time.Time) {
	e.refreshAt = refreshAt
	e.flights[f.side] = nil
	f.err = err
	close(f.done)
}

// mergeLocked merges a shard that was there at a time of the database.
func (e *countEntry) mergeLocked(came storage.CounterShard, seen time.Time) {
	at := e.indexLocked(came.Slot)
	if at < 0 {
		e.shards = append(e.shards, cachedShard{CounterShard: came, seen: seen, cameDuring: e.flights})
		return
	}
	have := &e.shards[at]
	if supersedes(came, have.CounterShard) {
		have.CounterShard, have.cameDuring = came, e.flights
	}
	if seen.After(have.seen) {
		have.seen = seen
	}
}

// indexLocked is where the shard of a slot is, or -1.
func (e *countEntry) indexLocked(slot storage.Slot) int {
	return slices.IndexFunc(e.shards, func(s cachedShard) bool { return s.Slot == slot })
}

func (e *countEntry) addUpLocked() {
	e.sum = tally{}
	for i := range e.shards {
		e.sum.add(e.shards[i].CounterShard)
	}
}
