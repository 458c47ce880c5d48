package regions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/maypok86/otter/v2"

	"likewise/storage"
)

// counter reads all counter shards of a video, or of several, in one snapshot.
type counter interface {
	CountShards(context.Context, storage.Source, storage.VideoID) (storage.CountShards, error)
	CountShardsOf(context.Context, storage.Source, []storage.VideoID) ([]storage.CountShards, error)
	// Identity changes whenever the database may have lost writes.
	Identity() string
}

// countCache keeps the counter shards of the videos that are asked for most. It
// is safe for concurrent use.
//
// An answer is loaded from one of the two sides of the database; a write pushes
// the shard that it changed. Loads and pushes merge shard by shard, the highest
// rev wins, and neither makes the other vanish, whichever side a load is from
// (see countEntry). Only full loads say as of when the counts are.
//
// # Who answers
//
// A caller brings a bound: an age, the token of a write, or nothing, which is
// the age of MaxAge. The first of these that meets it answers:
//
//  1. what is cached;
//  2. the Follower, which is near and lags;
//  3. the Writer, which may be in another region.
//
// A load from the Writer that began after the call arrived meets every token.
//
// Each side is asked once. Where the cache knows that the Follower lags, and that
// it will meet the bound within maxLag, the caller waits so long before it asks.
// The Writer, too, may say a time that is behind the database's: the clocks of its
// nodes differ, or its clock was set back. A caller who demands a lower age waits
// as long as clocks may differ, asks, and is refused if it is still too early. The
// others do not wait: for them an answer is as old as its load. If nobody meets
// the bound, a caller who gave no age of its own gets the youngest answer there
// is, with its as-of: up to an age of MaxStale, or of any, if the Writer has just
// been asked; the others, and those who are left, get a staleCountsError.
//
// The last load from a side says how it fares: whether it fails, and how far it
// lags. Nobody waits for a side that is known to be of no use. A Follower that
// fails is passed over; so is one that lags too far for a bound, but that it may
// still be asked behind the Writer, or in place of one that fails, by callers
// for whom an older answer is better than none. The Writer, if it fails, is
// asked only by callers for whom there is no older answer. A side that was passed
// over is tried again behind callers' backs, once per RefreshAfter.
//
// # Loads
//
// One load runs at a time per video and side, be it for this video alone or for
// a batch; so however many callers ask for counts of this moment, the Writer is
// asked by one of them. Loads share reads of a side; see reads. A load belongs to
// nobody's request: it has a deadline of its own, and a caller who gives up fails no
// other. Answers that are due are given all the same, and loaded anew behind the
// caller's back. Errors are not kept.
//
// # Asynchronous counting
//
// The rules above compare the times of database snapshots. The counts in a snapshot
// may lag behind that time. A caller with a token or a maximum age then waits for
// the projection. Other callers get the counts with their true as-of.
//
// # Restores
//
// A restore lowers the revs of counter shards, so old cached shards would win every merge.
// Therefore an entry belongs to one identity of the database, and accepts only loads and
// pushes of that identity. When the identity changes, an empty entry replaces it.
type countCache struct {
	store     counter
	clock     *storage.Clock
	cfg       CountsConfig
	metrics   *metrics
	entries   *otter.Cache[storage.VideoID, *countEntry]
	standings sides[standing]

	mu      sync.Mutex
	loading map[storage.VideoID]*countEntry // guarded by mu; pins entries while they load
	reads   sides[reads]                    // guarded by mu
	closed  bool                            // guarded by mu
	loads   sync.WaitGroup                  // grows only while mu is held and closed is false
}

func newCountCache(store counter, clock *storage.Clock, cfg CountsConfig, m *metrics) (*countCache, error) {
	entries, err := otter.New(&otter.Options[storage.VideoID, *countEntry]{MaximumSize: cfg.Videos})
	if err != nil {
		return nil, fmt.Errorf("make the cache of counts: %w", err)
	}
	return &countCache{
		store:   store,
		clock:   clock,
		cfg:     cfg,
		metrics: m,
		entries: entries,
		loading: make(map[storage.VideoID]*countEntry),
	}, nil
}

