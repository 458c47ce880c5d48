package check

import (
	"cmp"
	"fmt"
	"slices"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// Versions checks three rules for each key:
//
//   - Each version belongs to one reaction and to one change.
//   - All acknowledged Sets with the same idempotency key return the same result.
//   - An operation returns no lower version than an operation that returned before its call.
//
// As an exception to the last rule, an operation may always return "no reaction" with version 0. A key goes back to
// that state when the retention job deletes the tombstone of a removed reaction.
func Versions(ops []workload.Op) []Violation {
	var violations []Violation
	keys, partitions := partitionByKey(ops)
	for _, key := range keys {
		repeatedKeys := repeatedIdempotencyKeys(partitions[key])
		withResult := slices.DeleteFunc(partitions[key], func(op workload.Op) bool { return !op.HasResult() })

		violations = append(violations, findReusedVersions(key, withResult)...)
		violations = append(violations, findDoubleEffects(key, withResult)...)
		violations = append(violations, findDecreasingVersions(key, withResult, repeatedKeys)...)
	}
	return violations
}

// findReusedVersions finds each version of a key that operations returned with two different reactions, or that two
// different Sets both claim to have created.
func findReusedVersions(key workload.Key, ops []workload.Op) []Violation {
	var violations []Violation
	report := func(detail string, ops ...workload.Op) {
		violations = append(violations, Violation{Rule: VersionReused, Subject: key.String(), Detail: detail, Ops: ops})
	}

	observers := map[int64]workload.Op{0: {}}
	writers := map[int64]workload.Op{}
	for _, op := range ops {
		v := op.Result.Version
		switch first, ok := observers[v]; {
		case !ok:
			observers[v] = op
		case first.Result.Reaction != op.Result.Reaction && v == 0:
			report(fmt.Sprintf("version 0 is %s, want %s", op.Result.Reaction, storage.None), op)
		case first.Result.Reaction != op.Result.Reaction:
			report(fmt.Sprintf("version %d is both %s and %s", v, first.Result.Reaction, op.Result.Reaction), first, op)
		}

		if !op.Result.Changed {
			continue
		}
		if first, ok := writers[v]; ok && !shareIdempotencyKey(first, op) {
			report(fmt.Sprintf("two changes have version %d", v), first, op)
		}
		writers[v] = op
	}
	return violations
}

func shareIdempotencyKey(a, b workload.Op) bool {
	return a.IdempotencyKey != "" && a.IdempotencyKey == b.IdempotencyKey
}

// findDoubleEffects finds acknowledged Sets that have the same idempotency key but different results.
func findDoubleEffects(key workload.Key, ops []workload.Op) []Violation {
	var violations []Violation
	latest := map[string]workload.Op{} // by idempotency key
	for _, op := range ops {
		if op.Kind == workload.Get || op.IdempotencyKey == "" || op.Outcome != workload.OK {
			continue
		}

		if earlier, ok := latest[op.IdempotencyKey]; ok && earlier.Result != op.Result {
			violations = append(violations, Violation{
				Rule: DoubleEffect, Subject: key.String(),
				Detail: fmt.Sprintf("idempotency key %q has two different results", op.IdempotencyKey), Ops: []workload.Op{earlier, op},
			})
		}
		latest[op.IdempotencyKey] = op
	}
	return violations
}

// findDecreasingVersions finds operations that returned a lower version than an operation that had already returned.
// It skips Sets with a repeated idempotency key, because a retry returns the version of the original Set.
// ops must be in call order.
func findDecreasingVersions(key workload.Key, ops []workload.Op, repeatedKeys map[string]bool) []Violation {
	byReturn := slices.Clone(ops)
	slices.SortStableFunc(byReturn, func(a, b workload.Op) int { return cmp.Compare(a.Return, b.Return) })

	var violations []Violation
	var highest workload.Op // has the highest version among the operations that have returned
	for _, op := range ops {
		for len(byReturn) > 0 && byReturn[0].Return < op.Call {
			if byReturn[0].Result.Version > highest.Result.Version {
				highest = byReturn[0]
			}
			byReturn = byReturn[1:]
		}

		if !repeatedKeys[op.IdempotencyKey] && !mayFollowVersion(op.Result, highest.Result.Version) {
			violations = append(violations, Violation{
				Rule: VersionDecreased, Subject: key.String(),
				Detail: fmt.Sprintf("version %d follows version %d", op.Result.Version, highest.Result.Version), Ops: []workload.Op{highest, op},
			})
		}
	}
	return violations
}

// mayFollowVersion reports whether an operation may return result once another operation has returned the given version.
func mayFollowVersion(result workload.Result, earlier int64) bool {
	switch {
	case result.Version == 0 && result.Reaction == storage.None: // the sweeper may have deleted the tombstone
		return true
	case result.Changed && earlier > 0:
		return result.Version > earlier
	default:
		return result.Version >= earlier
	}
}
