package check

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// referenceRegister is a second, independent implementation of one key's state. Unlike the model,
// it is deterministic: it knows the database's clock, and applies each operation at one fixed instant.
type referenceRegister struct {
	reaction      storage.Reaction
	version       int64
	clock         int64 // the database's clock, which gives a new row its version
	records       map[string]storedResult
	videoDisabled bool
}

type storedResult struct {
	request
	result workload.Result
}

// drawHistory generates a valid history by running random operations on a referenceRegister.
// It stores the calls that disable and enable the video in o.StateChanges.
func drawHistory(t *rapid.T, o *Options, maxOps int) []workload.Op {
	ops := make([]workload.Op, rapid.IntRange(1, maxOps).Draw(t, "ops"))
	for i := range ops {
		ops[i] = drawOp(t)
		call := time.Duration(10 * i)
		early := rapid.IntRange(0, 25).Draw(t, "early")
		late := rapid.IntRange(0, 25).Draw(t, "late")
		ops[i].Call, ops[i].Return = call-time.Duration(early), call+time.Duration(late)
		ops[i].Client = i
	}
	disabled := drawStateChanges(t, o, len(ops))
	s := referenceRegister{records: map[string]storedResult{}}
	for i := range ops {
		s.clock += int64(rapid.IntRange(1, 3).Draw(t, "clock ticks"))
		if o.TombstonesSwept && s.reaction == storage.None && rapid.Bool().Draw(t, "sweep") {
			s.version = 0
		}
		s.videoDisabled = disabled(i)
		s.execute(t, &ops[i])
	}
	return ops
}

// drawStateChanges may disable the video between two operations, and may enable it again later.
// The returned function reports whether the video is disabled when the operation with a given index takes effect.
func drawStateChanges(t *rapid.T, o *Options, ops int) (disabled func(op int) bool) {
	from := rapid.IntRange(0, 2*ops).Draw(t, "disabled before")
	to := from + rapid.IntRange(0, ops).Draw(t, "disabled for")
	if from >= ops {
		return func(int) bool { return false }
	}
	change := func(before int, active bool) workload.StateChange {
		at := time.Duration(10*before - 5)
		return workload.StateChange{
			Video: "cat", Active: active, Outcome: workload.OK,
			Call:   at - time.Duration(rapid.IntRange(0, 15).Draw(t, "call lead")),
			Return: at + time.Duration(rapid.IntRange(0, 15).Draw(t, "return delay")),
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
		if rapid.Bool().Draw(t, "same reaction") { // most clients use an idempotency key for only one reaction
			op.IdempotencyKey += op.Desired.String()
		}
	}
	if rapid.IntRange(0, 3).Draw(t, "conditional") == 0 {
		expected := int64(rapid.IntRange(0, 9).Draw(t, "expected"))
		op.Expected = &expected
	}
	return op
}

// execute simulates sending op to the service over a network that randomly loses the request or the reply. It stores in
// op the outcome and the result that the client would see.
func (r *referenceRegister) execute(t *rapid.T, op *workload.Op) {
	delivery := rapid.IntRange(0, 4).Draw(t, "delivery")
	if delivery == 0 { // the request is lost, and the client may or may not know that
		op.Outcome = rapid.SampledFrom([]workload.Outcome{workload.Failed, workload.Unknown}).Draw(t, "outcome")
		return
	}
	op.Outcome, op.Result = r.apply(*op)
	if delivery == 1 { // the reply is lost
		op.Outcome, op.Return, op.Result = workload.Unknown, op.Call, workload.Result{}
	}
}

func (r *referenceRegister) apply(op workload.Op) (workload.Outcome, workload.Result) {
	state := workload.Result{Reaction: r.reaction, Version: r.version}
	if op.Kind == workload.Get {
		return workload.OK, state
	}
	if stored, ok := r.records[op.IdempotencyKey]; ok {
		if stored.request != requestOf(op) {
			return workload.KeyReused, workload.Result{}
		}
		return workload.OK, stored.result
	}
	if r.videoDisabled {
		return workload.VideoDisabled, workload.Result{}
	}
	if op.Expected != nil && !r.matches(*op.Expected) {
		return workload.VersionMismatch, state
	}
	result := workload.Result{Previous: r.reaction, Reaction: op.Desired, Changed: r.reaction != op.Desired}
	if result.Changed {
		r.version++
		if r.version == 1 {
			r.version = r.clock
		}
		r.clock = max(r.clock, r.version)
	}
	r.reaction, result.Version = op.Desired, r.version
	if op.IdempotencyKey != "" {
		r.records[op.IdempotencyKey] = storedResult{requestOf(op), result}
	}
	return workload.OK, result
}

func (r *referenceRegister) matches(expected int64) bool {
	if expected == 0 {
		return r.reaction == storage.None
	}
	return r.version == expected
}

func TestLinearizableAcceptsGeneratedHistories(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{"tombstones swept": {TombstonesSwept: true}, "tombstones kept": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rapid.Check(t, func(t *rapid.T) {
				o := o
				ops := drawHistory(t, &o, 14)
				require.Empty(t, Report(checkLinearizable(ops, o)))
				require.Empty(t, Report(VideoStates(ops, o.StateChanges)))
			})
		})
	}
}
