package counts

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// Why a follower's as-of is correct.
//
// A count with as-of T includes every write whose consistency token is before T. The token
// is the primary's time, read after the write's COMMIT has returned.
//
// On a hot standby, T is the heartbeat that the count query reads in the same snapshot as
// the counter shards. A heartbeat stores now() of the statement that wrote it, so T was
// read before the heartbeat's commit record reached the WAL. Let a write W have the token
// t < T. Then t was read before T, so W's commit record precedes the heartbeat's in the
// WAL. A standby replays commit records in WAL order, and its snapshots see every replayed
// commit. So a snapshot that sees the heartbeat also sees W. (This also holds on a
// primary, where W ended before the heartbeat did.)
//
// The time of the last replayed transaction cannot serve as T, because it is not part of
// the snapshot. Replay continues while a statement runs, so that time may belong to a
// transaction that the statement does not see. The clocks of the standby and of the node
// cannot serve either, however small the lag seems.
//
// The argument assumes one clock that never goes back. The primary's clock may be set
// back, or a new primary's clock may be behind. New writes can then get tokens that are
// before an existing heartbeat. The stored heartbeat never decreases, so the heartbeat
// loop notices that it is ahead of the clock. From then on, the node accepts only follower
// reads with a later heartbeat (minAsOf). A later heartbeat is written only once the clock
// has caught up, and so after all the affected writes. Counts that were read earlier keep
// their as-of. While cached, they can wrongly satisfy a token issued while the clock was
// behind. Operators must slew the clocks of database servers, not step them.
//
// On CockroachDB, T is the statement's read timestamp minus the cluster's maximum clock
// offset. A token is a commit timestamp, and the read includes every write committed up to
// the read timestamp. Because the offset is subtracted, it also includes every write
// acknowledged while any node's clock was before T.
//
// Follower reads never update the node's estimate of the primary's time; only commits, primary
// reads and the heartbeat loop do. Otherwise, with the primary down or replay paused, the last
// replayed heartbeat would count as the current time, and counts would look fresh forever.

// followerCheckInterval is the pause between two health checks.
const followerCheckInterval = 200 * time.Millisecond

// FollowerState is the health of this region's follower.
type FollowerState int

// The health states of a follower. It serves reads only while up, lagging or paused.
const (
	// FollowerUp means that the follower is healthy: its replication lag is within the staleness that count reads
	// accept by default.
	FollowerUp FollowerState = iota + 1
	// FollowerLagging means that the follower's replication lag exceeds the staleness that count reads accept by
	// default.
	FollowerLagging
	// FollowerPaused means that WAL replay is paused. PostgreSQL only.
	FollowerPaused
	// FollowerDown means that queries on the follower time out or fail.
	FollowerDown
	// FollowerWrongDatabase means that the standby follows another database, or has not replayed the primary's
	// last restart or restore. PostgreSQL only.
	FollowerWrongDatabase
	// FollowerPromoted means that the server is not a standby. PostgreSQL only.
	FollowerPromoted
	// FollowerNoHeartbeat means that the standby's lag is unknown, because it has not yet replayed the heartbeat
	// row, which holds the primary's time. PostgreSQL only.
	FollowerNoHeartbeat
	// FollowerClockAhead means that the follower's timestamps cannot prove how fresh its counts are. On PostgreSQL,
	// the primary's clock was set back, so the last replicated heartbeat time lies in the future. On CockroachDB,
	// follower reads still use a timestamp from before a restore.
	FollowerClockAhead
)

func (s FollowerState) String() string {
	return [...]string{"unknown", "up", "lagging", "paused", "down", "foreign", "promoted", "silent", "ahead"}[s]
}

func (s FollowerState) servesReads() bool { return s <= FollowerPaused }

// FollowerError means that the follower cannot serve reads now. The caller can read from
// the primary instead.
type FollowerError struct {
	State FollowerState
	// Cause is for the log, never for a client. It may be nil.
	Cause error
}

func (e *FollowerError) Error() string {
	text := "the follower is " + e.State.String()
	if e.Cause != nil {
		text += ": " + e.Cause.Error()
	}
	return text
}

func (e *FollowerError) Unwrap() error { return e.Cause }

// follower reads counts from this region's PostgreSQL standby or CockroachDB replicas. Until the first health check has
// finished, it assumes that they are usable. It is safe for concurrent use.
type follower struct {
	checker   followerChecker
	query     countQuery     // each read copies this query, and sets the SQL that the last health check chose
	clock     *storage.Clock // estimates the primary's current time, from which the follower's lag is measured
	minAsOf   *sqldb.MinAsOf // rejects as-of times from before the primary's clock was set back
	lastVideo lastVideo      // the video that health checks read
	metrics   *followerMetrics
	log       *zap.Logger

	status atomic.Pointer[followerStatus] // the result of the last health check
}

// followerChecker checks the follower's health. Calls are never concurrent.
type followerChecker interface {
	check(context.Context) followerStatus
}

// followerStatus is the result of a health check.
type followerStatus struct {
	state FollowerState
	// asOf is the time up to which the follower has all writes, or zero if unknown.
	asOf time.Time
	// cause is why the follower is unhealthy.
	cause error
	// statement, if not nil, replaces the SQL with which requests read counts from the follower.
	statement *countSQL
}

