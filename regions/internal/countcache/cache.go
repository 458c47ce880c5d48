package countcache

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"
	"github.com/prometheus/client_golang/prometheus"

	"likewise/storage"
)

// Store reads counter shards from the database.
type Store interface {
	// CountShards reads all counter shards of one video in one snapshot.
	CountShards(context.Context, storage.Source, storage.VideoID) (storage.CountShards, error)
	// CountShardsOf reads the counter shards of distinct videos in one snapshot. It returns one result for each
	// video, in the order of the videos.
	CountShardsOf(context.Context, storage.Source, []storage.VideoID) ([]storage.CountShards, error)
	// CountChanges reads from the follower how the counts have changed since a position, unless there are more than
	// limit changes.
	CountChanges(ctx context.Context, since storage.Position, limit int) (storage.CountChanges, error)
	// Identity changes whenever the database may have lost writes, as in a restore.
	Identity() string
}

// Counts are the counts of one video.
type Counts struct {
	// Likes and Dislikes stay at math.MaxInt64 if the sum of the counter shards overflows.
	Likes, Dislikes int64
	// AsOf is a time on the database's clock. The counts include every write acknowledged before AsOf.
	AsOf time.Time
	// Source is where the counts were read.
	Source storage.Source
	// Disabled is true if the video rejects writes.
	Disabled bool
}

// Result holds the counts of one video, or the error that [Cache.Get] would return for the video.
type Result struct {
	Counts Counts
	// ChangedAt is a database time. A follower's snapshot with a later time has every write that Counts includes.
	ChangedAt time.Time
	Err       error
}

// StaleError means that no source returned counts that are fresh enough. A retry may succeed.
type StaleError struct {
	// Cause is the underlying error. Log it, but never send it to a client.
	Cause error
}

func (e *StaleError) Error() string { return fmt.Sprintf("counts are too old: %v", e.Cause) }
func (e *StaleError) Unwrap() error { return e.Cause }

// Cache holds the counter shards of the most requested videos. It is safe for concurrent use.
type Cache struct {
	cfg               Config
	store             Store
	clock             *storage.Clock
	metrics           metrics
	created           time.Time
	entries           *otter.Cache[storage.VideoID, *entry]
	follower, primary *source

	wasRead  atomic.Bool                   // a client has read since the last poll
	position atomic.Pointer[logPosition]   // a poll sets position before it pushes its changes
	lastPoll atomic.Pointer[finishedPoll]  // a poll sets lastPoll after it has pushed its changes
	polled   atomic.Pointer[chan struct{}] // see Polled

	mu      sync.Mutex
	pinned  map[storage.VideoID]*entry // guarded by mu; entries with a load, which must survive an eviction
	closed  bool                       // guarded by mu
	queries sync.WaitGroup             // grows only while mu is held and closed is false
}

// New returns an empty Cache. clock estimates the database's time, and must be the same Clock that store updates.
// registerer receives the cache's metrics, and may be nil.
func New(cfg Config, store Store, clock *storage.Clock, registerer prometheus.Registerer) (*Cache, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()

	entries, err := otter.New(&otter.Options[storage.VideoID, *entry]{
		MaximumSize:      cfg.Videos,
		OnAtomicDeletion: func(event otter.DeletionEvent[storage.VideoID, *entry]) { event.Value.evicted.Store(true) },
	})
	if err != nil {
		return nil, fmt.Errorf("create the count cache: %w", err)
	}

	c := &Cache{
		cfg:      cfg,
		store:    store,
		clock:    clock,
		metrics:  newMetrics(registerer),
		created:  time.Now(),
		entries:  entries,
		follower: &source{id: storage.Follower, timeout: cfg.LoadTimeout / 2},
		primary:  &source{id: storage.Primary, timeout: cfg.LoadTimeout},
		pinned:   make(map[storage.VideoID]*entry),
	}
	c.position.Store(&logPosition{})
	c.lastPoll.Store(&finishedPoll{})
	c.polled.Store(new(make(chan struct{})))
	return c, nil
}

// Close makes queued and future loads fail with storage.ErrClosing. It waits for the in-flight
// queries, which takes at most Config.LoadTimeout.
func (c *Cache) Close() {
	c.mu.Lock()
	c.closed = true
	c.dispatchLocked(c.follower)
	c.dispatchLocked(c.primary)
	c.mu.Unlock()

	c.queries.Wait()
}

