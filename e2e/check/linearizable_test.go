package check

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

const (
	none    = storage.None
	like    = storage.Like
	dislike = storage.Dislike
)

// opBuilder builds an operation for a test history. The function [at] completes it with a key, a call time and a return
// time.
type opBuilder workload.Op

// at returns an operation with the given call and return times, for the video "cat" and the user "alice". It also
// uses the call time as the client number.
func at(call, ret time.Duration, b opBuilder) workload.Op {
	op := workload.Op(b)
	op.Key = workload.Key{Video: "cat", User: "alice"}
	op.Call, op.Return, op.Client = call, ret, int(call)
	return op
}

// set begins to build a Set operation for a test history. The Set's outcome is Unknown until a method such as
// [opBuilder.changed] replaces it.
func set(desired storage.Reaction) opBuilder {
	return opBuilder{Kind: workload.Set, Desired: desired, Outcome: workload.Unknown}
}

func get(r storage.Reaction, version int64) opBuilder {
	return opBuilder{Kind: workload.Get, Result: workload.Result{Reaction: r, Version: version}}
}

// changed marks the Set as acknowledged. The Set's result says that it replaced the reaction [previous], and created
// the given version.
func (o opBuilder) changed(previous storage.Reaction, version int64) opBuilder {
	o.Outcome, o.Result = workload.OK, workload.Result{Previous: previous, Reaction: o.Desired, Version: version, Changed: true}
	return o
}

// unchanged marks the Set as acknowledged. The Set's result says that the user already had the requested reaction, at
// the given version.
func (o opBuilder) unchanged(version int64) opBuilder {
	o.Outcome, o.Result = workload.OK, workload.Result{Previous: o.Desired, Reaction: o.Desired, Version: version, Changed: false}
	return o
}

// mismatched marks the Set as rejected for a version mismatch. The error reports the given reaction and version as the
// key's current state.
func (o opBuilder) mismatched(current storage.Reaction, version int64) opBuilder {
	o.Outcome, o.Result = workload.VersionMismatch, workload.Result{Reaction: current, Version: version}
	return o
}

func (o opBuilder) failed() opBuilder {
	o.Outcome = workload.Failed
	return o
}

func (o opBuilder) expecting(version int64) opBuilder {
	o.Expected = &version
	return o
}

func (o opBuilder) withKey(key string) opBuilder {
	o.IdempotencyKey = key
	return o
}

// sequential returns a history in which each operation returns before the next one is called.
func sequential(builders ...opBuilder) []workload.Op {
	ops := make([]workload.Op, len(builders))
	for i, op := range builders {
		ops[i] = at(time.Duration(10*i), time.Duration(10*i+5), op)
	}
	return ops
}

// checkLinearizable is [Linearizable] without a timeout, so that a slow machine cannot fail a test.
func checkLinearizable(ops []workload.Op, o Options) []Violation {
	o.Timeout = 24 * time.Hour
	return Linearizable(ops, o)
}

