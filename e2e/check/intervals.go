package check

import (
	"cmp"
	"slices"
	"time"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// reactionIntervals summarizes the Sets of one video. [CountReads] derives from this
// summary the lowest and the highest count that a read may return.
type reactionIntervals struct {
	// firstCalls holds, for each reaction, the time at which each user first requested that reaction. The times are sorted.
	firstCalls [3][]time.Duration
	// countableSince holds the call time of each user's first like or dislike, sorted. A video's likes plus dislikes
	// must not exceed the number of entries that are earlier than the read's return.
	//
	// A user who has requested a like, a dislike and a removal gets a second entry, because a correct read can count
	// that user twice. After a removal, the user's next reaction can go to another counter shard. The read can then see
	// the old reaction in one shard and the new reaction in the other.
	countableSince []time.Duration
	// byUser holds, for each user, the periods in which that user's reaction is certain, in time order.
	byUser map[storage.UserID][]stableInterval
}

// stableInterval is an interval in which a user's reaction is certain. It begins when all
// earlier Sets of the user have been acknowledged, and ends when the user calls the next Set.
type stableInterval struct {
	interval
	reaction storage.Reaction
	// acknowledged is the time at which the client received the reply to the Set that wrote this interval's reaction.
	acknowledged time.Duration
	// requested[r] is true if the user sent a Set for the reaction r at any time before the interval.
	requested [3]bool
}

func reactionIntervalsByVideo(ops []workload.Op) map[storage.VideoID]*reactionIntervals {
	byVideo := map[storage.VideoID]*reactionIntervals{}
	keys, partitions := partitionByKey(ops)
	for _, key := range keys {
		if byVideo[key.Video] == nil {
			byVideo[key.Video] = &reactionIntervals{byUser: map[storage.UserID][]stableInterval{}}
		}
		changes := slices.DeleteFunc(mergeRetries(partitions[key]), func(op workload.Op) bool { return !mayHaveChanged(op) })
		byVideo[key.Video].addUser(key.User, changes)
	}

	for _, known := range byVideo {
		for _, times := range known.firstCalls {
			slices.Sort(times)
		}
		slices.Sort(known.countableSince)
	}
	return byVideo
}

// mayHaveChanged reports whether op is a Set that changed the reaction, or whose outcome is unknown.
func mayHaveChanged(op workload.Op) bool {
	return op.Kind == workload.Set && (op.Outcome == workload.Unknown || op.Outcome == workload.OK && op.Result.Changed)
}

// addUser records the Sets that may have changed one user's reaction. changes must be in call order.
func (ri *reactionIntervals) addUser(user storage.UserID, changes []workload.Op) {
	var requested [3]bool
	var newest workload.Op // the Set with the highest version so far
	allReturned := minTime // the time by which all Sets so far have returned

	for i, op := range changes {
		if !requested[op.Desired] {
			requested[op.Desired] = true
			ri.firstCalls[op.Desired] = append(ri.firstCalls[op.Desired], op.Call)
			isFirstReaction := op.Desired != storage.None && (!requested[storage.Like] || !requested[storage.Dislike])
			if isFirstReaction || requested == [3]bool{true, true, true} {
				ri.countableSince = append(ri.countableSince, op.Call)
			}
		}

		if op.Outcome == workload.Unknown {
			allReturned = maxTime // the Set may take effect at any later time, so no later interval is stable
			continue
		}

		allReturned = max(allReturned, op.Return)
		if op.Result.Version > newest.Result.Version {
			newest = op
		}

		nextCall := maxTime
		if i+1 < len(changes) {
			nextCall = changes[i+1].Call
		}
		if allReturned < nextCall {
			stable := stableInterval{interval{allReturned, nextCall}, newest.Result.Reaction, newest.Return, requested}
			ri.byUser[user] = append(ri.byUser[user], stable)
		}
	}
}

// countUsers counts, for each read, the users whose reaction was certain from the read's as-of until the read returned.
// present[i] is the number of such users who had the given reaction during reads[i]. removed[i] is the number of such
// users who had requested that reaction earlier, but did not have it during reads[i]. The reads must be sorted by
// as-of.
func (ri *reactionIntervals) countUsers(reaction storage.Reaction, reads []workload.CountRead) (present, removed []int64) {
	var with, without []interval
	for _, intervals := range ri.byUser {
		for _, stable := range intervals {
			if stable.reaction == reaction {
				with = append(with, stable.interval)
			} else if stable.requested[reaction] {
				without = append(without, stable.interval)
			}
		}
	}

	return countCovering(with, reads), countCovering(without, reads)
}

// countCovering returns a number for each read: how many of the intervals span the whole time from the read's as-of
// until the read returned. The reads must be sorted by as-of.
func countCovering(intervals []interval, reads []workload.CountRead) []int64 {
	slices.SortFunc(intervals, func(a, b interval) int { return cmp.Compare(a.from, b.from) })
	var ends []time.Duration // of the intervals that began before the current read's as-of; sorted
	counts := make([]int64, len(reads))
	for i, read := range reads {
		for len(intervals) > 0 && intervals[0].from < read.AsOf {
			position, _ := slices.BinarySearch(ends, intervals[0].to)
			ends = slices.Insert(ends, position, intervals[0].to)
			intervals = intervals[1:]
		}
		counts[i] = int64(len(ends)) - countBefore(ends, read.Return)
	}
	return counts
}

// raisesLowerBound reports whether a write adds 1 to the lowest count that a read may return. The caller passes a write
// that the read must reflect, such as the write whose consistency token the read sent. The result is true if the write
// set the given reaction, and the user certainly kept that reaction until the read returned. The result is false if the
// write was acknowledged before the read's as-of, because [reactionIntervals.countUsers] has already counted that
// write.
func (ri *reactionIntervals) raisesLowerBound(write workload.AckedWrite, reaction storage.Reaction, read workload.CountRead) bool {
	if write.Reaction != reaction || write.Key.Video != read.Video {
		return false
	}

	for _, stable := range ri.byUser[write.Key.User] {
		if stable.from == write.Return {
			return stable.acknowledged == write.Return && stable.reaction == reaction && stable.to >= read.Return && stable.from >= read.AsOf
		}
	}
	return false
}