// lastVideo holds the most recently requested video, if any.
type lastVideo struct {
	video atomic.Pointer[storage.VideoID]
}

func (a *lastVideo) put(video storage.VideoID) { a.video.Store(&video) }

func (a *lastVideo) get() storage.VideoID {
	if video := a.video.Load(); video != nil {
		return *video
	}
	return ""
}

func newFollower(log *zap.Logger, registerer prometheus.Registerer, q countQuery, clock *storage.Clock, minAsOf *sqldb.MinAsOf) *follower {
	f := &follower{query: q, clock: clock, minAsOf: minAsOf, log: log}
	f.status.Store(&followerStatus{statement: &q.statement})
	f.metrics = newFollowerMetrics(registerer, f.lag)
	return f
}

// read reads the counts of at least one video, unless the follower is known to be unusable. It
// rejects a result whose as-of time is unreliable because the primary's clock was set back.
func (f *follower) read(ctx context.Context, videos []storage.VideoID) ([]storage.CountShards, error) {
	f.lastVideo.put(videos[0])

	status := f.status.Load()
	if !status.state.servesReads() {
		f.metrics.refused.Inc()
		return nil, &FollowerError{State: status.state, Cause: status.cause}
	}

	q := f.query
	q.statement = *status.statement
	got, err := q.read(ctx, videos)
	return f.checkRead(ctx, got, err)
}

// checkRead records a follower read in the metrics. It rejects the result if its as-of time is
// from before the primary's clock was set back, or from before a restore on CockroachDB.
func (f *follower) checkRead(ctx context.Context, got []storage.CountShards, err error) ([]storage.CountShards, error) {
	if err == nil && !f.minAsOf.Allows(got[0].SnapshotTime()) {
		err = &FollowerError{State: FollowerClockAhead}
	}
	if err != nil {
		return nil, f.readError(ctx, err)
	}

	f.metrics.answered.Inc()
	return got, nil
}

// readError records a failed follower read in the metrics, and returns the error for the caller.
func (f *follower) readError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	f.metrics.failed.Inc()
	return followerError(err)
}

func followerError(err error) *FollowerError {
	if known, ok := errors.AsType[*FollowerError](err); ok {
		return known
	}
	if errors.Is(err, errNoAsOf) {
		return &FollowerError{State: FollowerNoHeartbeat, Cause: err}
	}
	return &FollowerError{State: FollowerDown, Cause: err}
}

// lag returns how far the follower's as-of is behind the primary's clock. The lag keeps
// growing while the follower or the primary is down.
func (f *follower) lag() (lag time.Duration, known bool) {
	seen := f.status.Load().asOf
	now := f.clock.Now()
	if seen.IsZero() || now.IsZero() {
		return 0, false
	}
	return max(0, now.Sub(seen)), true
}

// watch checks the follower's health periodically until ctx is done.
func (f *follower) watch(ctx context.Context) {
	for ctx.Err() == nil {
		status := f.checker.check(ctx)
		if ctx.Err() != nil {
			return
		}

		f.publish(status)
		storage.SleepJitter(ctx, followerCheckInterval*9/10, followerCheckInterval*11/10)
	}
}

// publish stores a health check's result, which decides whether later reads may use the follower. It also updates
// the metrics, and logs a change of state.
func (f *follower) publish(status followerStatus) {
	last := f.status.Load()
	if status.asOf.IsZero() {
		status.asOf = last.asOf
	}
	status.statement = cmp.Or(status.statement, last.statement)

	f.status.Store(&status)
	f.metrics.setState(status.state)
	if last.state != status.state {
		f.logState(status)
	}
}

func (f *follower) logState(status followerStatus) {
	fields := []zap.Field{zap.Stringer("state", status.state)}
	if lag, known := f.lag(); known {
		fields = append(fields, zap.Duration("lag", lag))
	}

	if status.state == FollowerUp {
		f.log.Info("follower is up", fields...)
		return
	}

	fields = append(fields, zap.NamedError("error", status.cause), zap.String("means", status.state.meaning()))
	f.log.Warn("follower state changed", fields...)
}

// meaning explains the state to an operator.
func (s FollowerState) meaning() string {
	switch s {
	case FollowerLagging:
		return "the follower's lag exceeds the default maximum age; reads that need fresher counts go to the primary"
	case FollowerPaused:
		return "WAL replay is paused: resume it with pg_wal_replay_resume()"
	case FollowerWrongDatabase:
		return "the standby holds another database, or has not replayed the primary's last restart or restore: " +
			"if this lasts, rebuild the standby or correct --follower-url"
	case FollowerPromoted:
		return "--follower-url leads to a primary, as is usual just after a failover: if this lasts, start a standby and add its host to that URL"
	case FollowerNoHeartbeat:
		return "the standby has replayed no heartbeat: a node must be connected to the primary, as a user that may write the table heartbeat"
	case FollowerClockAhead:
		return "the primary's clock was set back; counts come from the primary until that clock passes the time of the last heartbeat"
	default:
		return "counts come from the primary"
	}
}