func TestLinearizableAcceptsValidHistories(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		options Options
		ops     []workload.Op
	}{
		"empty history": {},
		"every transition in sequence": {ops: sequential(
			get(none, 0), set(none).unchanged(0), set(like).changed(none, 7), set(like).unchanged(7),
			set(dislike).changed(like, 8), get(dislike, 8), set(none).changed(dislike, 9), get(none, 9),
			set(none).unchanged(9), set(like).changed(none, 10),
		)},
		"concurrent writers in either order": {ops: []workload.Op{
			at(0, 100, set(like).changed(dislike, 4)),
			at(0, 100, set(dislike).changed(none, 3)),
			at(10, 20, get(none, 0)),
			at(110, 120, get(like, 4)),
		}},
		"unknown Set took effect":       {ops: sequential(set(like), get(like, 41), set(none).changed(like, 42))},
		"unknown Set never took effect": {ops: sequential(set(like), get(none, 0), set(dislike).changed(none, 3))},
		"unknown Set took effect after later operations": {ops: sequential(
			set(dislike), get(none, 0), set(like).changed(none, 5), get(like, 5), get(dislike, 6), set(like).changed(dislike, 7),
		)},
		"two unknown Sets took effect in call order":      {ops: sequential(set(like), set(dislike), get(dislike, 10), set(none).changed(dislike, 11))},
		"two unknown Sets took effect in reverse order":   {ops: sequential(set(like), set(dislike), get(like, 10), get(like, 10))},
		"only the second of two unknown Sets took effect": {ops: sequential(set(like), set(dislike), get(dislike, 1))},
		"failed Set had no effect":                        {ops: sequential(set(like).failed(), get(none, 0))},
		"expected version matches": {ops: sequential(
			set(like).expecting(0).changed(none, 3), set(dislike).expecting(3).changed(like, 4),
			set(none).changed(dislike, 5), set(like).expecting(0).changed(none, 6), set(like).expecting(6).unchanged(6),
		)},
		"expected version matches a tombstone": {ops: sequential(
			set(like).changed(none, 3), set(none).changed(like, 4), set(like).expecting(4).changed(none, 5),
		)},
		"expected version does not match": {ops: sequential(
			set(like).expecting(9).mismatched(none, 0), set(like).changed(none, 3), set(dislike).expecting(0).mismatched(like, 3),
			set(dislike).expecting(2).mismatched(like, 3), get(like, 3),
		)},
		"expected version was created by an unknown Set": {ops: sequential(
			set(like), set(dislike).expecting(12).changed(like, 13), get(dislike, 13),
		)},
		"unknown Set with a wrong expected version had no effect": {ops: sequential(
			set(like).changed(none, 3), set(dislike).expecting(2), get(like, 3), get(like, 3),
		)},
		"unknown Set expected the version of another unknown Set": {ops: sequential(
			set(like), set(dislike).expecting(12), get(dislike, 13),
		)},
		"retry returns the original result": {ops: sequential(
			set(like).withKey("k").changed(none, 3), set(none).changed(like, 4),
			set(like).withKey("k").changed(none, 3), get(none, 4),
		)},
		"retry of an unknown Set that took effect": {ops: sequential(
			set(like).withKey("k"), set(none).changed(like, 4), set(like).withKey("k").changed(none, 3), get(none, 4),
		)},
		"retry of an unknown Set that had no effect": {ops: sequential(
			set(like).withKey("k"), set(dislike).changed(none, 4), set(like).withKey("k").changed(dislike, 5), get(like, 5),
		)},
		"retry of a no-op": {ops: sequential(
			set(like).changed(none, 3), set(like).withKey("k").unchanged(3), set(none).changed(like, 4),
			set(like).withKey("k").unchanged(3), get(none, 4),
		)},
		"retry succeeds after a version mismatch": {ops: sequential(
			set(like).expecting(3).withKey("k").mismatched(none, 0), set(dislike).changed(none, 3),
			set(like).expecting(3).withKey("k").changed(dislike, 4),
		)},
		"concurrent retries return the same result": {ops: []workload.Op{
			at(0, 100, set(like).withKey("other").changed(none, 1)),
			at(0, 100, set(like).withKey("other").changed(none, 1)),
			at(110, 120, get(like, 1)),
		}},
		"Get returns version 0 after a sweep": {Options{TombstonesSwept: true}, sequential(
			set(like).changed(none, 3), set(none).changed(like, 4), get(none, 4), get(none, 0),
			set(like).changed(none, 9), get(like, 9),
		)},
		"Set inserts a new row after an unobserved sweep": {Options{TombstonesSwept: true}, sequential(
			set(like).changed(none, 3), set(none).changed(like, 4), set(like).changed(none, 9),
		)},
		"sweep between unknown Sets": {Options{TombstonesSwept: true}, sequential(
			set(like), set(none), get(none, 0), set(dislike), get(dislike, 30), set(like).changed(dislike, 31),
		)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Empty(t, Report(checkLinearizable(test.ops, test.options)))
		})
	}
}

