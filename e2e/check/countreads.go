package check

import (
	"cmp"
	"slices"
	"time"

	"likewise/deploy/local/workload"
	"likewise/storage"
)

// CountReads checks count reads against ops, which must contain every Set of the reads' videos.
// For each successful read:
//
//   - The counts reflect every Set that was acknowledged before the as-of.
//   - The counts reflect the Set whose consistency token the read sent. The as-of is later than that Set's call.
//   - The counts reflect no Set that was called after the read returned.
//   - No user is counted both as a like and as a dislike.
//   - The as-of is not later than the read's return.
//
// The counts may or may not reflect a concurrent Set, or a Set with an unknown outcome.
func CountReads(ops []workload.Op, reads []workload.CountRead) []Violation {
	violations := violationSet{}
	readsByVideo := map[storage.VideoID][]workload.CountRead{}
	for _, read := range successfulReads(reads) {
		readsByVideo[read.Video] = append(readsByVideo[read.Video], read)
		if read.AsOf > read.Return {
			violations.add(FutureAsOf, read, int64(read.AsOf-read.Return), "")
		}
		if write := read.TokenOf; write != nil && read.AsOf <= write.Call {
			violations.add(TokenIgnored, read, int64(write.Call-read.AsOf), "the request had the token of a Set that was called at %s", write.Call)
		}
	}

	intervals := reactionIntervalsByVideo(ops)
	for video, reads := range readsByVideo {
		slices.SortStableFunc(reads, func(a, b workload.CountRead) int { return cmp.Compare(a.AsOf, b.AsOf) })
		known := cmp.Or(intervals[video], &reactionIntervals{})
		checkBounds(known, storage.Like, reads, violations)
		checkBounds(known, storage.Dislike, reads, violations)
		checkCountedTwice(known, reads, violations)
	}

	return violations.sorted()
}

// checkBounds checks that each read's count of one reaction lies between the lowest and
// the highest count that the Sets allow. reads must be sorted by as-of.
func checkBounds(known *reactionIntervals, reaction storage.Reaction, reads []workload.CountRead, violations violationSet) {
	present, removed := known.countUsers(reaction, reads)
	for i, read := range reads {
		count := read.Shown.Likes
		noun := "likes"
		if reaction == storage.Dislike {
			count = read.Shown.Dislikes
			noun = "dislikes"
		}

		sent := countBefore(known.firstCalls[reaction], read.Return)
		lowest := present[i]
		highest := sent - removed[i]
		rule := MissingWrite
		note := ""

		// If the counts came with a Set's reply or were read with a Set's token, they must include that Set.
		// This holds even if the Set was acknowledged after the as-of.
		if write := cmp.Or(read.Includes, read.TokenOf); write != nil && known.raisesLowerBound(*write, reaction, read) {
			if count == lowest {
				rule = TokenIgnored
			}
			lowest++
			note = ", including the client's own write"
		}

		switch {
		case count < 0:
			violations.add(NegativeCount, read, -count, "")
		case count < lowest:
			violations.add(rule, read, lowest-count, "want at least %d %s%s", lowest, noun, note)
		case count > sent:
			violations.add(PhantomWrite, read, count-sent, "clients had sent only %d %s", sent, noun)
		case count > highest:
			violations.add(MissingWrite, read, count-highest, "want at most %d %s, because users had removed the others", highest, noun)
		}
	}
}

// checkCountedTwice finds reads in which the sum of likes and dislikes exceeds the number of users who had reacted.
func checkCountedTwice(known *reactionIntervals, reads []workload.CountRead, violations violationSet) {
	for _, read := range reads {
		if read.Shown.Likes > countBefore(known.firstCalls[storage.Like], read.Return) ||
			read.Shown.Dislikes > countBefore(known.firstCalls[storage.Dislike], read.Return) {
			continue // checkBounds reports this read as a PhantomWrite
		}

		total := read.Shown.Likes + read.Shown.Dislikes
		highest := countBefore(known.countableSince, read.Return)
		if total > highest {
			violations.add(CountedTwice, read, total-highest, "only %d users had reacted", highest)
		}
	}
}

// countBefore returns how many of the sorted times are earlier than t.
func countBefore(times []time.Duration, t time.Duration) int64 {
	n, _ := slices.BinarySearch(times, t)
	return int64(n)
}

// MaxStaleness checks that no read returned older counts than its request allowed. The age of the counts is the time
// from their as-of to the read's call. The check tolerates an extra age of [slack], because a correct node can exceed
// the limit slightly for two reasons. First, a node only estimates the database's clock. Second, on CockroachDB a node
// reports an earlier as-of, to allow for clock differences between the database's servers.
func MaxStaleness(reads []workload.CountRead, slack time.Duration) []Violation {
	violations := violationSet{}
	for _, read := range successfulReads(reads) {
		if age := read.Call - read.AsOf; read.MaxStaleness > 0 && age > read.MaxStaleness+slack {
			violations.add(TooStale, read, int64(age-read.MaxStaleness),
				"the counts were %s old, but the request allowed only %s", age, read.MaxStaleness)
		}
	}
	return violations.sorted()
}

// MonotonicAsOf checks that the as-of never decreases between successive reads of one video from one node. A node
// guarantees this only while the video stays in its cache. A restart empties the cache, so the caller must use a new
// CountRead.Node name after a restart. To avoid evictions, the test must read no more videos than the cache holds.
func MonotonicAsOf(reads []workload.CountRead) []Violation {
	type cacheEntry struct {
		node  string
		video storage.VideoID
	}
	partitions := map[cacheEntry][]workload.CountRead{}
	for _, read := range successfulReads(reads) {
		entry := cacheEntry{read.Node, read.Video}
		partitions[entry] = append(partitions[entry], read)
	}

	violations := violationSet{}
	for _, byCall := range partitions {
		slices.SortStableFunc(byCall, func(a, b workload.CountRead) int { return cmp.Compare(a.Call, b.Call) })
		byReturn := slices.Clone(byCall)
		slices.SortStableFunc(byReturn, func(a, b workload.CountRead) int { return cmp.Compare(a.Return, b.Return) })

		latest := workload.CountRead{AsOf: minTime} // has the latest as-of among the reads that have returned
		for _, read := range byCall {
			for len(byReturn) > 0 && byReturn[0].Return < read.Call {
				if byReturn[0].AsOf > latest.AsOf {
					latest = byReturn[0]
				}
				byReturn = byReturn[1:]
			}

			if read.AsOf < latest.AsOf {
				violations.add(AsOfDecreased, read, int64(latest.AsOf-read.AsOf),
					"the node had already returned counts as of %s to client %d", latest.AsOf, latest.Client)
			}
		}
	}

	return violations.sorted()
}
