package check

import (
	"likewise/deploy/local/workload"
)

// collapsed returns a history in which the Sets of one request under one
// idempotency key are one Set. They take effect once at most: after the first of
// their calls and, if any was answered, before the first of these answers; and all
// are told the same. Where more than that was told, such as a refusal, or two
// different results, they stay as they are.
func collapsed(ops []workload.Op) []workload.Op {
	groups := map[string]*group{}
	for i, op := range ops {
		if op.Kind != workload.Set || op.IdempotencyKey == "" || op.Outcome == workload.Failed {
			continue
		}
		g := groups[op.IdempotencyKey]
		if g == nil {
			groups[op.IdempotencyKey] = &group{at: i, one: op, simple: op.Outcome == workload.OK || op.Outcome == workload.Unknown}
			continue
		}
		g.add(op)
	}
	var kept []workload.Op
	for i, op := range ops {
		g := groups[op.IdempotencyKey]
		switch {
		case op.Kind != workload.Set || g == nil || !g.simple || op.Outcome == workload.Failed:
			kept = append(kept, op)
		case g.at == i:
			kept = append(kept, g.one)
		}
	}
	return kept
}

// group is the Sets under one idempotency key.
type group struct {
	at     int         // of the first
	one    workload.Op // what they amount to
	simple bool
}

// add takes one that was called later.
func (g *group) add(op workload.Op) {
	switch {
	case requestOf(op) != requestOf(g.one), op.Outcome != workload.OK && op.Outcome != workload.Unknown:
		g.simple = false
	case op.Outcome == workload.Unknown:
	case g.one.Outcome == workload.Unknown:
		g.one.Outcome, g.one.Result, g.one.Return = workload.OK, op.Result, op.Return
	case g.one.Result != op.Result:
		g.simple = false
	default:
		g.one.Return = min(g.one.Return, op.Return)
	}
}
