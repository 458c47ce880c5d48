package suite

import (
	"slices"
	"time"

	"likewise/e2e/check"
)

// incident is what a fault means for measurements.
type incident struct {
	name             string
	called, returned time.Duration // of Inject
	hits             func(check.OpSample) bool
	cutOff           []string
}

// concerns reports whether by an operation is seen if the fault was noticed.
func (i incident) concerns(b check.OpSample) bool {
	return b.Call >= i.returned && !slices.Contains(i.cutOff, b.Region) && !b.IsCountRead && (i.hits == nil || i.hits(b))
}

// notice is how long it took until those whom a fault hits were served again, in
// every region in which somebody was hit. It is false if that never came, and
// zero if nobody was.
func (i incident) notice(beats []check.OpSample) (time.Duration, bool) {
	hit := map[string][]check.OpSample{}
	for _, b := range beats {
		if i.concerns(b) {
			hit[b.Region] = append(hit[b.Region], b)
		}
	}
	var longest time.Duration
	for _, of := range hit {
		took, ok := check.FailoverTime(of, i.called)
		if !ok {
			return 0, false
		}
		longest = max(longest, took)
	}
	return longest, true
}

// calm is how long nothing may go wrong until all is well again.
const calm = time.Second

// well returns how long after healed everything was well again, and whether it
// was.
func well(beats []check.OpSample, healed time.Duration, regions []string) (time.Duration, bool) {
	return check.RecoveryTime(own(beats), healed, calm, regions...)
}

// own leaves out the reads of counts, which are served while much is broken.
func own(beats []check.OpSample) []check.OpSample {
	return only(beats, func(b check.OpSample) bool { return !b.IsCountRead })
}

func only(beats []check.OpSample, is func(check.OpSample) bool) []check.OpSample {
	var some []check.OpSample
	for _, b := range beats {
		if is(b) {
			some = append(some, b)
		}
	}
	return some
}

// gaps returns the longest silence of clients in regions that every fault leaves
// connected, and the longest of all as far as counts go. What a client
// asks for in another region than its own does not count: it does so too seldom.
func gaps(beats []check.OpSample, incidents []incident, regions []string, from, to time.Duration) (connected, counts check.Unavailability) {
	isCut := func(b check.OpSample) bool {
		return slices.ContainsFunc(incidents, func(i incident) bool { return slices.Contains(i.cutOff, b.Region) })
	}
	atHome := func(b check.OpSample) bool { return b.Region == regions[b.Client%len(regions)] }
	going := only(beats, func(b check.OpSample) bool { return atHome(b) && !isCut(b) && !b.IsCountRead })
	shown := only(beats, func(b check.OpSample) bool { return atHome(b) && b.IsCountRead })
	return check.MaxUnavailability(going, from, to), check.MaxUnavailability(shown, from, to)
}
