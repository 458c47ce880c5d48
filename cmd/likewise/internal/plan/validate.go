package plan

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// FieldError is what is wrong with an input. Field is the name of the flag that
// sets it.
type FieldError struct {
	Field string
	Err   error
}

func (e *FieldError) Error() string { return e.Field + ": " + e.Err.Error() }
func (e *FieldError) Unwrap() error { return e.Err }

// Validate says everything that is wrong with the inputs, as a join of
// [FieldError]s.
func (in Inputs) Validate() error {
	return errors.Join(
		in.checkDatabase(), in.checkRegions(), in.RTT.check(in.Regions),
		within("changes-per-day", in.ChangesPerDay, 1, 1e13),
		within("reads-per-day", in.ReadsPerDay, 0, 1e15),
		within("peak-factor", in.PeakFactor, 1, 1000),
		within("hottest", in.Hottest, 0, 1),
		within("new-rows-per-day", in.NewRowsPerDay, 0, in.ChangesPerDay),
		within("distinct-videos", in.Videos, 1, 1e15),
		within("keyed", in.Keyed, 0, 1),
		within("years", in.Years, 1, 100),
		lasts("changes-kept", in.ChangesKept, 0, 100*365*day),
		lasts("keys-kept", in.KeysKept, 0, 100*365*day),
		within("video-id-bytes", in.VideoID, 1, longestID),
		within("user-id-bytes", in.UserID, 1, longestUserID),
		within("key-bytes", in.Key, 1, longestID),
		lasts("quorum", in.Quorum, 0, 10*time.Second),
		within("commit-workers", in.Workers, 0, Slots),
		within("commit-batch", in.BatchLimit, 1, 1<<20),
		within("node-cores", in.NodeCores, 1, 1024),
		within("utilisation", in.Utilisation, 0.01, 0.95),
		within("counts-videos", in.CachedVideos, 1, 1<<40),
		lasts("counts-refresh", in.CountsRefresh, time.Millisecond, time.Hour),
		lasts("counts-max-age", in.CountsMaxAge, 0, time.Hour),
		lasts("copy-age", in.CopyAge, 0, time.Hour),
		lasts("max-clock-offset", in.ClockOffset, 0, time.Minute),
		in.Measured.check(),
	)
}

// longestID is the longest video id or idempotency key.
const longestID = 128

// longestUserID is the longest stored user id: 255 bytes, each escaped as three.
const longestUserID = 3 * 255

func (in Inputs) checkDatabase() error {
	if in.Database != Postgres && in.Database != Cockroach {
		return wrong("db", "want %s or %s, have %q", Postgres, Cockroach, in.Database)
	}
	switch in.Survive {
	case "", SurviveZone:
		if in.Survive != "" && in.Database == Postgres {
			return wrong("survive", "PostgreSQL has one writer and no survival goals: leave this out, or plan with --db cockroach")
		}
		return nil
	case SurviveRegion:
		switch {
		case in.Database == Postgres:
			return wrong("survive", "PostgreSQL has one writer and no survival goals: leave this out, or plan with --db cockroach")
		case len(in.Regions) < leastForRegionSurvival:
			return wrong("survive", "the loss of a region is outlived by three or more: name more by --regions, or leave this out")
		}
		return nil
	default:
		return wrong("survive", "want %s or %s, have %q", SurviveZone, SurviveRegion, in.Survive)
	}
}

func (in Inputs) checkRegions() error {
	if n := len(in.Regions); n < 1 || n > Slots {
		return wrong("regions", "want 1 to %d regions, have %d", Slots, n)
	}
	seen, sum := map[string]bool{}, 0.0
	for _, r := range in.Regions {
		switch {
		case r.Name == "":
			return wrong("regions", "a region has no name: want a list such as eu=0.6,us=0.4")
		case seen[r.Name]:
			return wrong("regions", "%q is named twice", r.Name)
		case !(r.Share >= 0 && r.Share <= 1):
			return wrong("regions", "want a share of 0 to 1 for %s, have %g", r.Name, r.Share)
		}
		seen[r.Name], sum = true, sum+r.Share
	}
	if math.Abs(sum-1) > 1e-3 {
		return wrong("regions", "the shares of all regions are to make 1 together, and make %g", sum)
	}
	return nil
}

func wrong(field, format string, args ...any) error {
	return &FieldError{field, fmt.Errorf(format, args...)}
}

// within refuses what is out of range, and what is no number.
func within[T int | float64](field string, have, least, most T) error {
	if have >= least && have <= most {
		return nil
	}
	return wrong(field, "want %s to %s, have %s", plain(float64(least)), plain(float64(most)), plain(float64(have)))
}

func lasts(field string, have, least, most time.Duration) error {
	if have >= least && have <= most {
		return nil
	}
	return wrong(field, "want %s to %s, have %s", span(least), span(most), span(have))
}
