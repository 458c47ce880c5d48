package check

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// simulation is the register as it should be, written down a second time and
// in another way: with real offsets, and one moment at which each operation
// takes effect.
type simulation struct {
	reaction storage.Reaction
	version  int64
	offset   int64 // of the slot's log, which other keys advance too
	kept     map[string]kept
	shut     bool
}

type kept struct {
	request
	result workload.Result
}

// simulated draws a history that is right by construction, and when the video was
// disabled meanwhile.
func simulated(t *rapid.T, o *Options, most int) []workload.Op {
	ops := make([]workload.Op, rapid.IntRange(1, most).Draw(t, "ops"))
	for i := range ops {
		ops[i] = drawOp(t)
		call := time.Duration(10 * i)
		early := rapid.IntRange(0, 25).Draw(t, "early")
		late := rapid.IntRange(0, 25).Draw(t, "late")
		ops[i].Call, ops[i].Return = call-time.Duration(early), call+time.Duration(late)
		ops[i].Client = i
	}
	disabled := drawStates(t, o, len(ops))
	s := simulation{kept: map[string]kept{}}
	for i := range ops {
		s.offset += int64(rapid.IntRange(1, 3).Draw(t, "others"))
		if o.TombstonesSwept && s.reaction == storage.None && rapid.Bool().Draw(t, "sweep") {
			s.version = 0
		}
		s.shut = disabled(i)
		s.take(t, &ops[i])
	}
	return ops
}

// drawStates lets an administrator disable the video before one operation takes
// effect, and enable it before another one does, if at all.
func drawStates(t *rapid.T, o *Options, ops int) (disabled func(op int) bool) {
	from := rapid.IntRange(0, 2*ops).Draw(t, "disabled before")
	to := from + rapid.IntRange(0, ops).Draw(t, "disabled for")
	if from >= ops {
		return func(int) bool { return false }
	}
	change := func(before int, takes bool) workload.StateChange {
		at := time.Duration(10*before - 5)
		return workload.StateChange{
			Video: "cat", Active: takes, Outcome: workload.OK,
			Call:   at - time.Duration(rapid.IntRange(0, 15).Draw(t, "called before")),
			Return: at + time.Duration(rapid.IntRange(0, 15).Draw(t, "answered after")),
		}
	}
	o.StateChanges = []workload.StateChange{change(from, false)}
	if to < ops {
		o.StateChanges = append(o.StateChanges, change(to, true))
	}
	return func(op int) bool { return op >= from && op < to }
}

func drawOp(t *rapid.T) workload.Op {
	op := workload.Op{Key: workload.Key{Video: "cat", User: "alice"}, Kind: rapid.SampledFrom([]workload.Kind{workload.Set, workload.Set, workload.Set, workload.Get}).Draw(t, "kind")}
	if op.Kind == workload.Get {
		return op
	}
	op.Desired = storage.Reaction(rapid.IntRange(0, 2).Draw(t, "desired"))
	if rapid.IntRange(0, 2).Draw(t, "keyed") == 0 {
		op.IdempotencyKey = rapid.SampledFrom([]string{"a", "b"}).Draw(t, "key")
		if rapid.Bool().Draw(t, "as before") { // most clients send a key with one reaction only
			op.IdempotencyKey += op.Desired.String()
		}
	}
	if rapid.IntRange(0, 3).Draw(t, "conditional") == 0 {
		expected := int64(rapid.IntRange(0, 9).Draw(t, "expected"))
		op.Expected = &expected
	}
	return op
}

// take lets an operation have its effect, and its client hear of it or not.
func (s *simulation) take(t *rapid.T, op *workload.Op) {
	heard := rapid.IntRange(0, 4).Draw(t, "fate")
	if heard == 0 { // it never arrived, and its client may know that
		op.Outcome = rapid.SampledFrom([]workload.Outcome{workload.Failed, workload.Unknown}).Draw(t, "knows")
		return
	}
	op.Outcome, op.Result = s.answer(*op)
	if heard == 1 {
		op.Outcome, op.Return, op.Result = workload.Unknown, op.Call, workload.Result{}
	}
}

func (s *simulation) answer(op workload.Op) (workload.Outcome, workload.Result) {
	state := workload.Result{Reaction: s.reaction, Version: s.version}
	if op.Kind == workload.Get {
		return workload.OK, state
	}
	if kept, ok := s.kept[op.IdempotencyKey]; ok {
		if kept.request != requestOf(op) {
			return workload.KeyReused, workload.Result{}
		}
		return workload.OK, kept.result
	}
	if s.shut {
		return workload.VideoDisabled, workload.Result{}
	}
	if op.Expected != nil && !s.meets(*op.Expected) {
		return workload.VersionMismatch, state
	}
	result := workload.Result{Previous: s.reaction, Reaction: op.Desired, Changed: s.reaction != op.Desired}
	if result.Changed {
		s.version++
		if s.version == 1 {
			s.version = s.offset
		}
		s.offset = max(s.offset, s.version)
	}
	s.reaction, result.Version = op.Desired, s.version
	if op.IdempotencyKey != "" {
		s.kept[op.IdempotencyKey] = kept{requestOf(op), result}
	}
	return workload.OK, result
}

func (s *simulation) meets(expected int64) bool {
	if expected == 0 {
		return s.reaction == storage.None
	}
	return s.version == expected
}

func TestWhatIsRightByConstructionPasses(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{"with a sweeper": {TombstonesSwept: true}, "without": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rapid.Check(t, func(t *rapid.T) {
				o := o
				ops := simulated(t, &o, 14)
				require.Empty(t, Report(Linearizable(ops, o)))
				require.Empty(t, Report(Versions(ops)))
				require.Empty(t, Report(VideoStates(ops, o.StateChanges)))
			})
		})
	}
}

// A history whose last answer is one that cannot be must fail, whatever went
// before.
func TestWrongLastAnswerIsFound(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		ops := simulated(t, &Options{}, 14)
		highest := slices.MaxFunc(ops, func(a, b workload.Op) int { return int(a.Result.Version - b.Result.Version) }).Result
		if highest.Version == 0 {
			return // nothing was acknowledged
		}
		stale := get(highest.Reaction, highest.Version-1)
		stale.Key, stale.Call, stale.Return, stale.Client = ops[0].Key, math.MaxInt32, math.MaxInt32+1, 99
		ops = append(ops, workload.Op(stale))
		require.NotEmpty(t, Linearizable(ops, Options{}))
	})
}
