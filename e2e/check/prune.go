package check

import "likewise/deploy/local/workload"

// This file prunes the linearizability search, which is exponential in the number of
// concurrent operations. Most rules rely on one fact: a key has each version at most once.
// So the version that an operation returns fixes the operation's position in the linearization.
// TestLinearizabilityCheckNeedsFewStepsForManyConcurrentWrites bounds the steps of the pruned search.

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

// observesVersion reports whether the version that op returned tells the search where op belongs in the order of
// operations. That is so for every returned version, with two exceptions. A Set that shares its idempotency key with
// another Set can be a retry, and a retry returns an old version. Version 0 is ambiguous if tombstones can be deleted,
// because each deletion resets the key to version 0.
func (m model) observesVersion(op workload.Op) bool {
	return op.HasResult() && !m.repeatedKeys[op.IdempotencyKey] && (op.Result.Version > 0 || !m.tombstonesSwept)
}

// allObserversLinearized reports whether the search has already placed every operation that returned the key's current
// version. Until then the search must not place a Set that changes the version. A key never returns to an old version,
// so the remaining operations could not be placed afterwards.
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

// stepOptionalSet returns the possible states after a Set with an unknown outcome (an [optionalSet]). To save time, the
// search places such a Set in only two kinds of positions. If the Set took effect, it goes where it makes a change that
// another operation could have seen. If the Set never took effect, it goes at the end of the order, and changes
// nothing.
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

// isUnobservable reports whether v is higher than every version that an operation returned. No operation can then have
// seen the key's state at version v, or any later state. The result is always false if tombstones can be deleted: a
// deletion resets the version to 0, so an operation can have seen a later state with a lower version.
func (m model) isUnobservable(v version) bool {
	return v.isKnown() && v.n > m.observed.highest && !m.tombstonesSwept
}

// dropRedundantReads speeds up the search by removing reads that cannot change the verdict. Of all reads that returned
// one version, it keeps two: the read that returned first, and the read that was called last. If both these reads are
// valid, the key had that version at some moment during each of the other reads, so the other reads are valid too.
func (m model) dropRedundantReads(ops []workload.Op) []workload.Op {
	// Both maps hold indexes into ops.
	firstReturn := map[workload.Result]int{}
	lastCall := map[workload.Result]int{}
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

// isPureRead reports whether op only reveals the key's state and changes nothing, as a Get does. That also holds for
// two kinds of Sets: a Set that was correctly rejected for a version mismatch, and an unconditional Set that requested
// the reaction that the user already had.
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
