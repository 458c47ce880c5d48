package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// VideoStates checks that the service accepts or rejects each Set according to whether the video is active or disabled.
// It checks only Sets during which the video's state was certain. A state is certain from the reply to the admin call
// that set it, until the administrator sends a call that sets the opposite state.
//
//   - A disabled video accepts no Set, except a retry of a Set from before the video was disabled.
//   - An active video rejects no Set as "video disabled".
//
// VideoStates skips a Set that was already in flight when its video was disabled. If such a Set changes a reaction
// after the video was disabled, the service has a bug. [DisabledVideoCounts] detects that bug, and so does
// [Linearizable] if Options.StateChanges is set.
func VideoStates(ops []workload.Op, changes []workload.StateChange) []Violation {
	disabled := disabledIntervals(changes)
	active := activeIntervals(changes)
	firstCalls := firstCallByRequest(ops)

	var violations []Violation
	for _, op := range ops {
		if op.Kind != workload.Set {
			continue
		}

		report := func(rule Rule, detail string) {
			violations = append(violations, Violation{Rule: rule, Subject: op.Key.String(), Detail: detail, Ops: []workload.Op{op}})
		}

		firstCall := firstCalls[requestIDOf(op)]
		if during, ok := enclosingInterval(disabled[op.Key.Video], op); ok && op.Outcome == workload.OK && firstCall >= during.from {
			report(AcceptedWhileDisabled, "the video was disabled "+during.String())
		}
		if during, ok := enclosingInterval(active[op.Key.Video], op); ok && op.Outcome == workload.VideoDisabled {
			report(RejectedWhileActive, "the video was active "+during.String())
		}
	}
	return violations
}

// DisabledVideoCounts checks that a video's counts do not change while the video is disabled. For each period in which
// the video is certainly disabled, it compares the reads whose as-of time and return time both lie in that period.
// These reads must all return the same counts.
func DisabledVideoCounts(reads []workload.CountRead, changes []workload.StateChange) []Violation {
	type videoInterval struct {
		video storage.VideoID
		interval
	}

	disabled := disabledIntervals(changes)
	firstReads := map[videoInterval]workload.CountRead{}
	violations := violationSet{}
	for _, read := range successfulReads(reads) {
		for _, during := range disabled[read.Video] {
			if read.AsOf <= during.from || read.Return > during.to {
				continue
			}

			key := videoInterval{read.Video, during}
			if first, ok := firstReads[key]; !ok {
				firstReads[key] = read
			} else if first.Shown != read.Shown {
				violations.add(ChangedWhileDisabled, read, 0,
					"%s had returned %s, and the video was disabled %s", first.Node, formatTally(first.Shown), during)
			}
		}
	}

	return violations.sorted()
}

// enclosingInterval returns the interval that contains both the call and the return of op.
func enclosingInterval(intervals []interval, op workload.Op) (interval, bool) {
	for _, i := range intervals {
		if op.Call >= i.from && op.Return <= i.to {
			return i, true
		}
	}
	return interval{}, false
}

// requestID identifies a Set together with its retries: Sets with the same idempotency key have the same requestID.
type requestID struct {
	workload.Key
	idempotencyKey string
	// If a Set has no idempotency key, its call time and its client number identify the Set.
	call   time.Duration
	client int
}

func requestIDOf(op workload.Op) requestID {
	if op.IdempotencyKey == "" {
		return requestID{Key: op.Key, call: op.Call, client: op.Client}
	}
	return requestID{Key: op.Key, idempotencyKey: op.IdempotencyKey}
}

// firstCallByRequest groups each Set with its retries, and returns the earliest call time in each group. It ignores
// attempts that certainly had no effect.
func firstCallByRequest(ops []workload.Op) map[requestID]time.Duration {
	firstCalls := map[requestID]time.Duration{}
	for _, op := range ops {
		if op.Kind != workload.Set || !mayHaveApplied(op) {
			continue
		}
		if first, ok := firstCalls[requestIDOf(op)]; !ok || op.Call < first {
			firstCalls[requestIDOf(op)] = op.Call
		}
	}
	return firstCalls
}

// disabledIntervals returns, for each video, the intervals in which the video is certainly disabled.
func disabledIntervals(changes []workload.StateChange) map[storage.VideoID][]interval {
	intervals := map[storage.VideoID][]interval{}
	for video, changes := range changesByVideo(changes) {
		intervals[video] = certainIntervals(changes, func(c workload.StateChange) bool { return !c.Active })
	}
	return intervals
}

// activeIntervals returns, for each video with a state change, the intervals in which the video is certainly active.
// Every video starts active.
func activeIntervals(changes []workload.StateChange) map[storage.VideoID][]interval {
	intervals := map[storage.VideoID][]interval{}
	for video, changes := range changesByVideo(changes) {
		changes = slices.Insert(changes, 0, workload.StateChange{Active: true, Call: minTime, Return: minTime, Outcome: workload.OK})
		intervals[video] = certainIntervals(changes, func(c workload.StateChange) bool { return c.Active })
	}
	return intervals
}

// changesByVideo returns each video's enable and disable calls, in call order. It omits calls that certainly failed.
func changesByVideo(changes []workload.StateChange) map[storage.VideoID][]workload.StateChange {
	byVideo := map[storage.VideoID][]workload.StateChange{}
	for _, c := range changes {
		if c.Outcome == workload.OK || c.Outcome == workload.Unknown {
			byVideo[c.Video] = append(byVideo[c.Video], c)
		}
	}

	for _, changes := range byVideo {
		slices.SortFunc(changes, func(a, b workload.StateChange) int { return cmp.Compare(a.Call, b.Call) })
	}
	return byVideo
}

// certainIntervals returns the periods in which one video is certainly in one state, either active or disabled. The
// function entersState must return true for the admin calls that set this state. A period begins when such a call is
// acknowledged. It ends when the administrator sends a call that could put the video into the other state. The periods
// are sorted and do not overlap.
func certainIntervals(changes []workload.StateChange, entersState func(workload.StateChange) bool) []interval {
	starts := map[time.Duration]time.Duration{} // the earliest start of an interval, by the interval's end
	for _, c := range changes {
		if !entersState(c) || c.Outcome != workload.OK {
			continue
		}

		end := maxTime
		for _, other := range changes {
			if !entersState(other) && (other.Outcome == workload.Unknown || other.Return >= c.Call) {
				end = min(end, other.Call)
			}
		}

		if start, ok := starts[end]; c.Return < end && (!ok || c.Return < start) {
			starts[end] = c.Return
		}
	}

	var intervals []interval
	for _, end := range slices.Sorted(maps.Keys(starts)) {
		intervals = append(intervals, interval{starts[end], end})
	}
	return intervals
}

// String formats the interval for a violation's detail, such as "from 1s to 2s".
func (i interval) String() string {
	from := i.from.String()
	if i.from == minTime {
		from = "the start"
	}

	to := i.to.String()
	if i.to == maxTime {
		to = "the end"
	}

	return fmt.Sprintf("from %s to %s", from, to)
}
