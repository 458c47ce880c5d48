package check

import (
	"likewise/deploy/local/workload"
	"likewise/storage"
)

// step returns what the register may be after an event.
func (m model) step(r register, e *event) []register {
	switch {
	case e.moment != noMoment:
		r.shut = e.moment == shuts
		r.done++
		return []register{r}
	case e.may:
		return m.maybe(r, e)
	}
	after := m.answer(r, e.Op)
	for i := range after {
		after[i].done++
	}
	return after
}

// maybe lets an operation that nobody knows of take effect, or never. One that
// changes nothing can as well come last, when all that is certain has happened:
// and then nobody will see what it does.
func (m model) maybe(r register, e *event) []register {
	if r.done == m.certain {
		return []register{r}
	}
	if e.Expected == nil && r.used[e.Desired] != e.rank {
		return nil // one that was called earlier will do, too
	}
	var changed []register
	for _, next := range m.answer(r, e.Op) {
		if next.reaction == r.reaction || m.isLate(next.version) {
			continue
		}
		if e.Expected == nil {
			next.used[e.Desired]++
		}
		changed = append(changed, next)
	}
	return changed
}

// isLate reports whether a version comes after all that anyone was told of. Where
// tombstones are swept, one may read version 0 after that.
func (m model) isLate(v version) bool { return v.base == 0 && v.n > m.told.last && !m.sweeps }

// answer returns what the register may be after op, given what op was told.
func (m model) answer(r register, op workload.Op) []register {
	after := m.apply(r, op)
	if m.sweeps && r.hasRow() && r.reaction == storage.None {
		r.version = version{} // the sweeper was here
		after = append(after, m.apply(r, op)...)
	}
	if m.bearsWitness(op) {
		for i := range after {
			after[i].witnessed++
		}
	}
	return after
}

func (m model) apply(r register, op workload.Op) []register {
	if op.Kind == workload.Get {
		return see(r, op.Result.Reaction, op.Result.Version)
	}
	if kept, ok := r.recall(op.IdempotencyKey); ok {
		return replay(r, kept, op)
	}
	if r.shut {
		return refuse(r, op)
	}
	yes, no := r.meets(op.Expected)
	switch op.Outcome {
	case workload.OK:
		return m.acknowledge(yes, op)
	case workload.VersionMismatch:
		var out []register
		for _, s := range no {
			out = append(out, see(s, op.Result.Reaction, op.Result.Version)...)
		}
		return out
	case workload.KeyReused: // it was not
		return nil
	case workload.VideoDisabled: // whether it may be is for VideoStates to say
		return []register{r}
	default:
		for _, s := range yes {
			no = append(no, m.carryOut(s, op)...)
		}
		return no
	}
}

// replay answers a Set whose idempotency key has kept a result.
func replay(r register, kept memo, op workload.Op) []register {
	same := kept.request == requestOf(op)
	switch {
	case op.Outcome == workload.Unknown, op.Outcome == workload.KeyReused && !same:
		return []register{r}
	case op.Outcome != workload.OK, !same:
		return nil
	case op.Result != workload.Result{Previous: kept.previous, Reaction: kept.desired, Version: op.Result.Version, Changed: kept.changed}:
		return nil
	default:
		return r.pin(kept.version, op.Result.Version)
	}
}

// refuse answers a Set of a video that takes none.
func refuse(r register, op workload.Op) []register {
	if op.Outcome == workload.Unknown || op.Outcome == workload.VideoDisabled {
		return []register{r}
	}
	return nil
}

// acknowledge carries out a Set that was told its result.
func (m model) acknowledge(registers []register, op workload.Op) []register {
	var out []register
	for _, r := range registers {
		told := op.Result
		if told.Previous != r.reaction || told.Reaction != op.Desired || told.Changed != (r.reaction != op.Desired) {
			continue
		}
		for _, next := range m.become(r, op) {
			for _, seen := range see(next, told.Reaction, told.Version) {
				out = append(out, m.keep(seen, r.reaction, op))
			}
		}
	}
	return out
}

// carryOut is acknowledge without a result to compare.
func (m model) carryOut(r register, op workload.Op) []register {
	next := m.become(r, op)
	for i := range next {
		next[i] = m.keep(next[i], r.reaction, op)
	}
	return next
}

// keep stores the result under the Set's idempotency key, if that is seen again.
func (m model) keep(r register, previous storage.Reaction, op workload.Op) register {
	if !m.repeated[op.IdempotencyKey] {
		return r
	}
	return r.remember(memo{
		key: op.IdempotencyKey, request: requestOf(op), previous: previous,
		version: r.version, changed: previous != op.Desired,
	})
}
