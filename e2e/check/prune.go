package check

import "likewise/deploy/local/workload"

// This file prunes the linearizability search, which is exponential in the number of
// concurrent operations. Most rules rely on one fact: a key has each version at most once.
// So the version that an operation returns fixes the operation's position in the linearization.
// With these rules, 3,000 operations by 36 clients on one key take under a second,
// even if half of the Sets have an unknown outcome. See BenchmarkLinearizable.

// observedVersions summarizes the versions that the operations of a history returned.
type observedVersions struct {
	observers map[int64]int  // number of operations that returned the version
	hasWriter map[int64]bool // whether an acknowledged Set reported that it created the version
	highest   int64
}

func (m model) observeVersions(ops []workload.Op) observedVersions {
	observed := observedVersions{observers: map[int64]int{}, hasWriter: map[int64]bool{}}
	for _, op := range ops {
		v := op.Result.Version
		if op.HasResult() {
			observed.highest = max(observed.highest, v)
		}
		if m.observesVersion(op) {
			observed.observers[v]++
			observed.hasWriter[v] = observed.hasWriter[v] || op.Result.Changed
		}
	}
	return observed
}

// observesVersion reports whether the version that op returned fixes op's position in the linearization.
// The result is false for a Set with a repeated idempotency key, because a retry returns an older, stored version.
// It is also false for version 0 if tombstones are deleted, because a key can then have version 0 more than once.
func (m model) observesVersion(op workload.Op) bool {
	return op.HasResult() && !m.repeatedKeys[op.IdempotencyKey] && (op.Result.Version > 0 || !m.tombstonesSwept)
}

// allObserversLinearized reports whether every operation that returned the register's current
// version has been linearized. Until then no Set may change the version, because a version never comes back.
func (m model) allObserversLinearized(r register) bool {
	if !r.version.isKnown() || r.version.n == 0 && m.tombstonesSwept {
		return true
	}
	return r.observers == m.observed.observers[r.version.n]
}

// mayCreateVersion reports whether op may be the Set that created version v. Only one Set creates each version. So if
// an acknowledged Set reported that it created v, a Set with an unknown outcome cannot have created v.
func (m model) mayCreateVersion(v version, op workload.Op) bool {
	return !v.isKnown() || m.observesVersion(op) || !m.observed.hasWriter[v.n]
}

// stepOptionalSet returns the possible states after an [optionalSet], which is a Set with an unknown outcome. While
// required events remain, the Set may come next only if it makes a change that another operation could observe. After
// the last required event, the Set is accepted without effect. That case models a Set that was never applied.
func (m model) stepOptionalSet(r register, e *event) []register {
	if r.requiredEvents == m.requiredEvents {
		return []register{r}
	}
	// Unconditional Sets that have an unknown outcome and request the same reaction are interchangeable. So the
	// search tries such Sets only in call order.
	if e.Expected == nil && r.optionalSets[e.Desired] != e.rank {
		return nil
	}
	var states []register
	for _, next := range m.stepOperation(r, e.Op) {
		if next.reaction == r.reaction || m.isUnobservable(next.version) {
			continue
		}
		if e.Expected == nil {
			next.optionalSets[e.Desired]++
		}
		states = append(states, next)
	}
	return states
}

// isUnobservable reports whether version v is higher than every version that the history's operations returned. No
// operation can then have seen v or a later state of the key. The result is always false if tombstones may be
// deleted, because an operation could then see a later state with version 0.
func (m model) isUnobservable(v version) bool {
	return v.isKnown() && v.n > m.observed.highest && !m.tombstonesSwept
}

// dropRedundantReads shortens the history. Of the read-only operations that returned the same version, it keeps two:
// the first to return and the last to be called. A key has each version during one unbroken time interval. If that
// interval overlaps the two kept reads, it also overlaps the dropped reads, so they cannot change the verdict.
func (m model) dropRedundantReads(ops []workload.Op) []workload.Op {
	firstReturn, lastCall := map[workload.Result]int{}, map[workload.Result]int{} // indexes into ops
	for i, op := range ops {
		if !m.isPureRead(op) {
			continue
		}
		if j, ok := firstReturn[stateOf(op)]; !ok || op.Return < ops[j].Return {
			firstReturn[stateOf(op)] = i
		}
		if j, ok := lastCall[stateOf(op)]; !ok || op.Call > ops[j].Call {
			lastCall[stateOf(op)] = i
		}
	}
	var kept []workload.Op
	for i, op := range ops {
		if !m.isPureRead(op) || firstReturn[stateOf(op)] == i || lastCall[stateOf(op)] == i {
			kept = append(kept, op)
		}
	}
	return kept
}

// isPureRead reports whether op is equivalent to a Get. A Set is equivalent to a Get if the
// service correctly rejected it for a version mismatch, or if it is an unconditional no-op.
func (m model) isPureRead(op workload.Op) bool {
	switch {
	case !m.observesVersion(op):
		return false
	case op.Kind == workload.Get:
		return true
	case op.Outcome == workload.VersionMismatch:
		return op.Expected != nil && *op.Expected > 0 && *op.Expected != op.Result.Version
	default:
		return op.Expected == nil && !op.Result.Changed && op.Result.Previous == op.Desired && op.Result.Reaction == op.Desired
	}
}

// stateOf returns only the reaction and the version of op's result.
func stateOf(op workload.Op) workload.Result {
	return workload.Result{Reaction: op.Result.Reaction, Version: op.Result.Version}
}