// Get returns a video's counts, at least as fresh as f demands. It fails with a *storage.VideoDeletedError if the
// video is deleted, and with a *StaleError if no counts are fresh enough. If ctx ends, the error may wrap
// context.Cause(ctx) instead.
func (c *Cache) Get(ctx context.Context, video storage.VideoID, f Freshness) (Counts, error) {
	result := c.GetMany(ctx, []storage.VideoID{video}, f)[0]
	return result.Counts, result.Err
}

// GetMany is Get for distinct videos. It returns one Result for each video, in order. The videos
// that are not cached share one query on each source.
func (c *Cache) GetMany(ctx context.Context, videos []storage.VideoID, f Freshness) []Result {
	c.wasRead.Store(true)
	req := c.newRequest(f)

	reads := make([]read, len(videos))
	for i, video := range videos {
		reads[i] = c.readCache(req, video)
		reads[i].missIfExpired(req)
	}

	c.fetch(ctx, req, reads)
	c.awaitProjection(ctx, req, reads)
	c.recordReads(req, reads...)

	results := make([]Result, len(videos))
	for i := range reads {
		results[i] = reads[i].result()
	}

	return results
}

// Cost predicts how many of the videos a read with the Freshness f would load. It starts no load, but keeps the polls
// running, as a read does.
func (c *Cache) Cost(f Freshness, videos ...string) (misses int) {
	c.wasRead.Store(true)
	req := c.newRequest(f)
	canReload := !f.AcceptExpired && (!c.follower.down.Load() || !c.primary.down.Load())

	for _, video := range videos {
		cached := c.peek(storage.VideoID(video))
		if c.answerFromCache(req, cached) == "" || cached.expired(req.arrived) && canReload {
			misses++
		}
	}

	return misses
}

// peek returns the cached counts of a video, or the zero view.
func (c *Cache) peek(video storage.VideoID) view {
	if e, ok := c.lookup(video); ok {
		return e.view()
	}
	return view{}
}

// read tracks one call's progress in getting the counts of one video.
type read struct {
	entry  *entry
	answer answer // empty until the cache has answered
	view   view   // the counts to return
	err    error  // the last error; it is returned only if answer is answerError
}

func (c *Cache) readCache(req request, video storage.VideoID) read {
	e := c.entry(video)
	cached := e.view()
	return read{entry: e, answer: c.answerFromCache(req, cached), view: cached}
}

func (r *read) needsLoad() bool { return r.answer == "" }

// missIfExpired makes the first read of an expired entry load the video.
func (r *read) missIfExpired(req request) {
	if req.AcceptExpired || !r.view.expired(req.arrived) {
		return
	}

	claimed := r.entry.claimReload(req.arrived)
	if claimed {
		r.answer = ""
	}
}

// result returns the counts or the error of a finished read.
func (r *read) result() Result {
	switch {
	case r.answer == answerError:
		return Result{Err: r.err}
	case r.view.deleted():
		return Result{Err: &storage.VideoDeletedError{}}
	default:
		return Result{Counts: r.view.Counts, ChangedAt: r.view.changedAt}
	}
}

// lookup returns the video's entry, and does not create one. It also finds an entry that was evicted from the cache
// while a load of the video is still unfinished. Polls push nothing into an evicted entry, so only an entry in the
// cache gets the times of the last poll.
func (c *Cache) lookup(video storage.VideoID) (*entry, bool) {
	poll := c.lastPoll.Load() // read first, because a later poll may miss the entry after an eviction
	if e, ok := c.entries.GetIfPresent(video); ok {
		e.follow(poll)
		return e, true
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.pinned[video]
	return e, ok
}

// entry returns the video's cache entry, and creates the entry if it is missing. It replaces the entry by an empty
// one if Store.Identity has changed, as it does after a restore from a backup.
func (c *Cache) entry(video storage.VideoID) *entry {
	if e, ok := c.lookup(video); ok && e.identity == c.store.Identity() {
		return e
	}

	video = storage.VideoID(strings.Clone(string(video))) // the id may be part of a long URL, which must not stay in memory
	e, _ := c.entries.Compute(video, func(e *entry, found bool) (*entry, otter.ComputeOp) {
		if identity := c.store.Identity(); !found || e.identity != identity {
			e = &entry{video: video, identity: identity}
		}
		return e, otter.WriteOp
	})
	return e
}
