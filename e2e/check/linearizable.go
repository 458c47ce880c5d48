package check

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"runtime"
	"slices"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// Options configures [Linearizable].
type Options struct {
	// TombstonesSwept means that the retention job (the sweeper) may have deleted tombstones during the history.
	// A key whose tombstone is deleted returns to version 0.
	TombstonesSwept bool
	// StateChanges are the calls that disabled or enabled videos. No Set may take
	// effect while its video is certainly disabled.
	StateChanges []workload.StateChange
	// Timeout limits the search for one key. A search that times out is reported
	// as [Undecided]. The default is 10 s.
	Timeout time.Duration
}

// maxReportedOps limits the number of operations that one violation lists.
const maxReportedOps = 12

// Linearizable checks that each key's operations have a linearization: a sequential
// order that produces every recorded result. Each key starts without a row.
//
//   - An operation takes effect at one instant between its call and its return.
//   - An operation with an unknown outcome takes effect at any instant after its call, or never.
//   - Sets with the same idempotency key take effect at most once.
//
// The porcupine library searches for the linearization. prune.go explains how the search stays fast.
func Linearizable(ops []workload.Op, o Options) []Violation {
	keys, partitions := partitionByKey(ops)
	disabled := disabledIntervals(o.StateChanges)
	violations := make([][]Violation, len(keys))

	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, key := range keys {
		group.Go(func() error {
			c := keyChecker{key: key, tombstonesSwept: o.TombstonesSwept, disabled: disabled[key.Video], timeout: cmp.Or(o.Timeout, 10*time.Second)}
			violations[i] = c.check(partitions[key])
			return nil
		})
	}

	_ = group.Wait() // the goroutines return no errors
	return slices.Concat(violations...)
}

// keyChecker checks the linearizability of one key. Its methods take the key's operations in call order.
type keyChecker struct {
	key             workload.Key
	tombstonesSwept bool
	disabled        []interval // when the key's video is certainly disabled
	timeout         time.Duration
}

func (c keyChecker) check(ops []workload.Op) []Violation {
	switch c.search(ops) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		detail := fmt.Sprintf("the search over %d operations timed out after %s", len(ops), c.timeout)
		return []Violation{{Rule: Undecided, Subject: c.key.String(), Detail: detail}}
	default:
		return []Violation{c.firstViolation(ops)}
	}
}

func (c keyChecker) search(ops []workload.Op) porcupine.CheckResult {
	spec, history := c.prepareSearch(ops)
	return porcupine.CheckOperationsTimeout(spec.ToModel(), history, c.timeout)
}

// prepareSearch simplifies the history, and converts the history and the model to porcupine's types.
func (c keyChecker) prepareSearch(ops []workload.Op) (porcupine.NondeterministicModel, []porcupine.Operation) {
	ops = mergeRetries(ops)
	m := model{tombstonesSwept: c.tombstonesSwept, repeatedKeys: repeatedIdempotencyKeys(ops)}
	ops = m.dropRedundantReads(ops)
	m.observed = m.observeVersions(ops)

	events := append(m.operationEvents(ops), videoEvents(c.disabled)...)
	history := make([]porcupine.Operation, len(events))
	for i := range events {
		e := &events[i]
		if e.kind != optionalSet {
			m.requiredEvents++
		}

		deadline := e.Return
		if e.Outcome == workload.Unknown {
			deadline = maxTime // an operation that is linearized last is never observed, as if it had no effect
		}
		history[i] = porcupine.Operation{ClientId: e.Client, Input: e, Call: int64(e.Call), Return: int64(deadline)}
	}

	return m.toPorcupine(), history
}

// event is one element of a linearization: a client's operation, or a change of the video's state.
type event struct {
	workload.Op
	kind eventKind
	// rank is this Set's position, in call order and starting at 0, among the unconditional Sets that have an unknown
	// outcome and request the same reaction. Such Sets are interchangeable, so the search tries them only in this
	// order. Other events do not use rank.
	rank int
}

type eventKind uint8

