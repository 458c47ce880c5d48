package storage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/cockroach-go/v2/crdb"
	"go.uber.org/zap"
)

const (
	// restartLimit bounds how often a batch restarts in place, where it holds up
	// the worker's other slots. After that it is recovered aside.
	restartLimit = 2
	backoffBase  = 4 * time.Millisecond
	backoffMax   = 250 * time.Millisecond
	// A database that refuses a part of all transactions gets these pauses.
	throttleBase = 250 * time.Millisecond
	throttleMax  = 2 * time.Second
	// refusalMargin is how long before its deadline a request is refused that
	// could not be tried with success: a pause, and time for the answer to travel.
	refusalMargin = backoffMax + 50*time.Millisecond
)

// restartError tells crdb's retry loop that the transaction was rolled back for
// the sake of another one. PostgreSQL's deadlock means the same.
type restartError struct{ failure *failure }

func (e *restartError) Error() string    { return e.failure.err.Error() }
func (e *restartError) Unwrap() error    { return e.failure.err }
func (e *restartError) SQLState() string { return "40001" }

// errNoRestart tells crdb's retry loop that there is nothing to repeat in place.
var errNoRestart = errors.New("the attempt was not rolled back for another one")

// try runs a batch, again where it met a conflict, and answers it if it
// committed. Otherwise nobody is answered.
func (w *worker) try(ctx context.Context, batch []*request) *failure {
	sets := make([]Set, len(batch))
	for i, r := range batch {
		sets[i] = r.set
	}
	began := time.Now()
	var done *attempt
	var f *failure
	tries := 0
	// crdb drives the loop; it does not wait between attempts, so this does.
	_ = crdb.ExecuteCtx(crdb.WithMaxRetries(ctx, restartLimit), func(ctx context.Context, _ ...any) error {
		for _, r := range batch {
			r.recall()
		}
		sent, committing := time.Now(), time.Time{}
		done, f = w.tx.run(ctx, sets, func(i int) bool {
			committing = time.Now()
			return batch[i].commit(committing.Add(w.answerWithin()))
		})
		if f != nil {
			f.took = tookAlone(batch, time.Since(sent))
		} else if !committing.IsZero() {
			w.second.keep(time.Since(committing))
		}
		w.judge(batch, f)
		if f == nil {
			return nil
		}
		w.note(f)
		if f.class != restart {
			return errNoRestart // the cause's own SQLSTATE would have crdb go on, even where the transaction is committed
		}
		tries++
		pause(ctx, tries)
		return &restartError{f}
	})
	if f == nil && done == nil { // ctx had ended before the first attempt
		f = &failure{class: outage, err: context.Cause(ctx)}
	}
	if f != nil {
		return f
	}
	w.metrics.batchSize.Observe(float64(len(batch)))
	w.metrics.commit.Observe(time.Since(began).Seconds())
	w.answer(batch, done)
	return nil
}

// reserveMost bounds what is taken for the time of a commit, after a slow spell.
const reserveMost = 250 * time.Millisecond

// answerWithin is how soon after it is sent a COMMIT is answered, by the pace of
// late. Whoever has less time would hear that the outcome is unknown; left out, he
// hears for certain that nothing happened. A transaction from which all are left out
// keeps the pace as well, so that a slow spell is forgotten.
func (w *worker) answerWithin() time.Duration { return min(w.second.get(), reserveMost) }

func (w *worker) note(f *failure) {
	w.metrics.failures.WithLabelValues(f.class.String()).Inc()
	if negativeCounter(f.err) {
		w.metrics.negative.Inc()
	}
	w.log.Warn("transaction failed", zap.Stringer("class", f.class), zap.Error(f.err))
}

// pause waits before the n-th repeat: exponential, with jitter over the whole
// span, so that those who met do not meet again.
func pause(ctx context.Context, n int) {
	rest(ctx, 0, min(backoffBase<<min(n, 16), backoffMax))
}

// pauseAfter waits before the n-th repeat of a batch that met f. A database that
// throttles gets a longer rest, but those who wait are told why in time.
func pauseAfter(ctx context.Context, n int, batch []*request, f *failure) {
	if !throttled(f.err) {
		pause(ctx, n)
		return
	}
	most := min(throttleBase<<min(n, 16), throttleMax, max(0, time.Until(earliestDeadline(batch))-refusalMargin))
	rest(ctx, most/2, most)
}

// answer tells every caller of a batch that committed.
func (w *worker) answer(batch []*request, done *attempt) {
	for i, r := range batch {
		v := done.plan.verdicts[i]
		w.count(v)
		v.result.CommittedAt, v.result.Identity = done.committedAt, done.identity
		if v.own != nil {
			if shard, ok := done.shards[*v.own]; ok {
				v.result.Shard = &shard
			}
		}
		r.resolve(v)
	}
}

