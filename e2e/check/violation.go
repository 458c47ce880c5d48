package check

import (
	"fmt"
	"slices"
	"strings"

	"likewise/deploy/local/workload"
)

// Rule is a promise that was broken.
type Rule string

// The rules.
const (
	// NotLinearizable: no order of a key's operations explains what they saw.
	NotLinearizable Rule = "linearizable"
	// Undecided: the search for such an order took too long. It proves nothing,
	// so it must not pass for success.
	Undecided Rule = "undecided"
	// VersionReused: one version was given to two states, or to two changes.
	VersionReused Rule = "version reused"
	// DoubleEffect: one idempotency key was answered with two results.
	DoubleEffect Rule = "double effect"
	// VersionDecreased: a later operation saw an earlier version.
	VersionDecreased Rule = "version decreased"
	// Drift: shown, stored and recounted numbers differ.
	Drift Rule = "drift"
	// NegativeCount: a count is below zero.
	NegativeCount Rule = "negative count"
	// MissingWrite: a count lacks a write that was acknowledged before its as-of.
	MissingWrite Rule = "missing write"
	// PhantomWrite: a count holds more than was ever sent.
	PhantomWrite Rule = "phantom write"
	// CountedTwice: somebody is counted as a like and as a dislike.
	CountedTwice Rule = "counted twice"
	// TokenIgnored: an answer lacks the write whose token was sent along, or is not
	// as of later than that write.
	TokenIgnored Rule = "token ignored"
	// TooStale: an answer was older than its caller allowed.
	TooStale Rule = "too stale"
	// FutureAsOf: an answer claims to hold what was not yet there.
	FutureAsOf Rule = "as-of in the future"
	// AsOfDecreased: a node gave an earlier as-of after a later one.
	AsOfDecreased Rule = "as-of decreased"
	// AcceptedWhileDisabled: a Set was carried out while its video took no reactions.
	AcceptedWhileDisabled Rule = "write accepted while the video was disabled"
	// RejectedWhileActive: a Set was refused as if its video took no reactions.
	RejectedWhileActive Rule = "write rejected while the video was active"
	// ChangedWhileDisabled: the counts of a video changed while it took no reactions.
	ChangedWhileDisabled Rule = "counts changed while the video was disabled"
	// LogGap: a slot's log lacks an offset, or has one twice.
	LogGap Rule = "gap in the log"
	// BadChange: a change does not follow from the changes before it.
	BadChange Rule = "change out of order"
	// RowsDiffer: the log does not lead to the reaction rows.
	RowsDiffer Rule = "rows differ from the log"
	// ShardsDiffer: the log does not lead to the counter shards.
	ShardsDiffer Rule = "shards differ from the log"
)

// Violation is one broken promise.
type Violation struct {
	Rule Rule
	// Subject is the key, the video or the slot.
	Subject string
	// Detail says what was found, and what it should have been.
	Detail string
	// Ops are the operations that show it, in the order of their calls.
	Ops []workload.Op
}

// String returns the violation in one line, and a line for each operation.
func (v Violation) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s: %s", v.Rule, v.Subject, v.Detail)
	for _, op := range v.Ops {
		fmt.Fprintf(&b, "\n    %s", op)
	}
	return b.String()
}

// Report joins violations into one text, empty if there are none.
func Report(violations []Violation) string {
	lines := make([]string, 0, len(violations))
	for _, v := range violations {
		lines = append(lines, v.String())
	}
	return strings.Join(lines, "\n")
}

// byKey splits a history, each part in the order of the calls. The keys come
// sorted, so that reports do not change from run to run.
func byKey(ops []workload.Op) ([]workload.Key, map[workload.Key][]workload.Op) {
	parts := map[workload.Key][]workload.Op{}
	for _, op := range ops {
		parts[op.Key] = append(parts[op.Key], op)
	}
	keys := make([]workload.Key, 0, len(parts))
	for key, part := range parts {
		keys = append(keys, key)
		slices.SortStableFunc(part, func(a, b workload.Op) int { return int(a.Call - b.Call) })
	}
	slices.SortFunc(keys, workload.Key.Compare)
	return keys, parts
}
