package sqldb

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
)

// heartbeatInterval is the pause between a node's health checks of the primary. On PostgreSQL, a check also writes
// the current time to a row that all nodes share, unless that row was written within the last two intervals.
const heartbeatInterval = 200 * time.Millisecond

// Heartbeat tracks the primary's clock and health, and updates the heartbeat row that
// standbys replay. Every node runs one, with or without a follower. It has its own
// connection, so that the node's other work cannot block it.
type Heartbeat struct {
	query   func(context.Context) (heartbeatReading, error)
	timeout time.Duration
	clock   *storage.Clock
	MinAsOf *MinAsOf
	failing prometheus.Gauge
	ahead   prometheus.Gauge
	log     *zap.Logger
	outages *failurelog.Log

	status atomic.Pointer[primaryStatus]

	clockBehind bool // the primary's clock was behind the heartbeat row; only run uses it

	// IdleAfter is the time without writes after which the node becomes idle. 0 means never. Set it before the heartbeat
	// runs, and only on PostgreSQL without a follower, because a follower's as-of comes from the heartbeat row.
	IdleAfter     time.Duration
	readIdleState func(context.Context) string
	paused, woken atomic.Bool
	activeAt      time.Time // when run last noticed a call of Wake; only run uses it
}

// primaryStatus is the primary's health. The heartbeat replaces it as a whole.
type primaryStatus struct {
	lastSuccess time.Time
	err         error         // of the last heartbeat
	down        chan struct{} // closed when Heartbeat.Err starts to return an error
	closed      bool          // whether down is closed
}

// heartbeatReading is the primary's answer to one heartbeat.
type heartbeatReading struct {
	// now is the primary's clock, read after the statement took its snapshot.
	now time.Time
	// last is the time that the heartbeat row held before this heartbeat; zero if there was no row.
	last time.Time
}

func newHeartbeat(query func(context.Context) (heartbeatReading, error), clock *storage.Clock, minAsOf *MinAsOf, cfg Config) *Heartbeat {
	f := promauto.With(cfg.Registerer)
	h := &Heartbeat{
		query:   query,
		timeout: cfg.Timeouts.Heartbeat,
		clock:   clock,
		MinAsOf: minAsOf,
		failing: f.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_storage_heartbeat_failing",
			Help: "1 while this node's heartbeats to the primary fail. " +
				"Standbys then get no heartbeat from this node, and counts grow older.",
		}),
		ahead: f.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_storage_heartbeat_ahead_seconds",
			Help: "How far the heartbeat is ahead of the primary's clock. " +
				"Above 0, the clock was set back, and standbys serve no counts until the clock has caught up.",
		}),
		log:     cfg.Log,
		outages: failurelog.New(cfg.Log, "heartbeat to the primary failed", "heartbeat to the primary succeeds again"),
	}

	h.markUp() // Open has just reached the primary
	h.Wake()
	return h
}

func (db *DB) sendHeartbeat(ctx context.Context) (heartbeatReading, error) {
	if db.Dialect() == CockroachDB {
		now, err := db.readTableID(ctx, db.HeartbeatPool)
		if err != nil {
			return heartbeatReading{}, fmt.Errorf("send heartbeat: %w", err)
		}
		return heartbeatReading{now: now}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, db.Timeouts.Heartbeat)
	defer cancel()

	var reading heartbeatReading
	var last *time.Time
	_, err := db.Primary.Query(ctx, db.HeartbeatPool, ScanInto(new(int), &reading.now, &last), db.SQL.Text("beat_heartbeat"))
	if readOnly(err) {
		db.HeartbeatPool.Reset() // a pooler now leads to a standby; a new connection tries the other hosts
	}
	if err != nil {
		return heartbeatReading{}, fmt.Errorf("send heartbeat to the primary: %w", err)
	}

	if last != nil {
		reading.last = *last
	}
	return reading, nil
}

// run sends heartbeats until ctx ends.
func (h *Heartbeat) run(ctx context.Context) {
	for ctx.Err() == nil {
		reading, err := h.query(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case IsUndefinedTable(err): // the schema has not been created yet
			h.markUp()
		case err != nil:
			h.recordFailure(err)
			h.Wake() // the jobs check the database after its recovery
		default:
			h.recordSuccess(reading)
			h.pauseIfIdle(ctx)
		}

		storage.SleepJitter(ctx, heartbeatInterval*9/10, heartbeatInterval*11/10)
	}
}

