package countcache

import (
	"cmp"
	"context"
	"errors"
	"time"

	"likewise/storage"
)

// With asynchronous counting, a background job (the projection) applies writes to the counter shards after they
// commit. Even a recent snapshot can then have counts that lack a committed write. The code in this file makes a
// call that is strict or has a consistency token wait until the projection has applied the writes it needs.

const (
	// projectionPoll is how often a call rereads the primary while it waits for asynchronous counting to catch up.
	projectionPoll = 100 * time.Millisecond
	// maxProjectionLag is the projection lag above which a call fails instead of waiting.
	maxProjectionLag = 3 * time.Second
)

// ErrProjectionLag is the Cause of a StaleError if asynchronous counting is too far behind.
var ErrProjectionLag = errors.New("the projection of the change log is too far behind")

// needsProjection reports whether the read's counts may lack a write that the request needs,
// because the projection lags.
func (r *read) needsProjection(req request) bool {
	hasCounts := r.answer != answerError && !r.view.deleted()
	return hasCounts && r.view.projectionLag() > 0 && req.HasBound()
}

// awaitProjection polls the primary until the projection has applied the writes that the request needs.
func (c *Cache) awaitProjection(ctx context.Context, req request, reads []read) {
	waiting := selectReads(reads, func(r *read) bool { return r.needsProjection(req) })
	if len(waiting) == 0 {
		return
	}

	ctx, cancel := context.WithTimeoutCause(ctx, timeShare(ctx, 0.8, 2*maxProjectionLag), ErrProjectionLag)
	defer cancel()

	// The request needs every write up to target, a time on the database's clock.
	target := req.After
	if req.Strict {
		arrived := c.clock.Now().Add(-time.Since(req.arrived))
		target = storage.Later(target, arrived.Add(-req.MaxStaleness))
	}

	var loadErr error
	for polls := 0; ; polls++ {
		var behind []*read
		for _, r := range waiting {
			// Stop waiting once the counts include all writes up to target, or up to the call's first snapshot.
			// The second test keeps a consistency token with a future time from blocking the call until its timeout.
			switch v := r.entry.view(); {
			case v.valid() && (v.AsOf.After(target) || !v.AsOf.Before(r.view.snapshotTime)):
				r.view = v
			case loadErr != nil || polls > 0 && v.projectionLag() > maxProjectionLag:
				r.answer = answerError
				r.err = &StaleError{Cause: cmp.Or(loadErr, ErrProjectionLag)}
			default:
				behind = append(behind, r)
			}
		}

		waiting = behind
		if len(waiting) == 0 {
			return
		}

		if polls > 0 { // all calls wake at the same moments, so that they share their loads
			storage.Sleep(ctx, projectionPoll-time.Since(c.created)%projectionPoll)
		}
		loadErr = c.reload(ctx, waiting)
	}
}

// reload loads the videos of the reads from the primary, and waits for the loads.
func (c *Cache) reload(ctx context.Context, reads []*read) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	var firstErr error
	for _, l := range c.load(c.primary, entriesOf(reads)...) {
		if err := l.wait(ctx, time.Time{}); err != nil {
			return err
		}
		firstErr = cmp.Or(firstErr, l.err)
	}
	return firstErr
}