// close lets no new load begin and returns when those under way have ended,
// which their own deadline bounds.
func (c *countCache) close() {
	c.mu.Lock()
	c.closed = true
	for side := range c.reads {
		c.refuseLocked(&c.reads[side], len(c.reads[side].waiting), storage.ErrClosing)
	}
	c.mu.Unlock()
	c.loads.Wait()
}

// bound says how old an answer may be.
type bound struct {
	// maxAge is the greatest age when the caller arrived.
	maxAge time.Duration
	// demanded is whether the caller gave maxAge. If not, an older answer is
	// better than none.
	demanded bool
	// after is a time that the as-of must be later than. Zero: none.
	after time.Time
}

func (c *countCache) defaultBound() bound { return bound{maxAge: c.cfg.MaxAge} }

// kind is a label of the metrics.
func (b bound) kind() string {
	switch {
	case !b.after.IsZero():
		return "token"
	case b.demanded:
		return "age"
	default:
		return "default"
	}
}

var (
	errLoadTimeout     = fmt.Errorf("%w: loading counts took too long", context.DeadlineExceeded)
	errPatience        = fmt.Errorf("%w: waited long enough for younger counts", context.DeadlineExceeded)
	errIdentityChanged = errors.New("the identity of the database changed during the load")
	errTooOld          = errors.New("neither side of the database has counts as young as asked for")
)

// outcome is what became of one item: got, or why not.
type outcome[T any] struct {
	got T
	err error
}

// get answers the counts of a video, at least as young as b asks. It fails with
// a VideoDeletedError, a staleCountsError, or with ctx.
func (c *countCache) get(ctx context.Context, video storage.VideoID, b bound) (snapshot, error) {
	w := want{b, time.Now()}
	q := question{entry: c.entry(video)}
	if c.glance(&q, w) {
		c.refresh(ctx, w.arrived, &q)
	} else {
		c.await(ctx, w, []*question{&q})
	}
	if q.awaitsProjection(w) {
		c.awaitProjection(ctx, w, []*question{&q})
	}
	return q.got, q.err
}

// getMany answers the counts of distinct videos, each as get does, with one read
// of a side for all of which it has no load under way.
func (c *countCache) getMany(ctx context.Context, videos []storage.VideoID, b bound) []outcome[snapshot] {
	w := want{b, time.Now()}
	questions := make([]question, len(videos))
	var waiting, known []*question
	for i, video := range videos {
		q := &questions[i]
		q.entry = c.entry(video)
		if c.glance(q, w) {
			known = append(known, q)
		} else {
			waiting = append(waiting, q)
		}
	}
	c.refresh(ctx, w.arrived, known...)
	c.await(ctx, w, waiting)
	c.awaitProjection(ctx, w, slices.DeleteFunc(append(known, waiting...), func(q *question) bool { return !q.awaitsProjection(w) }))
	outcomes := make([]outcome[snapshot], len(videos))
	for i := range questions {
		outcomes[i] = questions[i].outcome
	}
	return outcomes
}

// How counts are answered; a label of the metrics.
const (
	hit    = "hit"
	miss   = "miss"
	waited = "waited" // for a side that lagged
	stale  = "stale"
	unmet  = "error"
)

// glance answers a question by what is there, if that will do.
func (c *countCache) glance(q *question, w want) bool {
	got, p := q.entry.read(), c.look()
	switch {
	case p.meets(got, w):
		q.got, q.err = c.answer(hit, w, got), got.shown()
	case p.usable(got, w) && p.hopeless(got, w):
		q.got, q.err = c.answer(stale, w, got), got.shown()
	default:
		return false
	}
	return true
}

func (c *countCache) answer(how string, w want, got snapshot) snapshot {
	c.metrics.counts.WithLabelValues(how, got.side.String(), w.kind()).Inc()
	c.metrics.countsAge.WithLabelValues(got.side.String()).Observe(max(0, c.clock.Now().Sub(got.asOf())).Seconds())
	if got.saturated {
		c.metrics.saturated.Inc()
	}
	return got
}

// warm begins to load the counts of a video if the present ones would not do,
// and returns at once.
func (c *countCache) warm(ctx context.Context, video storage.VideoID) {
	e, p := c.entry(video), c.look()
	if w := (want{c.defaultBound(), p.at}); !p.meets(e.read(), w) {
		c.loadInUse(ctx, p, w, e)
	}
}