// markUp records that the primary has answered.
func (h *Heartbeat) markUp() {
	next := primaryStatus{lastSuccess: time.Now(), down: make(chan struct{})}
	if last := h.status.Load(); last != nil && !last.closed {
		next.down = last.down
	}
	h.status.Store(&next)
}

// Outage returns the time since the last successful heartbeat, and the last error. It
// returns 0 and nil while the primary answers.
func (h *Heartbeat) Outage() (time.Duration, error) {
	if s := h.status.Load(); s.err != nil {
		return time.Since(s.lastSuccess), s.err
	}
	return 0, nil
}

func (h *Heartbeat) recordFailure(err error) {
	last := h.status.Load()
	next := *last
	next.err = err
	next.closed = time.Since(last.lastSuccess) > h.timeout
	h.status.Store(&next)

	if next.closed && !last.closed {
		close(next.down)
	}

	h.failing.Set(1)
	h.outages.Record(err)
}

func (h *Heartbeat) recordSuccess(reading heartbeatReading) {
	h.outages.Record(nil)
	h.markUp()
	h.failing.Set(0)
	h.clock.Observe(reading.now)

	if !reading.last.After(reading.now) {
		h.ahead.Set(0)
		h.clockBehind = false
		return
	}

	h.MinAsOf.Raise(reading.last)
	h.ahead.Set(reading.last.Sub(reading.now).Seconds())

	if !h.clockBehind {
		h.clockBehind = true
		h.log.Warn("the primary's clock was set back; followers serve no counts until that clock passes the time of the last heartbeat",
			zap.Duration("behind", reading.last.Sub(reading.now)))
	}
}

// OutageGracePeriod is how long a read or write waits before it fails, while the primary is known to be down.
const OutageGracePeriod = time.Second

// Outage returns how long the primary has not confirmed that it accepts writes, or 0 while
// it is up. Unless the node is idle, the heartbeat checks the primary several times a second.
func (db *DB) Outage() time.Duration {
	downtime, _ := db.Heartbeat.Outage() // the heartbeat has logged the cause
	return downtime
}

// Err returns an UnavailableError while the primary is down, so that callers can fail fast. A single timed-out
// heartbeat counts as down. A false alarm is cheap, because the next successful heartbeat ends it.
func (h *Heartbeat) Err() error {
	if downtime, cause := h.Outage(); downtime > h.timeout {
		return &storage.UnavailableError{RetryAfter: storage.RetryAfter, Cause: cause}
	}
	return nil
}

// Down returns a channel that is closed when heartbeats to the primary have failed for longer than Timeouts.Heartbeat.
func (h *Heartbeat) Down() <-chan struct{} { return h.status.Load().down }

// ReadContext applies the timeout of a strong read, which is shorter during an outage.
func (db *DB) ReadContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if db.Heartbeat.Err() != nil {
		return context.WithTimeout(ctx, OutageGracePeriod)
	}
	return context.WithTimeout(ctx, db.Timeouts.Read)
}

// ReadError returns the error to report for a failed strong read. If the read timed out while the
// primary is down, the error says that the database is unavailable.
func (db *DB) ReadError(err error) error {
	if outageErr := db.Heartbeat.Err(); outageErr != nil && errors.Is(err, context.DeadlineExceeded) {
		return outageErr
	}
	return Unavailable(err)
}

// MinAsOf is a lower bound on the snapshot time of follower reads: a read at or before the bound must not be used.
// The bound rises when earlier timestamps become unreliable: after the primary's clock was set back, or a restore on
// CockroachDB.
type MinAsOf struct{ at atomic.Pointer[time.Time] }

// Raise moves the minimum forward to t, so that follower reads with a snapshot time up to t are rejected. It never
// lowers the minimum.
func (f *MinAsOf) Raise(t time.Time) {
	for {
		at := f.at.Load()
		if at != nil && !t.After(*at) {
			return
		}
		if f.at.CompareAndSwap(at, &t) {
			return
		}
	}
}

// Allows reports whether a follower's claim to have all writes up to time t can be trusted. After the primary's
// clock is set back, new writes get times before t, so a follower would seem to have writes that it has not
// received.
func (f *MinAsOf) Allows(t time.Time) bool {
	at := f.at.Load()
	return at == nil || t.After(*at)
}
