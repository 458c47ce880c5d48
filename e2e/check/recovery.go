package check

import (
	"cmp"
	"slices"
	"time"

	"likewise/deploy/local/workload"
)

// OpSample is what one operation came to for its client, which is all that the
// figures of a recovery need to know.
type OpSample struct {
	Client int
	Region string // of the front door that it asked
	// IsCountRead is false for a Set or Get.
	IsCountRead bool
	Key         workload.Key // a count read sets only Key.Video
	// Call and Return are times of one monotonic clock.
	Call, Return time.Duration
	// Served means that it was answered, be it with a refusal. One that failed,
	// or whose outcome is unknown, was not.
	Served bool
}

// Samples returns a sample for each Set and Get, and for each count read that succeeded or had to succeed.
// It omits the counts that came in replies to Sets.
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
				Client: r.Client, Region: r.Region, IsCountRead: true, Key: workload.Key{Video: r.Video}, Call: r.Call, Return: r.Return, Served: r.Outcome == workload.OK,
			})
		}
	}
	return samples
}

// FailoverTime returns how long after a fault was injected the first operation was
// served that was called since, and whether any was. Its beats are those that
// the fault concerns, such as the writes of slots whose node was killed.
func FailoverTime(beats []OpSample, injected time.Duration) (time.Duration, bool) {
	first, found := time.Duration(0), false
	for _, b := range beats {
		if b.Served && b.Call >= injected && (!found || b.Return < first) {
			first, found = b.Return, true
		}
	}
	return max(0, first-injected), found
}

// RecoveryTime returns how long after the last fault was healed everything was well:
// up to the first moment by which clients of each region had been served, and
// after which nothing failed for as long as calm. Who fails in between makes all
// regions prove themselves anew. It reports false if there is no such moment, or
// if the beats end before calm has passed.
//
// An operation that was called before the fault was healed and fails after it
// counts as a failure: its client does not care when it began.
func RecoveryTime(beats []OpSample, healed, calm time.Duration, regions ...string) (time.Duration, bool) {
	beats = byReturn(beats)
	since := healed
	for {
		well, all := allServed(beats, since, regions)
		if !all {
			return 0, false
		}
		failed, fails := failure(beats, well, well+calm)
		if !fails {
			return well - healed, len(beats) > 0 && beats[len(beats)-1].Return >= well+calm
		}
		since = failed
	}
}

// allServed returns the first moment by which each region was served with
// something that was called since, and whether there is one.
func allServed(beats []OpSample, since time.Duration, regions []string) (time.Duration, bool) {
	missing := make(map[string]bool, len(regions))
	for _, region := range regions {
		missing[region] = true
	}
	moment := since
	for _, b := range beats {
		if len(missing) == 0 {
			break
		}
		if b.Served && b.Call >= since && missing[b.Region] {
			delete(missing, b.Region)
			moment = b.Return
		}
	}
	return moment, len(missing) == 0
}

// failure returns the last moment after from, and not after to, at which an
// operation came to its end unserved, and whether there is one.
func failure(beats []OpSample, from, to time.Duration) (time.Duration, bool) {
	for _, b := range slices.Backward(beats) {
		if !b.Served && b.Return > from && b.Return <= to {
			return b.Return, true
		}
	}
	return 0, false
}

// Unavailability is a time for which one client wanted something and got nothing.
type Unavailability struct {
	Client   int
	Region   string
	From, To time.Duration
}

// Duration is how long it was.
func (s Unavailability) Duration() time.Duration { return s.To - s.From }

// MaxUnavailability returns the longest silence of one client between two moments: from when
// it called, or was served before, up to when it was served. A client that has
// nothing to ask for is not silent. One that is never served again is silent up
// to the end. Its beats are those of the clients, and of the kinds of
// operations, that should go on.
func MaxUnavailability(beats []OpSample, from, to time.Duration) Unavailability {
	var longest Unavailability
	for _, own := range byPerson(beats) {
		if s := silenceOf(own, from, to); s.Duration() > longest.Duration() {
			longest = s
		}
	}
	return longest
}

// silenceOf is MaxUnavailability for one client, whose beats come in the order of their returns.
func silenceOf(beats []OpSample, from, to time.Duration) Unavailability {
	var longest Unavailability
	last, since, waiting := from, time.Duration(0), false
	end := func(b OpSample, at time.Duration) {
		if s := (Unavailability{b.Client, b.Region, since, min(at, to)}); s.Duration() > longest.Duration() {
			longest = s
		}
	}
	for _, b := range beats {
		if b.Return < from {
			continue
		}
		if start := max(b.Call, last); !waiting || start < since {
			since, waiting = start, true
		}
		if b.Served {
			end(b, b.Return)
			last, waiting = b.Return, false
		}
	}
	if waiting {
		end(beats[len(beats)-1], to)
	}
	return longest
}

func byReturn(beats []OpSample) []OpSample {
	sorted := slices.Clone(beats)
	slices.SortStableFunc(sorted, func(a, b OpSample) int { return cmp.Compare(a.Return, b.Return) })
	return sorted
}

// person is a client in one region: the same one may ask in another, too.
type person struct {
	client int
	region string
}

func byPerson(beats []OpSample) map[person][]OpSample {
	parts := map[person][]OpSample{}
	for _, b := range byReturn(beats) {
		who := person{b.Client, b.Region}
		parts[who] = append(parts[who], b)
	}
	return parts
}
