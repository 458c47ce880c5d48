package check

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"math"
	"runtime"
	"slices"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// Options says what Linearizable takes for granted. The zero value is strict.
type Options struct {
	// TombstonesSwept means that tombstones may have been removed while the history ran.
	// Otherwise an undone reaction keeps its version.
	TombstonesSwept bool
	// StateChanges are the changes of the videos' states: no Set has its effect while
	// its video surely takes none.
	StateChanges []workload.StateChange
	// Timeout bounds the search for one key; a key that takes longer is
	// Undecided. Default 10 s.
	Timeout time.Duration
}

// reported is how many operations a violation shows at most.
const reported = 12

// Linearizable checks that the operations of each key can be put into one order
// that explains every answer: each takes effect at one moment between its call
// and its return; one of unknown outcome at any moment after its call, or
// never; several Sets under one idempotency key take effect once, and only the
// first request under it does. Every key begins without a row.
func Linearizable(ops []workload.Op, o Options) []Violation {
	o.Timeout = cmp.Or(o.Timeout, 10*time.Second)
	keys, parts := byKey(ops)
	shut := shutSpans(o.StateChanges)
	found := make([][]Violation, len(keys))
	var deciding errgroup.Group
	deciding.SetLimit(runtime.GOMAXPROCS(0))
	for i, key := range keys {
		deciding.Go(func() error {
			m := model{sweeps: o.TombstonesSwept, shut: shut[key.Video], timeout: o.Timeout}
			found[i] = m.check(key, parts[key])
			return nil
		})
	}
	_ = deciding.Wait() // none returns an error
	return slices.Concat(found...)
}

// model is the specification of one key's register, and what is known of one
// history of it.
type model struct {
	sweeps  bool
	shut    []span // when the key's video surely takes no reactions
	timeout time.Duration

	repeated map[string]bool // idempotency keys whose result matters later
	told     witnesses
	certain  int // operations that are sure to have taken effect
}

func (m model) check(key workload.Key, ops []workload.Op) []Violation {
	switch m.search(ops) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return []Violation{{
			Rule: Undecided, Subject: key.String(),
			Detail: fmt.Sprintf("no decision on %d operations within %s", len(ops), m.timeout),
		}}
	default:
		return []Violation{m.explain(key, ops)}
	}
}

// event is what the search puts into an order: an operation, or a moment.
type event struct {
	workload.Op
	// moment is when the key's video surely takes no reactions from then on, or
	// may take some again.
	moment moment
	// may means that it is of unknown outcome, and alone under its idempotency
	// key, so that it matters only where it changes something. Those that ask for
	// the same, whatever the state, are interchangeable; rank counts them in the
	// order of their calls.
	may  bool
	rank int
}

type moment uint8

const (
	noMoment moment = iota
	shuts
	opens
)

// search looks for an order that explains the operations.
func (m model) search(ops []workload.Op) porcupine.CheckResult {
	ops = collapsed(ops)
	m.repeated = repeatedKeys(ops)
	ops = m.reduced(ops)
	m.told = m.witnesses(ops)
	events := append(m.events(ops), m.moments()...)
	history := make([]porcupine.Operation, len(events))
	for i := range events {
		e := &events[i]
		if !e.may {
			m.certain++
		}
		history[i] = porcupine.Operation{ClientId: e.Client, Input: e, Call: int64(e.Call), Return: lastMoment(e.Op)}
	}
	return porcupine.CheckOperationsTimeout(m.porcupine(), history, m.timeout)
}

// events leaves out what says nothing.
func (m model) events(ops []workload.Op) []event {
	events := make([]event, 0, len(ops)+2*len(m.shut))
	ranks := map[storage.Reaction]int{}
	for _, op := range ops {
		switch {
		case op.Outcome == workload.Failed,
			op.Outcome == workload.Unknown && op.Kind == workload.Get,
			op.Outcome == workload.VideoDisabled && !m.repeated[op.IdempotencyKey]:
			continue
		}
		e := event{Op: op, may: op.Outcome == workload.Unknown && !m.repeated[op.IdempotencyKey]}
		if e.may && op.Expected == nil {
			e.rank = ranks[op.Desired]
			ranks[op.Desired]++
		}
		events = append(events, e)
	}
	return events
}

// moments are those at which the key's video is shut and opened.
func (m model) moments() []event {
	var events []event
	for _, s := range m.shut {
		events = append(events, event{Op: workload.Op{Call: s.from, Return: s.from}, moment: shuts})
		if s.to != forever {
			events = append(events, event{Op: workload.Op{Call: s.to, Return: s.to}, moment: opens})
		}
	}
	return events
}

// lastMoment is the latest time at which an operation may take effect. For one
// of unknown outcome that is the end of time, which stands for "never" too.
func lastMoment(op workload.Op) int64 {
	if op.Outcome == workload.Unknown {
		return math.MaxInt64
	}
	return int64(op.Return)
}

func (m model) porcupine() porcupine.Model {
	seed := maphash.MakeSeed()
	spec := porcupine.NondeterministicModel{
		Init: func() []any { return []any{register{}} },
		Step: func(state, input, _ any) []any {
			return boxed(m.step(state.(register), input.(*event))) //nolint:forcetypeassert // what search and Init put in
		},
		Equal: func(a, b any) bool { return a.(register).equal(b.(register)) }, //nolint:forcetypeassert // as above
		Hash:  func(a any) uint64 { return a.(register).hash(seed) },           //nolint:forcetypeassert // as above
	}
	return spec.ToModel()
}

func boxed(registers []register) []any {
	out := make([]any, len(registers))
	for i, r := range registers {
		out[i] = r
	}
	return out
}

// explain names the first operation whose answer no order explains.
func (m model) explain(key workload.Key, ops []workload.Op) Violation {
	told := slices.DeleteFunc(slices.Clone(ops), func(op workload.Op) bool { return op.Outcome == workload.Failed || op.Outcome == workload.Unknown })
	slices.SortStableFunc(told, func(a, b workload.Op) int { return cmp.Compare(a.Return, b.Return) })
	// If a history can be explained, so can every beginning of it.
	n := sort.Search(len(told)-1, func(i int) bool {
		return m.search(until(ops, told[i].Return)) == porcupine.Illegal
	})
	culprit := told[n]
	seen := calledBy(ops, culprit.Return)
	return Violation{
		Rule: NotLinearizable, Subject: key.String(),
		Detail: fmt.Sprintf("no order of the first %d operations explains what client %d was told at %s; the last ones are",
			len(seen), culprit.Client, culprit.Return),
		Ops: seen[max(0, len(seen)-reported):],
	}
}

// until returns the history as it was at a moment: what had not returned by
// then was of unknown outcome, or is known to have no effect.
func until(ops []workload.Op, moment time.Duration) []workload.Op {
	seen := slices.Clone(calledBy(ops, moment))
	for i, op := range seen {
		switch {
		case op.Outcome == workload.Unknown || op.Return <= moment:
		case op.HasResult():
			seen[i].Outcome = workload.Unknown
		default:
			seen[i].Outcome = workload.Failed
		}
	}
	return seen
}

// calledBy returns the operations, which are in the order of their calls, that
// were called at a moment or before.
func calledBy(ops []workload.Op, moment time.Duration) []workload.Op {
	n := sort.Search(len(ops), func(i int) bool { return ops[i].Call > moment })
	return ops[:n]
}
