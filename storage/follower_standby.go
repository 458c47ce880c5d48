package storage

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/primary"
)

// patientLooks is how many looks in a row must fail before a standby counts as
// down: one may have met a recovery conflict, or a busy moment.
const patientLooks = 2

// standbyLooker looks at a hot standby.
type standbyLooker struct {
	pool    *pgxpool.Pool
	primary *primary.Tracker
	text    string // followStandby
	clock   *Clock // read only
	floor   *floor
	maxAge  time.Duration

	missed int
	last   view
}

// standbyReport is what a standby says of itself.
type standbyReport struct {
	recovering, paused bool
	otherIdentity      bool       // the heartbeat has another identity than the primary
	beat               *time.Time // nil: none was replayed
}

func (l *standbyLooker) look(ctx context.Context) view {
	report, err := l.ask(ctx)
	if err != nil {
		return l.miss(err)
	}
	l.missed = 0
	l.last = view{state: report.state(l.clock.Now(), l.floor, l.tolerance())}
	if report.beat != nil && report.recovering {
		l.last.asOf = *report.beat
	}
	return l.last
}

func (l *standbyLooker) ask(ctx context.Context) (standbyReport, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	var r standbyReport
	err := l.pool.QueryRow(ctx, l.text, l.primary.Identity()).Scan(&r.recovering, &r.paused, &r.beat, &r.otherIdentity)
	return r, err
}

// miss records a failed check. The standby keeps its state until patientLooks checks
// in a row have failed.
func (l *standbyLooker) miss(err error) view {
	l.missed++
	if l.missed >= patientLooks || l.last.state == 0 {
		l.last = view{state: FollowerDown, cause: err}
	}
	return l.last
}

// tolerance is how old a heartbeat may be. A standby that lagged must catch up by
// a good part before it lags no more.
func (l *standbyLooker) tolerance() time.Duration {
	if l.last.state == FollowerLagging {
		return l.maxAge / 2
	}
	return l.maxAge
}

// state judges a report at a time of the primary's clock, zero if that is not
// known.
func (r standbyReport) state(now time.Time, floor *floor, tolerance time.Duration) FollowerState {
	switch {
	case !r.recovering:
		return FollowerPromoted
	case r.beat == nil:
		return FollowerSilent
	case !floor.below(*r.beat):
		return FollowerAhead
	case r.otherIdentity:
		return FollowerForeign
	case r.paused:
		return FollowerPaused
	case !now.IsZero() && now.Sub(*r.beat) > tolerance:
		return FollowerLagging
	default:
		return FollowerUp
	}
}
