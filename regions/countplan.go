package regions

import (
	"math"
	"time"

	"likewise/storage"
)

const (
	// maxLag is the longest wait for a side that lags: after it, a trip to another
	// region would have been shorter.
	maxLag = 500 * time.Millisecond
	// clockSlack is by how much the clocks of two machines may differ in rate
	// between two looks at the database's, before age is seen where there is none.
	clockSlack = 20 * time.Millisecond
)

// want is what a caller wants: counts within a bound, which counts from the
// moment of this process at which the caller arrived.
type want struct {
	bound
	arrived time.Time
}

// prospect is the database as it looks at one moment of this process. What is
// decided together, is decided from one prospect: two may differ.
type prospect struct {
	at       time.Time
	database time.Time // the Clock's; zero: not known
	fares    sides[fare]
	cfg      *CountsConfig
}

func (c *countCache) look() prospect {
	p := prospect{at: time.Now(), database: c.clock.Now(), cfg: &c.cfg}
	for side := range c.standings {
		p.fares[side] = c.standings[side].read()
	}
	return p
}

// age is how old an answer was for a caller when it arrived: by the database's
// time at that moment, which is the highest time seen from it, carried forward.
// Of an answer of the Writer it is also known that its load had not begun before
// it did; the greater age counts. By how much the Writer lay behind the Clock when
// it was asked, is held against it only where the caller gave the age: nobody has
// counts that are younger. No wall clock of this node has a say, and while nothing
// was seen of the database's time every answer is too old.
func (p prospect) age(got snapshot, w want) time.Duration {
	if p.database.IsZero() {
		return math.MaxInt64
	}
	age := p.database.Sub(got.snapshotTime) - p.at.Sub(w.arrived) - clockSlack
	if got.side != storage.Primary {
		return age
	}
	if !w.demanded {
		age -= got.lag
	}
	return max(age, w.arrived.Sub(got.begun))
}

// shortfall is by how much an answer is older than a caller wants it; zero or
// less if it is young enough.
func (p prospect) shortfall(got snapshot, w want) time.Duration {
	lack := p.age(got, w) - w.maxAge
	if !w.demanded && got.projectionLag < w.maxAge*3/4 { // with a longer lag, a new load would not meet the bound either
		lack += got.projectionLag
	}
	after := w.after
	if w.includesToken(got) {
		after = time.Time{}
	}
	if got.changedAt.After(after) {
		after = got.changedAt
	}
	if !after.IsZero() && !got.snapshotTime.After(after) {
		behind := min(after.Sub(got.snapshotTime), math.MaxInt64-time.Microsecond) // a token may name any time
		lack = max(lack, behind+time.Microsecond)
	}
	return lack
}

// meets reports whether an answer is there, and young enough.
func (p prospect) meets(got snapshot, w want) bool { return got.loaded() && p.shortfall(got, w) <= 0 }

// usable reports whether an answer that is older than a caller wishes may be
// given if no other can be had.
func (p prospect) usable(got snapshot, w want) bool {
	return w.takes(got) && p.age(got, w) <= p.cfg.MaxStale
}

// takes reports whether an answer would do if it were the youngest there is.
func (w want) takes(got snapshot) bool {
	return got.loaded() && !got.outdated() && !w.demanded && w.includesToken(got)
}

// includesToken reports whether counts include the write of the caller's consistency
// token. That write was acknowledged before the call arrived. So a strong read that began
// later includes the write, even if the token names a time in the future.
func (w want) includesToken(got snapshot) bool {
	return w.after.IsZero() || got.snapshotTime.After(w.after) || got.side == storage.Primary && !got.begun.Before(w.arrived)
}

// outlook is what a load from a side would give that began now, if the side lags
// as it did. It is not loaded while nothing is known.
func (p prospect) outlook(side storage.Source, changedAt time.Time) snapshot {
	expected := snapshot{side: side, begun: p.at, lag: p.fares[side].lag, changedAt: changedAt}
	if !p.database.IsZero() {
		expected.snapshotTime = p.database.Add(-expected.lag)
	}
	return expected
}

// wait is for how long it is of no use to ask a side. Where nothing is known, it
// is worth asking.
func (p prospect) wait(side storage.Source, got snapshot, w want) time.Duration {
	outlook := p.outlook(side, got.changedAt)
	if !outlook.loaded() {
		return 0
	}
	return max(0, p.shortfall(outlook, w))
}

// leg is one step on the way to an answer: a side that is asked, after a wait.
type leg struct {
	side storage.Source
	wait time.Duration
}

// inquiry is what a caller has heard so far.
type inquiry struct {
	// done are the sides that are not asked (any more).
	done sides[bool]
	// told: the Writer has answered since the caller came.
	told bool
}

// plan says whom to ask next for an answer that is better than got, and whom if
// that does not lead to one; see countCache. It is empty if there is nobody.
func (p prospect) plan(got snapshot, w want, i inquiry) []leg {
	follower, promising := p.follower(got, w, i)
	writer := p.writer(got, w, i)
	if promising || p.fares[storage.Primary].failed {
		return append(follower, writer...)
	}
	return append(writer, follower...)
}

// first is whom a caller asks first who has nothing yet.
func (p prospect) first(changedAt time.Time, w want) storage.Source {
	if p.promising(snapshot{changedAt: changedAt}, w) { // the usual case needs no plan
		return storage.Follower
	}
	return p.plan(snapshot{changedAt: changedAt}, w, inquiry{})[0].side
}

// follower is the leg to the Follower, if it helps, and whether it promises to
// meet the bound. If not, it is for want of a better one, and there is no wait.
func (p prospect) follower(got snapshot, w want, i inquiry) (legs []leg, promising bool) {
	switch {
	case i.done[storage.Follower]:
		return nil, false
	case p.promising(got, w):
		return []leg{{storage.Follower, p.wait(storage.Follower, got, w)}}, true
	case p.fares[storage.Follower].failed, p.usable(got, w), !p.usable(p.outlook(storage.Follower, got.changedAt), w):
		return nil, false
	default:
		return []leg{{side: storage.Follower}}, false
	}
}

// promising reports whether the Follower will soon meet a bound.
func (p prospect) promising(got snapshot, w want) bool {
	return !p.fares[storage.Follower].failed && p.wait(storage.Follower, got, w) <= maxLag
}

// writer is the leg to the Writer, if it helps. It is asked after a wait, and
// once more if by how much it lags was not known, only for what a caller wants to
// be later than a certain time. The caller skips a wait that exceeds the allowed
// clock offset: then the Clock has seen a time that was ahead.
func (p prospect) writer(got snapshot, w want, i inquiry) []leg {
	wait, longest := p.wait(storage.Primary, got, w), maxLag+2*p.cfg.MaxClockOffset
	switch {
	case i.done[storage.Primary], p.fares[storage.Primary].failed && p.usable(got, w):
		return nil
	case i.told && (w.takes(got) || wait > longest):
		return nil
	case wait > longest:
		return []leg{{side: storage.Primary}}
	default:
		return []leg{{storage.Primary, wait}}
	}
}

// hopeless reports whether no side is known that would meet a bound.
func (p prospect) hopeless(got snapshot, w want) bool {
	return p.fares[storage.Primary].failed && !p.promising(got, w)
}