const (
	operation eventKind = iota
	// optionalSet marks a Set that may or may not have taken effect: its outcome is unknown, and no other Set has the
	// same idempotency key. If such a Set does not change the reaction, no other operation can tell that it ran.
	optionalSet
	disableVideo
	enableVideo
)

// operationEvents converts operations to events. It omits operations that neither change nor return the key's state.
func (m model) operationEvents(ops []workload.Op) []event {
	events := make([]event, 0, len(ops))
	ranks := map[storage.Reaction]int{}
	for _, op := range ops {
		e := event{Op: op}
		switch repeated := m.repeatedKeys[op.IdempotencyKey]; {
		case op.Outcome == workload.Failed,
			op.Outcome == workload.Unknown && op.Kind == workload.Get,
			op.Outcome == workload.VideoDisabled && !repeated:
			continue
		case op.Outcome == workload.Unknown && !repeated:
			e.kind = optionalSet
			if op.Expected == nil {
				e.rank = ranks[op.Desired]
				ranks[op.Desired]++
			}
		}
		events = append(events, e)
	}
	return events
}

// videoEvents returns an event for the start and for the end of each interval in which a video is disabled.
func videoEvents(disabled []interval) []event {
	var events []event
	for _, d := range disabled {
		events = append(events, event{Op: workload.Op{Call: d.from, Return: d.from}, kind: disableVideo})
		if d.to != maxTime {
			events = append(events, event{Op: workload.Op{Call: d.to, Return: d.to}, kind: enableVideo})
		}
	}
	return events
}

//nolint:forcetypeassert // porcupine passes back only the registers and events that it was given
func (m model) toPorcupine() porcupine.NondeterministicModel {
	seed := maphash.MakeSeed()
	return porcupine.NondeterministicModel{
		Init: func() []any { return []any{register{}} },
		Step: func(state, input, _ any) []any {
			registers := m.step(state.(register), input.(*event))
			states := make([]any, len(registers))
			for i, r := range registers {
				states[i] = r
			}
			return states
		},
		Equal: func(a, b any) bool { return a.(register).equal(b.(register)) },
		Hash:  func(a any) uint64 { return a.(register).hash(seed) },
	}
}

// firstViolation reports the shortest prefix of ops that is not linearizable.
// Every prefix of a linearizable history is linearizable, so a binary search finds that prefix.
func (c keyChecker) firstViolation(ops []workload.Op) Violation {
	served := slices.DeleteFunc(slices.Clone(ops), func(op workload.Op) bool { return !op.Outcome.Served() })
	slices.SortStableFunc(served, func(a, b workload.Op) int { return cmp.Compare(a.Return, b.Return) })

	firstWrong := served[sort.Search(len(served)-1, func(i int) bool {
		return c.search(prefixAt(ops, served[i].Return)) == porcupine.Illegal
	})]

	called := calledBy(ops, firstWrong.Return)
	return Violation{
		Rule: NotLinearizable, Subject: c.key.String(),
		Detail: fmt.Sprintf("no order of the first %d operations produces the result that client %d received at %s; the latest operations are",
			len(called), firstWrong.Client, firstWrong.Return),
		Ops: called[max(0, len(called)-maxReportedOps):],
	}
}

// prefixAt returns the history up to time t. It omits operations that were called after t. An operation that was in
// flight at t gets the outcome Unknown, so the search tries it both with and without an effect. As an exception, an
// operation that later ended in a definite error without a result gets the outcome Failed.
func prefixAt(ops []workload.Op, t time.Duration) []workload.Op {
	prefix := slices.Clone(calledBy(ops, t))
	for i, op := range prefix {
		switch {
		case op.Outcome == workload.Unknown || op.Return <= t:
		case op.HasResult():
			prefix[i].Outcome = workload.Unknown
		default:
			prefix[i].Outcome = workload.Failed
		}
	}
	return prefix
}

// calledBy returns the operations that were called at or before t. ops must be in call order.
func calledBy(ops []workload.Op, t time.Duration) []workload.Op {
	return ops[:sort.Search(len(ops), func(i int) bool { return ops[i].Call > t })]
}
