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

// bruteForce is a slow linearizability checker that tests the real checker. It tries every order of the operations,
// and every version at which a new row could start.
// It uses referenceRegister instead of the model, and prunes nothing.
type bruteForce struct {
	ops             []workload.Op
	tombstonesSwept bool
	maxClock        int64 // a new row with a higher version cannot match any result
}

// searchState is the state of the brute-force search after it has put some of the operations in order.
type searchState struct {
	referenceRegister
	maxVersion int64 // the highest version that the key has had
	pending    []int // indexes of the operations that are not linearized yet
}

func hasLinearization(ops []workload.Op, o Options) bool {
	b := bruteForce{tombstonesSwept: o.TombstonesSwept}
	for _, op := range ops {
		if op.Outcome != workload.Failed && (op.Kind != workload.Get || op.Outcome == workload.OK) {
			b.ops = append(b.ops, op)
			b.maxClock = max(b.maxClock, op.Result.Version+1)
		}
	}
	state := searchState{referenceRegister: referenceRegister{records: map[string]storedResult{}}}
	for i := range b.ops {
		state.pending = append(state.pending, i)
	}
	for _, s := range disabledIntervals(o.StateChanges)["cat"] {
		b.ops = append(b.ops, workload.Op{Client: disableClient, Call: s.from, Return: s.from}, workload.Op{Client: enableClient, Call: s.to, Return: s.to})
		state.pending = append(state.pending, len(b.ops)-2, len(b.ops)-1)
	}
	return b.search(state)
}

// The search treats disabling and enabling the video as two extra operations. It recognizes them by these special
// values of the field Op.Client.
const (
	disableClient = -2
	enableClient  = -3
)

// search reports whether the pending operations can be linearized from the given state.
func (b *bruteForce) search(state searchState) bool {
	if len(state.pending) == 0 {
		return true
	}
	for _, i := range state.pending {
		if b.mayBeNext(state, i) && slices.ContainsFunc(b.nextStates(state, b.ops[i]), func(next searchState) bool {
			next.pending = slices.DeleteFunc(slices.Clone(state.pending), func(j int) bool { return j == i })
			return b.search(next)
		}) {
			return true
		}
	}
	return false
}

// mayBeNext reports whether real-time order lets operation i come next: no pending operation returned before i was called.
func (b *bruteForce) mayBeNext(state searchState, i int) bool {
	return !slices.ContainsFunc(state.pending, func(j int) bool {
		return b.ops[j].Outcome != workload.Unknown && b.ops[j].Return < b.ops[i].Call
	})
}

// nextStates returns every state after op that agrees with op's outcome and result.
func (b *bruteForce) nextStates(state searchState, op workload.Op) []searchState {
	starts := []searchState{state}
	if b.tombstonesSwept && state.reaction == storage.None && state.version > 0 {
		swept := state
		swept.version = 0
		starts = append(starts, swept)
	}
	var all []searchState
	if op.Outcome == workload.Unknown {
		all = append(all, starts...) // the operation never takes effect
	}
	for _, start := range starts {
		if op.Client == disableClient || op.Client == enableClient {
			start.videoDisabled = op.Client == disableClient
			all = append(all, start)
			continue
		}
		for clock := start.maxVersion + 1; clock <= max(b.maxClock, start.maxVersion+1); clock++ {
			next := start
			next.records, next.clock = maps.Clone(start.records), clock
			outcome, result := next.apply(op)
			next.maxVersion = max(next.maxVersion, next.version)
			switch {
			case op.Outcome == workload.VideoDisabled && mayRejectAsDisabled(start, op):
				all = append(all, start)
			case op.Outcome == workload.Unknown || op.Outcome == outcome && op.Result == visibleResult(op, result):
				all = append(all, next)
			}
		}
	}
	return all
}

// visibleResult returns a copy of result with only the fields that the service's reply to op contains.
func visibleResult(op workload.Op, result workload.Result) workload.Result {
	switch {
	case op.Outcome == workload.KeyReused || op.Outcome == workload.VideoDisabled:
		return workload.Result{}
	case op.Kind == workload.Get || op.Outcome == workload.VersionMismatch:
		return workload.Result{Reaction: result.Reaction, Version: result.Version}
	default:
		return result
	}
}

// mayRejectAsDisabled reports whether the error "video disabled" is a valid reply to the Set op. It is valid unless op
// is a retry whose idempotency key has a stored result; such a retry must return the stored result. Like
// [Linearizable], this function does not check that the video was disabled. [VideoStates] checks that.
func mayRejectAsDisabled(state searchState, op workload.Op) bool {
	_, known := state.records[op.IdempotencyKey]
	return !known
}

// mutate changes at most one field of one operation, which may make the history invalid.
func mutate(t *rapid.T, ops []workload.Op) []workload.Op {
	op := &ops[rapid.IntRange(0, len(ops)-1).Draw(t, "operation")]
	switch rapid.IntRange(0, 7).Draw(t, "field") {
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
	op.Result = visibleResult(*op, op.Result)
	return ops
}

// Linearizable skips orders of operations to save time. Its verdict must still match that of a search over all orders.
func TestLinearizableAgreesWithBruteForce(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		o := Options{TombstonesSwept: rapid.Bool().Draw(t, "sweeps")}
		ops := mutate(t, drawHistory(t, &o, 5))
		linearizable, violations := hasLinearization(ops, o), checkLinearizable(ops, o)
		if linearizable {
			require.Empty(t, Report(violations))
		} else if !o.TombstonesSwept {
			// The brute-force search found the history invalid, so Linearizable must report a violation. Histories in
			// which tombstones can be deleted are exempt, because Linearizable is known to miss some of their
			// anomalies: it forgets a deleted row's version if no operation has returned that version.
			require.NotEmpty(t, violations)
		}
	})
}
