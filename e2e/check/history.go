package check

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"likewise/deploy/local/workload"
)

// interval is a range of a history's time. It includes both ends.
type interval struct{ from, to time.Duration }

// minTime and maxTime are the ends of unbounded intervals.
const (
	minTime = time.Duration(math.MinInt64)
	maxTime = time.Duration(math.MaxInt64)
)

// partitionByKey splits a history by key, and sorts each partition by call time.
// It also returns the keys in sorted order, so that reports are deterministic.
func partitionByKey(ops []workload.Op) ([]workload.Key, map[workload.Key][]workload.Op) {
	partitions := map[workload.Key][]workload.Op{}
	for _, op := range ops {
		partitions[op.Key] = append(partitions[op.Key], op)
	}

	for _, partition := range partitions {
		slices.SortStableFunc(partition, func(a, b workload.Op) int { return cmp.Compare(a.Call, b.Call) })
	}
	return slices.SortedFunc(maps.Keys(partitions), workload.Key.Compare), partitions
}

// repeatedIdempotencyKeys returns the idempotency keys that occur in more than one Set.
// An idempotency key that occurs only once cannot affect any result.
func repeatedIdempotencyKeys(ops []workload.Op) map[string]bool {
	seen := map[string]bool{}
	repeated := map[string]bool{}
	for _, op := range ops {
		if op.Kind != workload.Set || op.IdempotencyKey == "" {
			continue
		}

		if seen[op.IdempotencyKey] {
			repeated[op.IdempotencyKey] = true
		}
		seen[op.IdempotencyKey] = true
	}
	return repeated
}

// mergeRetries replaces Sets that have the same idempotency key and the same arguments with one Set.
// Such Sets take effect at most once, between their first call and their first acknowledgement.
// Sets stay separate if the service rejected one of them, or if their results differ.
// ops must belong to one key, and be in call order.
func mergeRetries(ops []workload.Op) []workload.Op {
	groups := map[string]*retryGroup{}
	for i, op := range ops {
		if op.Kind != workload.Set || op.IdempotencyKey == "" || op.Outcome == workload.Failed {
			continue
		}

		if group, ok := groups[op.IdempotencyKey]; ok {
			group.add(op)
		} else {
			groups[op.IdempotencyKey] = &retryGroup{firstIndex: i, merged: op, mergeable: mayHaveApplied(op)}
		}
	}

	var merged []workload.Op
	for i, op := range ops {
		group := groups[op.IdempotencyKey]
		switch {
		case op.Kind != workload.Set || group == nil || !group.mergeable || op.Outcome == workload.Failed:
			merged = append(merged, op)
		case group.firstIndex == i:
			merged = append(merged, group.merged)
		}
	}
	return merged
}

// retryGroup accumulates the Sets that have the same idempotency key.
type retryGroup struct {
	firstIndex int         // position of the group's first Set in the history
	merged     workload.Op // one Set that is equivalent to the group, if mergeable is true
	mergeable  bool
}

// add merges a later Set into the group.
func (g *retryGroup) add(op workload.Op) {
	switch {
	case requestOf(op) != requestOf(g.merged), !mayHaveApplied(op):
		g.mergeable = false
	case op.Outcome == workload.Unknown: // a retry without a reply adds no information
	case g.merged.Outcome == workload.Unknown:
		g.merged.Outcome = workload.OK
		g.merged.Result = op.Result
		g.merged.Return = op.Return
	case g.merged.Result != op.Result:
		g.mergeable = false
	default:
		g.merged.Return = min(g.merged.Return, op.Return)
	}
}

// mayHaveApplied reports whether op was acknowledged or has an unknown outcome.
func mayHaveApplied(op workload.Op) bool {
	return op.Outcome == workload.OK || op.Outcome == workload.Unknown
}

// successfulReads returns the count reads that did not fail.
func successfulReads(reads []workload.CountRead) []workload.CountRead {
	return slices.DeleteFunc(slices.Clone(reads), func(r workload.CountRead) bool { return r.Outcome != workload.OK })
}
