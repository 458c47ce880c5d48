package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// VideoStates checks what became of Sets while their video surely took reactions, or
// surely took none: since a change to that was answered, and until another one
// is called. None is carried out of those that came and were answered while it
// took none, but for a repeat under the idempotency key of an earlier one; and
// none is refused for the video's sake while it took some.
//
// What an answer cannot show, that a Set of before takes effect while a video
// takes none, is found by [Linearizable] with these changes among its Options,
// and by [DisabledVideoCounts].
func VideoStates(ops []workload.Op, changes []workload.StateChange) []Violation {
	shut, open := shutSpans(changes), openSpans(changes)
	first := firstCalls(ops)
	var violations []Violation
	for _, op := range ops {
		if op.Kind != workload.Set {
			continue
		}
		report := func(rule Rule, format string, s span) {
			violations = append(violations, Violation{
				Rule: rule, Subject: op.Key.String(), Detail: fmt.Sprintf(format, s.from, s), Ops: []workload.Op{op},
			})
		}
		if s, ok := holding(shut[op.Key.Video], op); ok && op.Outcome == workload.OK && first[nameOf(op)] >= s.from {
			report(AcceptedWhileDisabled, "the video was known to take none since %s, %s", s)
		}
		if s, ok := holding(open[op.Key.Video], op); ok && op.Outcome == workload.VideoDisabled {
			report(RejectedWhileActive, "the video was known to take some since %s, %s", s)
		}
	}
	return violations
}

// DisabledVideoCounts checks that all answers agree which are as of later than the moment
// from which a video surely took no reactions, and which came while it did not.
func DisabledVideoCounts(answers []workload.CountRead, changes []workload.StateChange) []Violation {
	type window struct {
		video storage.VideoID
		at    int
	}
	shut := shutSpans(changes)
	first := map[window]workload.CountRead{}
	var found worst
	for _, a := range successful(answers) {
		for i, s := range shut[a.Video] {
			if a.AsOf <= s.from || a.Return > s.to {
				continue
			}
			w := window{a.Video, i}
			known, ok := first[w]
			if !ok {
				first[w] = a
			} else if known.Shown != a.Shown {
				found.add(ChangedWhileDisabled, a, 0, "%s; %s had shown %s; it was known to take no reactions since %s, %s",
					a, known.Node, tally(known.Shown), s.from, s)
			}
		}
	}
	return found.violations()
}

// span is a stretch of time, its ends included.
type span struct{ from, to time.Duration }

const (
	everBefore = time.Duration(math.MinInt64)
	forever    = time.Duration(math.MaxInt64)
)

// String says when it ends.
func (s span) String() string {
	if s.to == forever {
		return "and still does"
	}
	return "until a change at " + s.to.String()
}

// holding returns the span in which an operation was called and answered, if any.
func holding(spans []span, op workload.Op) (span, bool) {
	for _, s := range spans {
		if op.Call >= s.from && op.Return <= s.to {
			return s, true
		}
	}
	return span{}, false
}

// nameOf names the request of a Set: one under an idempotency key is the same
// each time that it is sent.
type requestName struct {
	workload.Key
	idempotencyKey string
	call           time.Duration // of one without a key
	client         int
}

func nameOf(op workload.Op) requestName {
	if op.IdempotencyKey == "" {
		return requestName{Key: op.Key, call: op.Call, client: op.Client}
	}
	return requestName{Key: op.Key, idempotencyKey: op.IdempotencyKey}
}

// firstCalls returns when each request was first sent that may have been carried
// out.
func firstCalls(ops []workload.Op) map[requestName]time.Duration {
	first := map[requestName]time.Duration{}
	for _, op := range ops {
		if op.Kind != workload.Set || op.Outcome != workload.OK && op.Outcome != workload.Unknown {
			continue
		}
		if at, known := first[nameOf(op)]; !known || op.Call < at {
			first[nameOf(op)] = op.Call
		}
	}
	return first
}

// shutSpans returns when each video surely takes no reactions.
func shutSpans(changes []workload.StateChange) map[storage.VideoID][]span {
	return spansOf(changes, false)
}

// openSpans returns when each video surely takes reactions. One that nobody ever
// said anything of does, and is not among them.
func openSpans(changes []workload.StateChange) map[storage.VideoID][]span {
	return spansOf(changes, true)
}

func spansOf(changes []workload.StateChange, takes bool) map[storage.VideoID][]span { //nolint:revive // a state, and no flag
	byVideo := map[storage.VideoID][]workload.StateChange{}
	for _, c := range changes {
		if c.Outcome == workload.OK || c.Outcome == workload.Unknown {
			byVideo[c.Video] = append(byVideo[c.Video], c)
		}
	}
	spans := make(map[storage.VideoID][]span, len(byVideo))
	for video, of := range byVideo {
		slices.SortFunc(of, func(a, b workload.StateChange) int { return cmp.Compare(a.Call, b.Call) })
		if takes { // as it does from the beginning
			of = slices.Insert(of, 0, workload.StateChange{Active: true, Call: everBefore, Return: everBefore})
		}
		spans[video] = certain(of, takes)
	}
	return spans
}

// certain returns the stretches, in order and apart, in which a video is surely
// in a state: from when a change to it was answered up to when one to the other is
// called, if none to the other can have come into force in between.
func certain(changes []workload.StateChange, takes bool) []span { //nolint:revive // a state, and no flag
	ends := map[time.Duration]time.Duration{} // where a span begins that ends then
	for _, c := range changes {
		if c.Active != takes || c.Outcome != workload.OK {
			continue
		}
		s := span{c.Return, forever}
		for _, other := range changes {
			if other.Active != takes && (other.Outcome == workload.Unknown || other.Return >= c.Call) {
				s.to = min(s.to, other.Call)
			}
		}
		if begun, known := ends[s.to]; s.from < s.to && (!known || s.from < begun) {
			ends[s.to] = s.from
		}
	}
	var spans []span
	for _, end := range slices.Sorted(maps.Keys(ends)) {
		spans = append(spans, span{ends[end], end})
	}
	return spans
}