func (w *worker) count(v verdict) {
	switch {
	case v.err != nil:
		w.metrics.setRefused.Inc()
	case v.shard != nil:
		w.metrics.setChanged.Inc()
	case v.result.Changed:
		w.metrics.setReplayed.Inc()
	default:
		w.metrics.setNoOp.Inc()
	}
}

// recover settles a batch whose first attempt failed: slots apart, so that one stuck head
// does not hold the others.
func (w *worker) recover(ctx context.Context, batch []*request, f *failure) {
	if f.class == unknown && w.inPlace(ctx, nil, func() bool { return w.settleUnknown(ctx, batch, f) }) {
		w.free(batch)
		return
	}
	w.giveBack(batch)
	w.runApart(ctx, batch, f)
}

// runApart runs a batch again, of which nothing was applied, each slot by itself.
func (w *worker) runApart(ctx context.Context, batch []*request, f *failure) {
	groups := bySlot(batch)
	if len(groups) == 1 {
		w.aside.Go(func() {
			defer w.free(batch)
			w.rerun(ctx, batch, f)
		})
		return
	}
	w.goOn(ctx, w.takeFree(ctx, groups, f), f)
	for _, group := range groups {
		w.aside.Go(func() {
			defer w.free(group)
			w.rerunPart(ctx, group, f)
		})
	}
}

// goOn runs part of a batch that has nothing more to wait for, before others take the
// places aside.
func (w *worker) goOn(ctx context.Context, batch []*request, f *failure) {
	if len(batch) == 0 {
		return
	}
	left, f, settled := w.again(ctx, batch, f, w.beside)
	if settled {
		w.free(batch)
		return
	}
	w.free(ofOtherSlots(batch, left))
	w.aside.Go(func() { w.runApart(ctx, left, f) }) // another head may be held by now
}

// ofOtherSlots returns those of a batch whose slots have none in some.
func ofOtherSlots(batch, some []*request) []*request {
	have := bySlot(some)
	return slices.DeleteFunc(slices.Clone(batch), func(r *request) bool { return have[r.set.Slot] != nil })
}

// takeFree takes out of a batch, by its slots, what waited for the locks of others in
// vain: of many slots, few are held for long.
func (w *worker) takeFree(ctx context.Context, groups map[Slot][]*request, f *failure) (free []*request) {
	if w.oneSlot || !lockedOut(f.err) {
		return nil
	}
	w.inPlace(ctx, w.beside, func() bool {
		slots, err := w.tx.freeHeads(ctx, slices.Collect(maps.Keys(groups)))
		if err != nil {
			w.log.Warn("slots not told apart", zap.Error(err)) // each goes by itself
		}
		for _, slot := range slots {
			free = append(free, groups[slot]...)
			delete(groups, slot)
		}
		return true
	})
	return free
}

// rerun runs requests of one slot until all are answered. f is what their last
// attempt met. A definite error that is the batch's own splits it until the culprit
// fails alone; one key's requests stay together and in order.
func (w *worker) rerun(ctx context.Context, batch []*request, f *failure) {
	for n := 1; ; n++ {
		if f.class == broken {
			if first, second, ok := halve(batch); ok {
				w.rerunPart(ctx, first, f)
				w.rerunPart(ctx, second, f)
			} else {
				w.refuse(batch, f.err)
			}
			return
		}
		pauseAfter(ctx, n, batch, f)
		var settled bool
		if batch, f, settled = w.again(ctx, batch, f, nil); settled {
			return
		}
	}
}

// rerunPart runs part of a batch, whose failure f says nothing of the part yet,
// and goes on with what that meets.
func (w *worker) rerunPart(ctx context.Context, batch []*request, f *failure) {
	if batch, f, settled := w.again(ctx, batch, f, nil); !settled {
		w.rerun(ctx, batch, f)
	}
}

// again makes one more attempt for those who still wait. It returns who is
// left, and why. It may take a place in other, as inPlace does.
func (w *worker) again(ctx context.Context, batch []*request, f *failure, other chan struct{}) ([]*request, *failure, bool) {
	next := f
	settled := w.inPlace(ctx, other, func() bool {
		if batch = w.retake(ctx, batch, f); len(batch) == 0 {
			return true
		}
		next = w.try(ctx, batch)
		if next == nil || next.class == unknown && w.settleUnknown(ctx, batch, next) {
			return true
		}
		w.giveBack(batch)
		return false
	})
	return batch, next, settled
}

