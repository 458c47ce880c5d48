package regions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"likewise/storage"
)

const (
	// maxRounds bounds the loads that one caller waits for: of each side one that
	// was under way when it came, and one of its own, and once more of the Writer.
	maxRounds = 5
	// patience is how long a caller without a demand waits for a load while there
	// is an older answer, if its deadline leaves time to give it.
	patience = 500 * time.Millisecond
)

var errSlowFollower = fmt.Errorf("%w: the copy in this region took too much of the caller's time", context.DeadlineExceeded)

// shareOf returns a fraction of the time until ctx's deadline. Without a deadline, the result is unlimited.
func shareOf(ctx context.Context, fraction float64) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return math.MaxInt64
	}
	return time.Duration(fraction * float64(time.Until(deadline)))
}

// question is what one caller wants to know of one video.
type question struct {
	outcome[snapshot]
	inquiry
	entry *countEntry
	how   string
	// easy: there is an older answer, and the wait for a younger one is short.
	easy bool
	next leg
	// ready is when the side of next could be asked: a load that began before may
	// be too old.
	ready time.Time
}

// await answers questions that cannot be answered at once, from loads that are
// under way, or that it begins. A load under way may have begun too early for this
// caller; then the next one is its own. All loads from a side that a round needs
// are one read of it.
func (c *countCache) await(ctx context.Context, w want, questions []*question) {
	if len(questions) == 0 {
		return
	}
	p := c.look()
	patienceEnd := p.at.Add(min(shareOf(ctx, 0.8), patience))
	c.probe(ctx, p, w, questions[0].entry)
	for _, q := range questions {
		q.err, q.how, q.ready = errTooOld, miss, w.arrived
		q.easy = p.usable(q.entry.read(), w)
	}
	open := questions
	for range maxRounds {
		if open = c.round(ctx, patienceEnd, w, open); len(open) == 0 {
			break
		}
	}
	for _, q := range questions {
		c.conclude(ctx, w, q)
	}
}

// round takes the next leg of each question that has one, and returns those that
// are still open.
func (c *countCache) round(ctx context.Context, patienceEnd time.Time, w want, questions []*question) (open []*question) {
	questions = c.setOut(w, questions)
	if err := rest(ctx, patienceEnd, questions); err != nil {
		for _, q := range questions {
			q.err = err
		}
		return nil
	}
	followerEnd := time.Now().Add(shareOf(ctx, 0.5)) // the primary gets the other half
	for i, f := range c.board(ctx, questions) {
		q := questions[i]
		switch {
		case q.easy:
			q.err = waitUntil(ctx, f, patienceEnd, errPatience)
		case f.side == storage.Follower:
			q.err = waitUntil(ctx, f, followerEnd, errSlowFollower)
		default:
			q.err = waitFor(ctx, f)
		}
		if errors.Is(q.err, errSlowFollower) {
			q.done[storage.Follower] = true
			open = append(open, q)
		} else if q.err == nil && c.judge(q, f, w) {
			open = append(open, q)
		}
	}
	return open
}

// setOut returns the questions for which there is somebody to ask.
func (c *countCache) setOut(w want, questions []*question) (open []*question) {
	p := c.look()
	for _, q := range questions {
		legs := p.plan(q.entry.read(), w, q.inquiry)
		if len(legs) == 0 {
			continue
		}
		if q.next = legs[0]; q.next.wait > 0 {
			q.how = waited
		}
		open = append(open, q)
	}
	return open
}

// rest waits until the sides that are asked next are worth it, if they lag as
// they did.
func rest(ctx context.Context, patienceEnd time.Time, questions []*question) error {
	var longest time.Duration
	for _, q := range questions {
		longest = max(longest, q.next.wait)
	}
	if longest == 0 {
		return nil
	}
	until, cancel := context.WithDeadlineCause(ctx, patienceEnd, errPatience)
	defer cancel()
	if slices.ContainsFunc(questions, func(q *question) bool { return !q.easy }) {
		until = ctx
	}
	err := pause(until, longest)
	for _, q := range questions {
		q.ready = time.Now()
	}
	return err
}

