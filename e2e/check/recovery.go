package check

import (
	"cmp"
	"slices"
	"time"

	"likewise/deploy/local/workload"
)

// OpSample holds the timing and the success of one operation. Recovery times are computed from samples.
type OpSample struct {
	Client int
	Region string       // the region that the client sent the operation to
	Key    workload.Key // a count read sets only Key.Video
	// Call and Return are the times since the history began.
	Call, Return time.Duration
	// Served is true if the service acknowledged or rejected the operation.
	// It is false if the operation failed or has an unknown outcome.
	Served bool
}

// Samples returns a sample for each Set, Get and count read, with two exceptions. It omits a failed count read that a
// node was allowed to refuse (see [workload.CountRead.MustSucceed]). It also omits the counts in replies to Sets.
func Samples(ops []workload.Op, reads []workload.CountRead) []OpSample {
	samples := make([]OpSample, 0, len(ops)+len(reads))
	for _, op := range ops {
		samples = append(samples, OpSample{
			Client: op.Client, Region: op.Region, Key: op.Key, Call: op.Call, Return: op.Return, Served: op.Outcome.Served(),
		})
	}

	for _, r := range reads {
		if !r.InSetReply && (r.Outcome == workload.OK || r.MustSucceed()) {
			samples = append(samples, OpSample{
				Client: r.Client, Region: r.Region, Key: workload.Key{Video: r.Video}, Call: r.Call, Return: r.Return, Served: r.Outcome == workload.OK,
			})
		}
	}
	return samples
}

// FailoverTime returns the time from a fault's injection until the service first served
// an operation that was called after the injection. It returns false if the service served no such operation.
// Pass only the samples that the fault affects, such as the writes to a killed node's slots.
func FailoverTime(samples []OpSample, injected time.Duration) (time.Duration, bool) {
	var firstReturn time.Duration
	found := false
	for _, s := range samples {
		if s.Served && s.Call >= injected && (!found || s.Return < firstReturn) {
			firstReturn = s.Return
			found = true
		}
	}
	return max(0, firstReturn-injected), found
}

// RecoveryTime returns the time from the end of a fault until the cluster recovered. The cluster has recovered once
// every region has served an operation that was called after the fault ended. If any operation then fails within
// stablePeriod, even one that was called during the fault, the recovery does not count. Every region must then serve an
// operation that was called after that failure.
//
// The second result is false if the cluster never recovers. It is also false if the samples end before the cluster has
// been free of failures for a whole stablePeriod.
func RecoveryTime(samples []OpSample, faultEnd, stablePeriod time.Duration, regions ...string) (time.Duration, bool) {
	samples = sortedByReturn(samples)
	for since := faultEnd; ; {
		recovered, ok := allRegionsServed(samples, since, regions)
		if !ok {
			return 0, false
		}

		failedAt, failed := lastFailure(samples, recovered, recovered+stablePeriod)
		if !failed {
			return recovered - faultEnd, len(samples) > 0 && samples[len(samples)-1].Return >= recovered+stablePeriod
		}
		since = failedAt
	}
}

// allRegionsServed returns the earliest time by which every region had served an operation
// that was called at or after since. samples must be sorted by return time.
func allRegionsServed(samples []OpSample, since time.Duration, regions []string) (time.Duration, bool) {
	pending := make(map[string]bool, len(regions))
	for _, region := range regions {
		pending[region] = true
	}

	at := since
	for _, s := range samples {
		if len(pending) == 0 {
			break
		}
		if s.Served && s.Call >= since && pending[s.Region] {
			delete(pending, s.Region)
			at = s.Return
		}
	}
	return at, len(pending) == 0
}

// lastFailure returns the latest time in (from, to] at which an operation failed. samples must be sorted by return time.
func lastFailure(samples []OpSample, from, to time.Duration) (time.Duration, bool) {
	for _, s := range slices.Backward(samples) {
		if !s.Served && s.Return > from && s.Return <= to {
			return s.Return, true
		}
	}
	return 0, false
}

// Unavailability is an interval in which one client tried operations, and the service served none of them.
type Unavailability struct {
	Client   int
	Region   string
	From, To time.Duration
}

// Duration returns the length of the interval.
func (u Unavailability) Duration() time.Duration { return u.To - u.From }

// MaxUnavailability returns the longest wait of any client between the times from and to.
// A wait begins with a call, and ends when the service next serves an operation of that client.
// A client that is never served again waits until the end of the period. Idle time before a call does not count.
// Pass only the samples of operations that must stay available during the fault.
//
// remote lists the clients' calls to other regions. A client makes no new call while such a call is blocked.
// That time does not count, unless a sample of the client is in flight too.
func MaxUnavailability(samples []OpSample, from, to time.Duration, remote ...OpSample) Unavailability {
	// clientInRegion identifies one client's calls to one region. [MaxUnavailability] measures each such pair
	// separately, so that the client's successes in one region do not hide an outage of another region.
	type clientInRegion struct {
		client int
		region string
	}
	byClient := map[clientInRegion][]OpSample{}
	for _, s := range sortedByReturn(samples) {
		key := clientInRegion{s.Client, s.Region}
		byClient[key] = append(byClient[key], s)
	}

	var longest Unavailability
	for _, samples := range byClient {
		if wait := longestWait(samples, remote, from, to); wait.Duration() > longest.Duration() {
			longest = wait
		}
	}
	return longest
}

// longestWait computes [MaxUnavailability] for one client. samples must be sorted by return time.
func longestWait(samples, remote []OpSample, from, to time.Duration) Unavailability {
	var longest Unavailability
	var waitStart time.Duration
	waiting := false
	lastServed := from

	endWait := func(at time.Duration) {
		if wait := (Unavailability{samples[0].Client, samples[0].Region, waitStart, min(at, to)}); wait.Duration() > longest.Duration() {
			longest = wait
		}
	}

	for i, s := range samples {
		if s.Return < from {
			continue
		}

		for _, r := range remote {
			if waiting && r.Client == s.Client {
				waitStart += max(0, min(r.Return, s.Call)-max(r.Call, samples[i-1].Return))
			}
		}

		if start := max(s.Call, lastServed); !waiting || start < waitStart {
			waitStart = start
			waiting = true
		}
		if s.Served {
			endWait(s.Return)
			lastServed = s.Return
			waiting = false
		}
	}

	if waiting {
		endWait(to)
	}
	return longest
}

func sortedByReturn(samples []OpSample) []OpSample {
	sorted := slices.Clone(samples)
	slices.SortStableFunc(sorted, func(a, b OpSample) int { return cmp.Compare(a.Return, b.Return) })
	return sorted
}
