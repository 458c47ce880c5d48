package countcache

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"likewise/storage"
)

// With asynchronous counting, a background job called the projection applies writes to the counter shards. The
// counts in a snapshot can then lack writes that committed before the snapshot. [Cache.fetch] checks only that
// the snapshot is recent enough. So a call that is strict or has a consistency token also waits until the
// projection has applied the writes that the call needs.

const (
	// projectionPoll is the time between two loads of a call that waits for the projection.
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
	return hasCounts && r.view.projectionLag() > 0 && (req.Strict || !req.After.IsZero())
}

// awaitProjection polls the primary until the projection has applied the writes that the request needs.
func (c *Cache) awaitProjection(ctx context.Context, req request, reads []read) {
	waiting := selectReads(reads, func(r *read) bool { return r.needsProjection(req) })
	if len(waiting) == 0 {
		return
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeShare(ctx, 0.8, 2*maxProjectionLag), ErrProjectionLag)
	defer cancel()
	target := req.After
	if req.Strict {
		target = later(target, c.clock.Now().Add(-time.Since(req.arrived)).Add(-req.MaxStaleness))
	}
	var err error
	for polls := 0; ; polls++ {
		waiting = slices.DeleteFunc(waiting, func(r *read) bool {
			// The counts include the needed writes once their AsOf has passed [target], or has reached the time
			// of the snapshot that the call first got (r.view). Without the second condition, a consistency
			// token with a future time would make the call wait until it times out.
			switch v := r.entry.view(); {
			case v.valid() && (v.AsOf.After(target) || !v.AsOf.Before(r.view.snapshotTime)):
				r.view = v
			case err != nil || polls > 0 && v.projectionLag() > maxProjectionLag:
				r.answer, r.err = answerError, &StaleError{Cause: cmp.Or(err, ErrProjectionLag)}
			default:
				return false
			}
			return true
		})
		if len(waiting) == 0 {
			return
		}
		if polls > 0 { // all calls wake at the same moments, so that they share their loads
			storage.Sleep(ctx, projectionPoll-time.Since(c.created)%projectionPoll)
		}
		err = c.reload(ctx, waiting)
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