func pause(ctx context.Context, lag time.Duration) error {
	timer := time.NewTimer(lag)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// board returns for each question the load that it waits for.
func (c *countCache) board(ctx context.Context, questions []*question) []*flight {
	var at sides[[]int]
	for i, q := range questions {
		at[q.next.side] = append(at[q.next.side], i)
	}
	flights := make([]*flight, len(questions))
	for side, some := range at {
		if len(some) == 0 {
			continue
		}
		entries := make([]*countEntry, len(some))
		for j, i := range some {
			entries[j] = questions[i].entry
		}
		for j, f := range c.load(ctx, storage.Source(side), entries...) {
			flights[some[j]] = f
		}
	}
	return flights
}

// waitFor waits until a load or ctx ends.
func waitFor(ctx context.Context, f *flight) error {
	return waitUntil(ctx, f, time.Now().Add(math.MaxInt64), nil)
}

// waitUntil waits until a load or ctx ends. At the deadline it returns timeoutErr.
func waitUntil(ctx context.Context, f *flight, deadline time.Time, timeoutErr error) error {
	select {
	case <-f.done: // a finished load takes precedence over a timeout
		return nil
	default:
	}
	select {
	case <-f.done:
		return nil
	case <-time.After(time.Until(deadline)):
		return cmp.Or(context.Cause(ctx), timeoutErr)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// judge takes what a load led to, and reports whether the question stays open.
// A load that was too early for this caller says nothing of the side.
func (c *countCache) judge(q *question, f *flight, w want) bool {
	if q.entry.identity != c.store.Identity() {
		q.entry, q.inquiry, q.easy, q.err = c.entry(q.entry.video), inquiry{}, false, errIdentityChanged
		return true
	}
	q.got = q.entry.read()
	if c.look().meets(q.got, w) {
		return false
	}
	q.err = errTooOld
	if f.err != nil {
		q.err = f.err
	}
	if f.begun.Before(q.ready) {
		return true
	}
	told := f.side == storage.Primary && f.err == nil
	q.done[f.side] = !told || q.told
	q.told = q.told || told
	return true
}

// conclude makes an answer of what the rounds led to. An older one beats none:
// up to a limit, or if the Writer has just been asked and knows of no younger.
func (c *countCache) conclude(ctx context.Context, w want, q *question) {
	if q.err == nil {
		q.got, q.err = c.answer(q.how, w, q.got), q.got.shown()
		return
	}
	if older := q.entry.read(); q.told && w.takes(older) || c.look().usable(older, w) {
		q.got, q.err = c.answer(stale, w, older), older.shown()
		return
	}
	c.metrics.counts.WithLabelValues(unmet, storage.Source(0).String(), w.kind()).Inc()
	if ended := context.Cause(ctx); ended != nil && errors.Is(q.err, ended) {
		q.err = fmt.Errorf("wait for counts of %q: %w", q.entry.video, q.err)
		return
	}
	q.err = fmt.Errorf("counts of %q: %w", q.entry.video, &staleCountsError{Cause: q.err})
}

// probe tries the sides again that a caller would not ask because of how they
// stand, once in a while and behind the caller's back.
func (c *countCache) probe(ctx context.Context, p prospect, w want, e *countEntry) {
	first := p.first(e.read().changedAt, w)
	for side, fare := range p.fares {
		idle := fare.failed || storage.Source(side) == storage.Follower && first != storage.Follower
		if idle && c.standings[side].due(p.at, p.at.Add(jitter(c.cfg.RefreshAfter))) {
			c.load(ctx, storage.Source(side), e)
		}
	}
}

const (
	// projectionPoll is the time between two loads for a caller that waits for the projection.
	projectionPoll = 100 * time.Millisecond
	// maxProjectionLag is the lag at which callers are refused instead of waiting.
	maxProjectionLag = 3 * time.Second
)

var errProjectionLags = errors.New("the projection of the change log is too far behind")

// awaitsProjection reports whether the lag of the projection may break the caller's bound.
func (q *question) awaitsProjection(w want) bool {
	return q.err == nil && q.got.projectionLag > 0 && (w.demanded || !w.after.IsZero())
}

// awaitProjection reloads counts from the primary until they meet the caller's bound.
// Each question holds a snapshot that would meet the bound with synchronous counting.
// So counts that have reached the time of that snapshot also suffice, even for a token from the future.
func (c *countCache) awaitProjection(ctx context.Context, w want, open []*question) {
	if len(open) == 0 {
		return
	}
	ctx, cancel := context.WithTimeoutCause(ctx, shareOf(ctx, 0.8), errProjectionLags)
	defer cancel()
	needed := w.after
	if oldest := c.clock.Now().Add(-time.Since(w.arrived)).Add(-w.maxAge); w.demanded && oldest.After(needed) {
		needed = oldest
	}
	var err error
	for round := 0; len(open) > 0; round++ {
		var entries []*countEntry
		open = slices.DeleteFunc(open, func(q *question) bool {
			switch got := q.entry.read(); {
			case got.loaded() && (got.asOf().After(needed) || !got.asOf().Before(q.got.snapshotTime)):
				q.got, q.err = got, got.shown()
			case err != nil || (round > 0 && got.projectionLag > maxProjectionLag):
				q.err = &staleCountsError{Cause: cmp.Or(err, errProjectionLags)}
			default:
				entries = append(entries, q.entry)
				return false
			}
			return true
		})
		if round > 0 && len(entries) > 0 { // all callers wake at the same moments, and so share their loads
			err = pause(ctx, time.Until(time.Now().Truncate(projectionPoll).Add(projectionPoll)))
		}
		for _, f := range c.load(ctx, storage.Primary, entries...) {
			if err = cmp.Or(err, waitFor(ctx, f)); err == nil {
				err = f.err
			}
		}
	}
}