func TestLinearizableRejectsAnomalies(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		options Options
		ops     []workload.Op
	}{
		"lost update": {ops: sequential(set(like).changed(none, 3), get(none, 0))},
		"lost update with an unknown Set in between": {ops: sequential(
			set(like).changed(none, 3), set(like), get(none, 0),
		)},
		"failed Set took effect":                   {ops: sequential(set(like).failed(), get(like, 1))},
		"rejected Set took effect":                 {ops: sequential(set(like).expecting(9).mismatched(none, 0), get(like, 1))},
		"Get returns a reaction that no Set wrote": {ops: sequential(set(like).changed(none, 3), get(dislike, 4))},
		"stale read":                               {ops: sequential(set(like).changed(none, 3), set(none).changed(like, 4), get(like, 3))},
		"stale read after a newer read":            {ops: sequential(set(like), get(like, 3), get(none, 0))},
		"Set returns a stale previous reaction":    {ops: sequential(set(like).changed(none, 3), set(dislike).changed(none, 4))},
		"change reported as a no-op":               {ops: sequential(set(like).unchanged(3))},
		"no-op reported as a change":               {ops: sequential(set(like).changed(none, 3), set(like).changed(like, 4))},
		"two changes have the same version":        {ops: sequential(set(like).changed(none, 3), set(dislike).changed(like, 3))},
		"one version has two reactions":            {ops: sequential(set(like), set(dislike), get(like, 3), get(dislike, 3))},
		"version skipped":                          {ops: sequential(set(like).changed(none, 3), set(dislike).changed(like, 5))},
		"version decreased":                        {ops: sequential(set(like).changed(none, 3), set(dislike).changed(like, 2))},
		"no-op with a new version":                 {ops: sequential(set(like).changed(none, 3), set(like).unchanged(4))},
		"reaction without a version":               {ops: sequential(set(like).changed(none, 0))},
		"unknown Set took effect twice": {ops: sequential(
			set(like), get(like, 5), set(none).changed(like, 6), get(like, 7),
		)},
		"unknown Set took effect without using a version": {ops: sequential(
			set(like), set(dislike).changed(none, 2), set(none).changed(like, 3),
		)},
		"retry took effect again": {ops: sequential(
			set(like).withKey("k").changed(none, 3), set(none).changed(like, 4), set(like).withKey("k").changed(none, 5),
		)},
		"retry of an unknown Set took effect again": {ops: sequential(
			set(like).withKey("k"), get(like, 3), set(none).changed(like, 4), set(like).withKey("k").changed(none, 5),
		)},
		"retry took effect again but returned the original result": {ops: sequential(
			set(like).withKey("k").changed(none, 3), set(none).changed(like, 4),
			set(like).withKey("k").changed(none, 3), get(like, 5),
		)},
		"concurrent retries return different results": {ops: []workload.Op{
			at(0, 100, set(like).withKey("k").changed(none, 1)),
			at(0, 100, set(like).withKey("k").unchanged(1)),
		}},
		"one idempotency key accepted for two reactions": {ops: sequential(
			set(like).withKey("k").changed(none, 3), set(dislike).withKey("k").changed(like, 4),
		)},
		"wrong expected version accepted":                        {ops: sequential(set(like).changed(none, 3), set(none).expecting(2).changed(like, 4))},
		"matching expected version rejected":                     {ops: sequential(set(like).changed(none, 3), set(none).expecting(3).mismatched(like, 3))},
		"version mismatch returns the wrong reaction":            {ops: sequential(set(like).changed(none, 3), set(none).expecting(2).mismatched(dislike, 3))},
		"version mismatch for an unconditional Set":              {ops: sequential(set(like).mismatched(none, 0))},
		"expected version 0 accepted although a reaction exists": {ops: sequential(set(like).changed(none, 3), set(dislike).expecting(0).changed(like, 4))},
		"tombstone lost without a sweep":                         {ops: sequential(set(like).changed(none, 3), set(none).changed(like, 4), get(none, 0))},
		"new row below an old version": {Options{TombstonesSwept: true}, sequential(
			set(like).changed(none, 3), set(none).changed(like, 4), get(none, 0), set(like).changed(none, 4),
		)},
		"sweeper deleted a like": {Options{TombstonesSwept: true}, sequential(set(like).changed(none, 3), get(none, 0))},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			violations := checkLinearizable(test.ops, test.options)
			require.Len(t, violations, 1, "want one violation for each key")
			require.Equal(t, NotLinearizable, violations[0].Rule, Report(violations))
			require.Equal(t, "(cat, alice)", violations[0].Subject)
			require.NotEmpty(t, violations[0].Ops)
		})
	}
}

func TestLinearizableReportsFirstWrongResult(t *testing.T) {
	t.Parallel()
	ops := sequential(set(like).changed(none, 3), get(none, 0), set(dislike).changed(like, 4), get(dislike, 4))
	violations := checkLinearizable(ops, Options{})
	require.Equal(t, `not linearizable: (cat, alice): no order of the first 2 operations produces the result that client 10 received at 15ns; the latest operations are
    client 0, 0s to 5ns: Set LIKE → LIKE at version 3, was NONE
    client 10, 10ns to 15ns: Get → NONE at version 0`, Report(violations))
}

func TestLinearizableChecksKeysIndependently(t *testing.T) {
	t.Parallel()
	ops := sequential(set(like).changed(none, 3), set(like).changed(none, 4), get(none, 0), get(none, 0))
	ops[1].Key.User = "bob"
	ops[2].Key.User = "bob"
	ops[3].Key.Video = "dog"
	violations := checkLinearizable(ops, Options{})
	require.Len(t, violations, 1)
	require.Equal(t, "(cat, bob)", violations[0].Subject)
}

func TestLinearizableAllowsTombstoneDeletionBeforeConditionalWrite(t *testing.T) {
	t.Parallel()
	ops := sequential(set(like).changed(none, 1), set(none).changed(like, 2), set(none).expecting(2).mismatched(none, 0))
	require.Empty(t, Report(checkLinearizable(ops, Options{TombstonesSwept: true})))
	require.NotEmpty(t, checkLinearizable(ops, Options{}))
}

// The search over this history is exponential, so it always times out. The timeout must count as a violation.
func TestLinearizableReportsTimeoutAsViolation(t *testing.T) {
	t.Parallel()
	var ops []workload.Op
	for i := range 40 { // each idempotency key has two different requests, so mergeRetries cannot simplify the history
		key := strconv.Itoa(i)
		ops = append(ops, at(0, 0, set(storage.Reaction(i%3)).withKey(key)), at(1, 1000, set(like).expecting(int64(i)).withKey(key)))
		ops[len(ops)-1].Outcome = workload.Unknown
	}
	ops = append(ops, at(1, 1000, get(like, 100_000)), at(2000, 2001, get(dislike, 1)))
	violations := Linearizable(ops, Options{Timeout: time.Millisecond})
	require.Len(t, violations, 1)
	require.Equal(t, Undecided, violations[0].Rule)
}