// renew makes every answer from now on be as of later than a change of the
// video's state, which was asked for at a time of this node: it keeps the video for
// that, and begins to load it.
func (c *countCache) renew(ctx context.Context, video storage.VideoID, changedAt, asked time.Time) {
	c.clock.Observe(changedAt)
	e := c.entry(video)
	e.outdate(changedAt, time.Since(asked))
	c.load(ctx, storage.Primary, e)
}

// learn records a write's commit time, and the counter shard that counts the
// reaction. It starts no load, and adds no video to the cache.
func (c *countCache) learn(video storage.VideoID, result storage.Result) {
	c.clock.Observe(result.CommittedAt)
	if result.Shard == nil {
		return
	}
	if e, ok := c.lookup(video); ok && e.identity == result.Identity {
		e.push(*result.Shard, result.CommittedAt)
	}
}

// countsForReply returns counts that include the caller's reaction, for the reply to a write.
// ok is false if it cannot read such counts within ReplyTimeout.
func (c *countCache) countsForReply(ctx context.Context, video storage.VideoID, result storage.Result) (got snapshot, ok bool) {
	c.learn(video, result)
	if hasRow := result.Version > 0; (result.Shard == nil && result.Counts == nil && hasRow) || result.Identity != c.store.Identity() {
		return c.readAfter(ctx, video, result)
	}
	q := c.forWrite(ctx, video)
	if q.err != nil || q.entry.identity != result.Identity {
		return snapshot{}, false
	}
	if own := result.Counts; own != nil {
		// The reply keeps the cache's as-of if that is older, so that a node's as-of never falls.
		q.got.tally, q.got.side = tally{likes: own.Likes, dislikes: own.Dislikes}, storage.Primary
		q.got.projectionLag = max(q.got.projectionLag, q.got.snapshotTime.Sub(own.AsOf))
	}
	if result.Shard == nil {
		return q.got, true
	}
	// Push the shard again: the entry may not have existed when learn ran, and the
	// entry's load may have started before this write.
	got = q.entry.push(*result.Shard, result.CommittedAt)
	return got, got.loaded() && got.shown() == nil
}

// readAfter reads counts from the primary, for a write without a usable counter shard.
func (c *countCache) readAfter(ctx context.Context, video storage.VideoID, result storage.Result) (got snapshot, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.ReplyTimeout)
	defer cancel()
	w := want{bound{after: result.CommittedAt}, time.Now()}
	for range 2 { // the first load may have begun before the write
		e := c.entry(video)
		if waitFor(ctx, c.load(ctx, storage.Primary, e)[0]) != nil {
			break
		}
		if got = e.read(); w.takes(got) && e.identity == result.Identity {
			return got, got.shown() == nil && (got.projectionLag == 0 || got.asOf().After(result.CommittedAt))
		}
	}
	return snapshot{}, false
}

// forWrite answers what is there, if it is young enough, and otherwise waits for
// a load. It makes nobody load anew: a writer asks for no younger counts than
// its own change makes them.
func (c *countCache) forWrite(ctx context.Context, video storage.VideoID) *question {
	w := want{c.defaultBound(), time.Now()}
	q := &question{entry: c.entry(video)}
	if !c.glance(q, w) {
		ctx, cancel := context.WithTimeout(ctx, c.cfg.ReplyTimeout)
		defer cancel()
		c.await(ctx, w, []*question{q})
	}
	return q
}

func (c *countCache) lookup(video storage.VideoID) (*countEntry, bool) {
	if e, ok := c.entries.GetIfPresent(video); ok {
		return e, true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.loading[video]
	return e, ok
}

// entry returns the video's entry for the current identity of the database. If there is
// none, it makes an empty entry.
func (c *countCache) entry(video storage.VideoID) *countEntry {
	if e, ok := c.lookup(video); ok && e.identity == c.store.Identity() {
		return e
	}
	e, _ := c.entries.Compute(video, func(e *countEntry, found bool) (*countEntry, otter.ComputeOp) {
		if identity := c.store.Identity(); !found || e.identity != identity {
			e = &countEntry{video: video, identity: identity}
		}
		return e, otter.WriteOp
	})
	return e
}
