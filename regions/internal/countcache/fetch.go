package countcache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// maxStaleWait limits how long a call waits for fresh counts when it could return stale counts from the cache
	// instead.
	maxStaleWait = 500 * time.Millisecond
	// maxAttempts limits how often one call loads one video from one source. It allows two retries. One retry
	// replaces a shared load that started before the call and is too old. The other replaces a load that a change of
	// the video's state or a database restore has made obsolete.
	maxAttempts = 3
)

var (
	errWaitTimeout = fmt.Errorf("%w: the call stopped waiting for a slow count query", context.DeadlineExceeded)
	errTooOld      = errors.New("neither the follower nor the primary returned counts that are fresh enough")
)

// fetcher loads the cache misses of one call.
type fetcher struct {
	cache *Cache
	req   request
	// staleDeadline is when the call stops waiting for fresh counts, and returns stale counts instead. It
	// applies only to videos whose cached counts the call accepts as a fallback.
	staleDeadline time.Time
	// followerDeadline is when the call stops waiting for the follower, so that time is left to query the primary.
	// It is zero (no deadline) if the call queries the primary before the follower.
	followerDeadline time.Time
}

// fetch answers every read that the cache could not answer. It tries one source after the other.
func (c *Cache) fetch(ctx context.Context, req request, reads []read) {
	misses := selectReads(reads, (*read).needsLoad)
	if len(misses) == 0 {
		return
	}

	first, second := c.chooseSources(req)
	c.probe(first, misses[0].entry)

	f := fetcher{cache: c, req: req, staleDeadline: time.Now().Add(timeShare(ctx, 0.8, maxStaleWait))}
	if first == c.follower {
		f.followerDeadline = time.Now().Add(timeShare(ctx, 0.5, c.cfg.LoadTimeout))
	}

	for _, s := range []*source{first, second} {
		if s != nil && ctx.Err() == nil {
			f.loadFrom(ctx, s, misses)
			misses = selectReads(reads, (*read).needsLoad)
		}
	}

	for _, r := range misses {
		f.fallBack(ctx, r)
	}
}

// loadFrom loads the videos from one source, and answers each read that gets fresh counts.
func (f *fetcher) loadFrom(ctx context.Context, s *source, reads []*read) {
	for range maxAttempts {
		if s.down.Load() { // only a read without acceptable stale counts tries a source that is down
			reads = slices.DeleteFunc(reads, func(r *read) bool { return f.req.acceptsStale(r.entry.view()) })
		}
		if len(reads) == 0 {
			return
		}

		loads := f.cache.load(s, entriesOf(reads)...)
		if !f.req.LowPriority {
			for _, l := range loads {
				l.urgent.Store(true)
			}
		}

		var retries []*read
		for i, l := range loads {
			retry := f.await(ctx, s, l, reads[i])
			if retry {
				retries = append(retries, reads[i])
			}
		}
		reads = retries
	}
}

// await waits for load l from source s. If the video's counts are then fresh enough, await stores them in r as the
// answer. retry is true if the caller should load the video from s again.
func (f *fetcher) await(ctx context.Context, s *source, l *load, r *read) (retry bool) {
	waitErr := l.wait(ctx, f.deadline(s, r))

	// After a restart or restore of the database, the entry is obsolete, however the wait has ended.
	if r.entry.identity != f.cache.store.Identity() {
		r.entry = f.cache.entry(r.entry.video)
		r.err = cmp.Or(waitErr, errIdentityChanged)
		return waitErr == nil
	}

	v := r.entry.view()
	// strong means that the entry is known to include every write acknowledged before the call arrived. A primary
	// load that started after the arrival normally ensures that. The check of v.freshAt covers the exception: after
	// the database's clock is set back, the entry may treat that load as old and skip some of its shards.
	strong := waitErr == nil && l.isStrongSince(f.req.arrived) && !v.freshAt.Before(f.req.arrived)
	if f.req.isMetBy(v) || strong && v.valid() {
		r.answer = answerMiss
		r.view = v
		return false
	}

	if waitErr != nil {
		r.err = waitErr
		return false
	}

	r.err = cmp.Or(l.err, r.err)
	joined := l.started.Before(f.req.arrived) // the call shared a query that was already running
	if s == f.cache.follower {
		return joined && f.cache.followerMeets(f.req) // a newer load from the follower can be fresh enough
	}
	return joined || l.err == nil // the primary gets another attempt, unless it has failed the call's own query
}

// deadline returns when a read stops waiting for a source. The zero time means no deadline.
func (f *fetcher) deadline(s *source, r *read) time.Time {
	switch v := r.entry.view(); {
	case f.req.acceptsStale(v), f.req.isMetBy(v):
		return f.staleDeadline
	case s == f.cache.follower:
		return f.followerDeadline
	default:
		return time.Time{}
	}
}

// fallBack answers a read that got no fresh counts: with stale counts, or else with an error.
func (f *fetcher) fallBack(ctx context.Context, r *read) {
	if v := r.entry.view(); f.req.acceptsStale(v) {
		r.answer = answerStale
		r.view = v
		return
	}

	r.answer = answerError
	ctxErr := context.Cause(ctx)
	if err := cmp.Or(r.err, ctxErr, errTooOld); errors.Is(err, ctxErr) {
		r.err = fmt.Errorf("wait for counts of %q: %w", r.entry.video, err)
	} else {
		r.err = fmt.Errorf("counts of %q: %w", r.entry.video, &StaleError{Cause: err})
	}
}

// timeShare returns a fraction of the time until ctx's deadline, but at most limit.
func timeShare(ctx context.Context, fraction float64, limit time.Duration) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return limit
	}
	return min(limit, time.Duration(fraction*float64(time.Until(deadline))))
}

func selectReads(reads []read, matches func(*read) bool) (selected []*read) {
	for i := range reads {
		if matches(&reads[i]) {
			selected = append(selected, &reads[i])
		}
	}
	return selected
}

func entriesOf(reads []*read) []*entry {
	entries := make([]*entry, len(reads))
	for i, r := range reads {
		entries[i] = r.entry
	}
	return entries
}
