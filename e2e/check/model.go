package check

import (
	"likewise/deploy/local/workload"
	"likewise/storage"
)

// model is the sequential specification of one user's reaction to one video. The model is nondeterministic:
// each method returns all states that are consistent with an operation's recorded outcome.
// An empty result means that the operation cannot be linearized at this point.
type model struct {
	tombstonesSwept bool

	// The remaining fields describe the whole history. The model uses them to prune the search.
	repeatedKeys   map[string]bool // idempotency keys that more than one Set uses
	observed       observedVersions
	requiredEvents int // number of events, not counting optional Sets
}

// step returns the possible states after an event.
func (m model) step(r register, e *event) []register {
	var states []register
	switch e.kind {
	case optionalSet:
		return m.stepOptionalSet(r, e)
	case disableVideo, enableVideo:
		r.videoDisabled = e.kind == disableVideo
		states = []register{r}
	case operation:
		states = m.stepOperation(r, e.Op)
	}

	for i := range states {
		states[i].requiredEvents++
	}
	return states
}

// stepOperation returns the possible states after op. If m.tombstonesSwept is set, the result also covers the case
// that the retention job deleted the key's tombstone just before op.
func (m model) stepOperation(r register, op workload.Op) []register {
	states := m.apply(r, op)
	if m.tombstonesSwept && r.hasRow() && r.reaction == storage.None {
		r.version = version{}
		states = append(states, m.apply(r, op)...)
	}

	if m.observesVersion(op) {
		for i := range states {
			states[i].observers++
		}
	}
	return states
}

// apply returns the states that op can lead to. Like the service, it checks the idempotency key first,
// then the video's state, and then the expected version.
func (m model) apply(r register, op workload.Op) []register {
	if op.Kind == workload.Get {
		return r.observe(op.Result)
	}

	if record, ok := r.findRecord(op.IdempotencyKey); ok {
		return applyRetry(r, record, op)
	}

	if r.videoDisabled {
		if op.Outcome == workload.Unknown || op.Outcome == workload.VideoDisabled {
			return []register{r}
		}
		return nil
	}

	match, mismatch := r.checkCondition(op.Expected)
	switch op.Outcome {
	case workload.OK:
		return m.applyAcknowledged(match, op)
	case workload.VersionMismatch:
		var states []register
		for _, state := range mismatch {
			states = append(states, state.observe(op.Result)...)
		}
		return states
	case workload.KeyReused: // impossible, because the idempotency key has no record
		return nil
	case workload.VideoDisabled: // VideoStates checks whether the rejection was correct
		return []register{r}
	default:
		return append(mismatch, m.applyUnknown(match, op)...)
	}
}

// applyRetry handles a Set whose idempotency key already has a record. The Set changes nothing.
// It must return the recorded result, or KeyReused if its arguments differ from the record's.
func applyRetry(r register, record idempotencyRecord, op workload.Op) []register {
	sameRequest := record.request == requestOf(op)
	switch {
	case op.Outcome == workload.Unknown, op.Outcome == workload.KeyReused && !sameRequest:
		return []register{r}
	case op.Outcome != workload.OK, !sameRequest:
		return nil
	case op.Result.Previous != record.previous, op.Result.Reaction != record.desired, op.Result.Changed != record.changed:
		return nil
	default:
		return r.unify(record.version, op.Result.Version)
	}
}

// applyAcknowledged applies an acknowledged Set to each of the key's possible states. It returns only the new states
// that agree with the result that the client received.
func (m model) applyAcknowledged(before []register, op workload.Op) []register {
	var after []register
	for _, r := range before {
		if op.Result.Previous != r.reaction || op.Result.Reaction != op.Desired || op.Result.Changed != (r.reaction != op.Desired) {
			continue
		}

		if written, ok := m.write(r, op); ok {
			for _, state := range written.observe(op.Result) {
				after = append(after, m.recordResult(state, r.reaction, op))
			}
		}
	}
	return after
}

// applyUnknown applies a Set with an unknown outcome to each state.
func (m model) applyUnknown(before []register, op workload.Op) []register {
	var after []register
	for _, r := range before {
		if written, ok := m.write(r, op); ok {
			after = append(after, m.recordResult(written, r.reaction, op))
		}
	}
	return after
}

// write applies the Set op to the state r, and returns the new state. It returns false if op cannot come next in the
// order of operations. That is so if another operation returned the current version and must therefore come before op.
// It is also so if op would create a version that another Set reported as its own.
func (m model) write(r register, op workload.Op) (register, bool) {
	switch {
	case r.reaction == op.Desired:
		return r, true
	case !m.allObserversLinearized(r):
		return r, false
	case !r.hasRow():
		return r.insertRow(op.Desired), true
	default:
		r = r.updateRow(op.Desired)
		return r, m.mayCreateVersion(r.version, op)
	}
}

// recordResult stores a Set's result under its idempotency key, so that the model can check retries against the
// result. It stores nothing if no other Set in the history uses that idempotency key.
func (m model) recordResult(r register, previous storage.Reaction, op workload.Op) register {
	if !m.repeatedKeys[op.IdempotencyKey] {
		return r
	}

	return r.withRecord(idempotencyRecord{
		key: op.IdempotencyKey, request: requestOf(op), previous: previous, version: r.version, changed: previous != op.Desired,
	})
}
