package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// Rule identifies the kind of a violation.
type Rule string

const (
	// NotLinearizable means that no sequential order of a key's operations produces their results.
	NotLinearizable Rule = "not linearizable"
	// Undecided means that the linearizability search timed out. The history may be
	// invalid, so a timeout counts as a violation.
	Undecided Rule = "undecided"
	// Drift means that a served or stored count differs from a recount of the reaction rows.
	Drift Rule = "drift"
	// NegativeCount means that a count is below zero.
	NegativeCount Rule = "negative count"
	// MissingWrite means that a count lacks a write that was acknowledged before the count's as-of.
	MissingWrite Rule = "missing write"
	// PhantomWrite means that a count includes more reactions than clients had sent.
	PhantomWrite Rule = "phantom write"
	// CountedTwice means that one user is counted both as a like and as a dislike.
	CountedTwice Rule = "counted twice"
	// TokenIgnored means that a read sent a write's consistency token, but its counts predate that write.
	TokenIgnored Rule = "token ignored"
	// TooStale means that counts were older than the request's maximum staleness.
	TooStale Rule = "too stale"
	// FutureAsOf means that a count's as-of is later than the time at which the client received the count.
	FutureAsOf Rule = "as-of in the future"
	// AsOfDecreased means that a node returned an earlier as-of than it had returned before.
	AsOfDecreased Rule = "as-of decreased"
	// AcceptedWhileDisabled means that the service applied a Set while the Set's video was disabled.
	AcceptedWhileDisabled Rule = "write accepted while the video was disabled"
	// RejectedWhileActive means that the service rejected a Set as "video disabled" while the video was active.
	RejectedWhileActive Rule = "write rejected while the video was active"
	// ChangedWhileDisabled means that a video's counts changed while the video was disabled.
	ChangedWhileDisabled Rule = "counts changed while the video was disabled"
	// LogGap means that a slot's change log skips or repeats an offset.
	LogGap Rule = "gap in the log"
	// BadChange means that an entry of the change log contradicts the previous entry for the same key.
	BadChange Rule = "change out of order"
	// RowsDiffer means that replaying the change log does not yield the stored reaction rows.
	RowsDiffer Rule = "rows differ from the log"
	// ShardsDiffer means that replaying the change log does not yield the stored counter shards.
	ShardsDiffer Rule = "shards differ from the log"
)

// Violation is evidence that an invariant does not hold.
type Violation struct {
	Rule Rule
	// Subject names the affected key, video or slot.
	Subject string
	// Detail describes the observed and the expected value.
	Detail string
	// Ops are the operations involved, in call order.
	Ops []workload.Op
}

// String formats the violation as one line, followed by one line for each operation.
func (v Violation) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s: %s", v.Rule, v.Subject, v.Detail)
	for _, op := range v.Ops {
		fmt.Fprintf(&b, "\n    %s", op)
	}
	return b.String()
}

// Report formats violations as one text. The text is empty if there are no violations.
func Report(violations []Violation) string {
	lines := make([]string, 0, len(violations))
	for _, v := range violations {
		lines = append(lines, v.String())
	}
	return strings.Join(lines, "\n")
}

// violationSet collects the violations of count reads. One bug usually makes thousands
// of reads wrong, so the set keeps only the largest error for each rule, video and node.
type violationSet map[violationKey]largestError

type violationKey struct {
	rule  Rule
	video storage.VideoID
	node  string
}

type largestError struct {
	detail string
	size   int64
	reads  int // number of reads with the same violationKey
}

// add records that a count read violates a rule. The parameter [size] says how wrong the read is: by how many reactions
// for a count, or by how many nanoseconds for a time. Only the largest error is kept for each rule, video and node. The
// parameters format and args are an optional explanation, as for fmt.Sprintf.
func (s violationSet) add(rule Rule, read workload.CountRead, size int64, format string, args ...any) {
	key := violationKey{rule, read.Video, read.Node}
	largest := s[key]
	if largest.reads == 0 || size > largest.size {
		largest.size = size
		largest.detail = read.String()
		if format != "" {
			largest.detail += "; " + fmt.Sprintf(format, args...)
		}
	}

	largest.reads++
	s[key] = largest
}

// sorted returns the violations, sorted by video, rule and node.
func (s violationSet) sorted() []Violation {
	keys := slices.SortedFunc(maps.Keys(s), func(a, b violationKey) int {
		return cmp.Or(cmp.Compare(a.video, b.video), cmp.Compare(a.rule, b.rule), cmp.Compare(a.node, b.node))
	})

	var violations []Violation
	for _, key := range keys {
		largest := s[key]
		if largest.reads > 1 {
			largest.detail += fmt.Sprintf(" (largest error of %d reads)", largest.reads)
		}
		violations = append(violations, Violation{Rule: key.rule, Subject: string(key.video), Detail: largest.detail})
	}
	return violations
}

func formatTally(t storage.Tally) string {
	return fmt.Sprintf("%d likes, %d dislikes", t.Likes, t.Dislikes)
}
