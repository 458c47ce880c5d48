package counts

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage"
	"likewise/storage/internal/pgsession"
	"likewise/storage/sqldb"
)

// failuresBeforeDown is how many consecutive checks must fail before a standby counts as
// down. A single failure may come from a recovery conflict or a load spike.
const failuresBeforeDown = 2

// reconnectInterval is how often the checker looks for a standby while the follower's URL leads to
// a primary. It also limits one search, in which each unreachable host costs a second.
const reconnectInterval = 5 * time.Second

// standbyChecker checks the health of a hot standby.
type standbyChecker struct {
	pool    *pgxpool.Pool
	primary *pgsession.PrimaryTracker
	text    string         // the health query
	clock   *storage.Clock // read only
	minAsOf *sqldb.MinAsOf
	maxAge  time.Duration
	timeout time.Duration // of one check

	failures    int
	last        followerStatus
	reconnected time.Time
}

// standbyReport is the result of the health query on a standby.
type standbyReport struct {
	recovering, paused bool
	otherIdentity      bool       // the heartbeat is from another database, or predates a restart
	heartbeat          *time.Time // nil: none was replayed
}

func (l *standbyChecker) check(ctx context.Context) followerStatus {
	if l.last.state == FollowerPromoted && time.Since(l.reconnected) > reconnectInterval {
		l.reconnect(ctx)
	}
	report, err := l.query(ctx)
	if err != nil {
		return l.recordFailure(err)
	}
	l.failures = 0
	l.last = followerStatus{state: report.state(l.clock.Now(), l.minAsOf, l.tolerance())}
	if report.heartbeat != nil && report.recovering {
		l.last.asOf = *report.heartbeat
	}
	return l.last
}

// reconnect replaces the pool's connections, because a promotion leaves them open. A new connection
// can reach a standby through another host of the URL, a DNS name or a load balancer.
// reconnect waits for that connection, so that a slow search does not fail the next health check.
func (l *standbyChecker) reconnect(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, reconnectInterval)
	defer cancel()
	l.pool.Reset()
	_ = l.pool.Ping(ctx) // the next health check reports a failure
	l.reconnected = time.Now()
}

func (l *standbyChecker) query(ctx context.Context) (standbyReport, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	var r standbyReport
	err := l.pool.QueryRow(ctx, l.text, l.primary.Identity()).Scan(&r.recovering, &r.paused, &r.heartbeat, &r.otherIdentity)
	return r, err
}

// recordFailure records a failed check. The standby keeps its state until
// failuresBeforeDown checks in a row have failed.
func (l *standbyChecker) recordFailure(err error) followerStatus {
	l.failures++
	if l.failures >= failuresBeforeDown || l.last.state == 0 {
		l.last = followerStatus{state: FollowerDown, cause: err}
	}
	return l.last
}

// tolerance returns the heartbeat age above which the standby counts as lagging. The limit
// is halved for a lagging standby, so that the state does not flap.
func (l *standbyChecker) tolerance() time.Duration {
	if l.last.state == FollowerLagging {
		return l.maxAge / 2
	}
	return l.maxAge
}

// state derives the follower's state from the result of a standby's health query. now is the
// primary's time, or zero if unknown.
func (r standbyReport) state(now time.Time, bound *sqldb.MinAsOf, tolerance time.Duration) FollowerState {
	switch {
	case !r.recovering:
		return FollowerPromoted
	case r.heartbeat == nil:
		return FollowerNoHeartbeat
	case !bound.Allows(*r.heartbeat):
		return FollowerClockAhead
	case r.otherIdentity:
		return FollowerWrongDatabase
	case r.paused:
		return FollowerPaused
	case !now.IsZero() && now.Sub(*r.heartbeat) > tolerance:
		return FollowerLagging
	default:
		return FollowerUp
	}
}
