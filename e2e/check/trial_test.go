package check

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// trial decides as Linearizable does, by trying all orders and all versions. It
// is written as simply as can be, and shares nothing with the search but the
// history.
type trial struct {
	ops     []workload.Op
	sweeps  bool
	highest int64 // that can matter
}

// world is one state that the register may be in, and what is left to happen.
type world struct {
	simulation
	floor int64 // the highest version so far
	left  []int
}

func explained(ops []workload.Op, o Options) bool {
	tr := trial{sweeps: o.TombstonesSwept}
	for _, op := range ops {
		if op.Outcome != workload.Failed && (op.Kind != workload.Get || op.Outcome == workload.OK) {
			tr.ops = append(tr.ops, op)
			tr.highest = max(tr.highest, op.Result.Version+1)
		}
	}
	w := world{simulation: simulation{kept: map[string]kept{}}}
	for i := range tr.ops {
		w.left = append(w.left, i)
	}
	for _, s := range shutSpans(o.StateChanges)["cat"] {
		tr.ops = append(tr.ops, workload.Op{Client: shutting, Call: s.from, Return: s.from}, workload.Op{Client: opening, Call: s.to, Return: s.to})
		w.left = append(w.left, len(tr.ops)-2, len(tr.ops)-1)
	}
	return tr.try(w)
}

// The clients of the two moments of a span.
const (
	shutting = -2
	opening  = -3
)

// try reports whether what is left can happen.
func (tr *trial) try(w world) bool {
	if len(w.left) == 0 {
		return true
	}
	for _, i := range w.left {
		if tr.mayBeNext(w, i) && slices.ContainsFunc(tr.after(w, tr.ops[i]), func(next world) bool {
			next.left = slices.DeleteFunc(slices.Clone(w.left), func(j int) bool { return j == i })
			return tr.try(next)
		}) {
			return true
		}
	}
	return false
}

// mayBeNext reports whether nothing that is left had returned when an operation
// was called.
func (tr *trial) mayBeNext(w world, i int) bool {
	return !slices.ContainsFunc(w.left, func(j int) bool {
		return tr.ops[j].Outcome != workload.Unknown && tr.ops[j].Return < tr.ops[i].Call
	})
}

// after returns all that may be after an operation was told what it was.
func (tr *trial) after(w world, op workload.Op) []world {
	starts := []world{w}
	if tr.sweeps && w.reaction == storage.None && w.version > 0 {
		swept := w
		swept.version = 0
		starts = append(starts, swept)
	}
	var all []world
	if op.Outcome == workload.Unknown {
		all = append(all, starts...) // it never happens
	}
	for _, start := range starts {
		if op.Client == shutting || op.Client == opening {
			start.shut = op.Client == shutting
			all = append(all, start)
			continue
		}
		for offset := start.floor + 1; offset <= max(tr.highest, start.floor+1); offset++ {
			next := start
			next.kept, next.offset = maps.Clone(start.kept), offset
			outcome, result := next.answer(op)
			next.floor = max(next.floor, next.version)
			switch {
			case op.Outcome == workload.VideoDisabled && mayBeShut(start, op):
				all = append(all, start)
			case op.Outcome == workload.Unknown || op.Outcome == outcome && op.Result == toldOf(op, result):
				all = append(all, next)
			}
		}
	}
	return all
}

// toldOf is what of a result its client is told.
func toldOf(op workload.Op, result workload.Result) workload.Result {
	switch {
	case op.Outcome == workload.KeyReused || op.Outcome == workload.VideoDisabled:
		return workload.Result{}
	case op.Kind == workload.Get || op.Outcome == workload.VersionMismatch:
		return workload.Result{Reaction: result.Reaction, Version: result.Version}
	default:
		return result
	}
}

// mayBeShut reports whether a Set may be refused for its video's sake, which is
// for VideoStates to say, unless its key has kept a result.
func mayBeShut(w world, op workload.Op) bool {
	_, known := w.kept[op.IdempotencyKey]
	return !known
}

// tampered changes one thing that a client was told, or none.
func tampered(t *rapid.T, ops []workload.Op) []workload.Op {
	op := &ops[rapid.IntRange(0, len(ops)-1).Draw(t, "culprit")]
	switch rapid.IntRange(0, 7).Draw(t, "lie") {
	case 0:
		op.Result.Version = max(0, op.Result.Version+int64(rapid.IntRange(-2, 2).Draw(t, "off by")))
	case 1:
		op.Result.Reaction = storage.Reaction(rapid.IntRange(0, 2).Draw(t, "reaction"))
	case 2:
		op.Result.Previous = storage.Reaction(rapid.IntRange(0, 2).Draw(t, "previous"))
	case 3:
		op.Result.Changed = !op.Result.Changed
	case 4:
		op.Outcome = rapid.SampledFrom([]workload.Outcome{workload.OK, workload.VersionMismatch, workload.Failed, workload.Unknown, workload.KeyReused, workload.VideoDisabled}).Draw(t, "outcome")
	case 5:
		op.Desired = storage.Reaction(rapid.IntRange(0, 2).Draw(t, "desired"))
	case 6:
		op.IdempotencyKey = rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "key")
	}
	if op.Kind == workload.Get && op.Outcome != workload.OK {
		op.Outcome = workload.Failed
	}
	op.Result = toldOf(*op, op.Result)
	return ops
}

// The search takes short cuts. None of them leads astray.
func TestTheSearchDecidesAsATrialOfAllOrdersDoes(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		o := Options{TombstonesSwept: rapid.Bool().Draw(t, "sweeps")}
		ops := tampered(t, simulated(t, &o, 5))
		right, found := explained(ops, o), Linearizable(ops, o)
		if right {
			require.Empty(t, Report(found))
		} else if !o.TombstonesSwept { // with a sweeper, the search does not know every version that there was
			require.NotEmpty(t, found)
		}
	})
}