// inPlace runs f while holding one of the places for recoveries, so that the
// worker itself never waits for a connection that they hold. What has nothing to wait for
// takes one in other as well, if that is not nil: those who wait for held slots may have
// all the rest. When ctx has ended no place is needed: nothing reaches the database any
// more.
func (w *worker) inPlace(ctx context.Context, other chan struct{}, f func() bool) bool {
	select {
	case w.recoveries <- struct{}{}:
		defer func() { <-w.recoveries }()
	case other <- struct{}{}:
		defer func() { <-other }()
	case <-ctx.Done():
	}
	return f()
}

// settleUnknown finds out what became of an attempt, and answers its batch if
// it was applied, or if that cannot be found out in time. Otherwise it was not
// applied and never will be, and settleUnknown returns false.
func (w *worker) settleUnknown(ctx context.Context, batch []*request, f *failure) bool {
	if len(f.attempt.plan.changes) == 0 || !guardLookUp {
		return false // nothing was to be changed: it is as well to run it again
	}
	deadline := latestDeadline(batch)
	for n := 1; ; n++ {
		applied, err := w.tx.lookUp(ctx, f.attempt)
		switch {
		case err == nil && applied:
			w.metrics.lookUps.WithLabelValues("applied").Inc()
			f.attempt.shards = nil
			w.answer(batch, f.attempt)
			return true
		case err == nil:
			w.metrics.lookUps.WithLabelValues("not applied").Inc()
			return false
		case ctx.Err() != nil || !time.Now().Before(deadline):
			w.metrics.lookUps.WithLabelValues("nothing").Inc()
			w.metrics.setUnknown.Add(float64(len(batch)))
			w.log.Error("outcome stays unknown", zap.Stringer("attempt_id", f.attempt.id), zap.Error(errors.Join(f.err, err)))
			resolveUnknown(batch, f)
			return true
		}
		w.log.Warn("look-up failed", zap.Stringer("attempt_id", f.attempt.id), zap.Error(err))
		pause(ctx, n)
	}
}

// giveBack lets callers leave without doubt: nothing of the batch was applied.
func (w *worker) giveBack(batch []*request) {
	for _, r := range batch {
		r.untake()
	}
}

// retake takes those who still wait, and refuses those whose time is nearly up:
// they learn why before their deadline says nothing.
func (w *worker) retake(ctx context.Context, batch []*request, f *failure) []*request {
	left := make([]*request, 0, len(batch))
	now := time.Now()
	for _, r := range batch {
		switch {
		case !r.take():
		case ctx.Err() != nil || r.expired(now.Add(f.needs())):
			w.refuse([]*request{r}, &UnavailableError{RetryAfter: retryAfter, Cause: f.err})
		default:
			left = append(left, r)
		}
	}
	return left
}

// refuse answers that nothing was applied.
func (w *worker) refuse(batch []*request, err error) {
	w.metrics.setFailed.Add(float64(len(batch)))
	resolveAll(batch, err)
}

func resolveAll(batch []*request, err error) {
	for _, r := range batch {
		r.resolve(verdict{err: err})
	}
}

// resolveUnknown answers that nobody knows, save those who were left out.
func resolveUnknown(batch []*request, f *failure) {
	for i, r := range batch {
		v := f.attempt.plan.verdicts[i]
		if !errors.Is(v.err, errUnwanted) {
			v = verdict{err: fmt.Errorf("%w: %w", ErrOutcomeUnknown, f.err)}
		}
		r.resolve(v)
	}
}

// tookAlone is how long an attempt took, if that was due to the one slot in it.
func tookAlone(batch []*request, took time.Duration) time.Duration {
	for _, r := range batch {
		if r.set.Slot != batch[0].set.Slot {
			return 0
		}
	}
	return took
}

func latestDeadline(batch []*request) time.Time {
	var latest time.Time
	for _, r := range batch {
		if r.deadline.After(latest) {
			latest = r.deadline
		}
	}
	return latest
}

func earliestDeadline(batch []*request) time.Time {
	earliest := latestDeadline(batch)
	for _, r := range batch {
		if r.deadline.Before(earliest) {
			earliest = r.deadline
		}
	}
	return earliest
}

// bySlot splits a batch into one for each of its slots.
func bySlot(batch []*request) map[Slot][]*request {
	groups := map[Slot][]*request{}
	for _, r := range batch {
		groups[r.set.Slot] = append(groups[r.set.Slot], r)
	}
	return groups
}

// halve splits a batch in two, keys whole. It fails where there is one key.
func halve(batch []*request) (first, second []*request, ok bool) {
	half := map[key]bool{} // whether a key is in the second half
	for _, r := range batch {
		k := r.set.key()
		if _, seen := half[k]; !seen {
			half[k] = len(half)%2 == 1
		}
		if half[k] {
			second = append(second, r)
		} else {
			first = append(first, r)
		}
	}
	return first, second, len(second) > 0
}
