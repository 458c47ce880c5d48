package counts

import (
	"context"
	"time"

	"likewise/storage"
	"likewise/storage/internal/pgsession"
	"likewise/storage/sqldb"
)

// failuresBeforeDown is how many consecutive checks must fail before a standby counts as
// down. A single failure may come from a recovery conflict or a load spike.
const failuresBeforeDown = 2

// reconnectInterval is how often the health check reconnects to find another standby, after its standby was
// promoted. It is also the timeout of one reconnect, which can take a second for each unreachable host in the URL.
const reconnectInterval = 5 * time.Second

// standbyChecker checks the health of a hot standby.
type standbyChecker struct {
	pool    *pgsession.Pool
	primary *pgsession.PrimaryTracker
	text    string         // the health query
	clock   *storage.Clock // the primary's time; the checker never updates it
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
	otherIdentity      bool       // the standby follows another database, or has not replayed the primary's restart
	heartbeat          *time.Time // nil if the standby has replayed no heartbeat
}

func (s *standbyChecker) check(ctx context.Context) followerStatus {
	if s.last.state == FollowerPromoted && time.Since(s.reconnected) > reconnectInterval {
		s.reconnect(ctx)
	}

	report, err := s.query(ctx)
	if err != nil {
		return s.recordFailure(err)
	}

	s.failures = 0
	s.last = followerStatus{state: report.state(s.clock.Now(), s.minAsOf, s.tolerance())}
	if report.heartbeat != nil && report.recovering {
		s.last.asOf = *report.heartbeat
	}
	return s.last
}

// reconnect replaces the pool's connections, which stay open to a standby even after its promotion. A new connection
// may reach another standby, through another host of the URL, a DNS name or a load balancer. Trying several hosts
// can exceed a health check's timeout, so reconnect opens the first connection itself.
func (s *standbyChecker) reconnect(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, reconnectInterval)
	defer cancel()

	s.pool.Reset()
	_ = s.pool.Ping(ctx) // if the ping fails, the next health check fails too and reports the error
	s.reconnected = time.Now()
}

func (s *standbyChecker) query(ctx context.Context) (standbyReport, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()

	var r standbyReport
	err := s.pool.QueryRow(ctx, s.text, s.primary.Identity()).Scan(&r.recovering, &r.paused, &r.heartbeat, &r.otherIdentity)
	return r, err
}

// recordFailure records a failed check. The standby keeps its state until
// failuresBeforeDown checks in a row have failed.
func (s *standbyChecker) recordFailure(err error) followerStatus {
	s.failures++
	if s.failures >= failuresBeforeDown || s.last.state == 0 {
		s.last = followerStatus{state: FollowerDown, cause: err}
	}
	return s.last
}

// tolerance returns the heartbeat age above which the standby counts as lagging. The limit
// is halved for a lagging standby, so that the state does not flap.
func (s *standbyChecker) tolerance() time.Duration {
	if s.last.state == FollowerLagging {
		return s.maxAge / 2
	}
	return s.maxAge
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
