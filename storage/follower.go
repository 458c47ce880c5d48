package storage

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

// Why an as-of of a follower can be believed.
//
// A count's as-of T promises that every write acknowledged before T is in, where
// "before T" is told by the token of the write: the primary's clock, read after
// its COMMIT had been answered.
//
// On a hot standby, T is the heartbeat that the statement of the sum itself
// reads, in the same snapshot as the counter shards. A heartbeat carries now()
// of the statement that wrote it: it was taken before that statement's own
// commit record was written to the log. Let a write W have the token t < T.
// Then W's token was read before T was, so W had ended, and its commit record
// stood in the log, before the heartbeat's commit record was written. A standby
// replays commit records in the order of the log, and a snapshot there sees
// every transaction whose commit record was replayed. So a snapshot that sees
// the heartbeat sees W. (On a primary the same holds, as W had ended there before
// the heartbeat did.)
//
// The time of the last transaction replayed will not do instead. It is no part
// of the snapshot: while a statement runs, replay goes on, and the time is that
// of transactions which the statement does not see. Nor will the time of the
// standby or of the node, however little the standby seems to lag.
//
// The argument takes one clock that does not go back. If the primary's clock is
// set back, or a primary takes over whose clock is behind, a heartbeat may name a
// time that tokens have still to come to. The heartbeat never follows the clock
// back; the pulse sees that it is ahead, and from then on no answer of the
// follower is taken that is not of a later heartbeat (floor). Later than it are
// only beats that were written after the clock had come to it again, and so after
// all those writes. What was read before keeps its as-of: for as long as it is
// kept, and the clock was behind, a token can be met too early. Clocks of database
// servers are to be slewed, not set.
//
// On CockroachDB, T is the timestamp that the statement reads at, less the
// clusters' maximum clock offset. A token is a commit timestamp, and every write
// with a commit timestamp up to the one read at is in. With the offset taken off,
// so is every write that was acknowledged while any node's clock was before T.
//
// A follower tells nothing of the present: the Clock is fed by commits, by reads
// of the writer's side and by the pulse, and never by a follower. If a heartbeat
// were observed, then with the primary away, or replay paused, the newest time
// seen would be the heartbeat's own, and counts would look fresh for ever.

// The statements of followers.
const (
	followCounterShards     statement = "follow_counter_shards"
	followManyCounterShards statement = "follow_many_counter_shards"
	followStandby           statement = "follow_standby" // PostgreSQL
)

const (
	// followTimeout bounds a read of the follower. It is in the same region, and
	// answers in a millisecond or two; who waits longer had better ask elsewhere.
	followTimeout = time.Second
	// lookTimeout bounds one look at how the follower is.
	lookTimeout = 500 * time.Millisecond
	// lookEvery is the pause between two looks.
	lookEvery = 200 * time.Millisecond
)

// FollowerState says how the follower of this region is.
type FollowerState int

// The states. In the first three it answers.
const (
	// FollowerUp: it keeps up.
	FollowerUp FollowerState = iota + 1
	// FollowerLagging: its answers are older than counts may be by default.
	FollowerLagging
	// FollowerPaused: it was told to replay nothing new. PostgreSQL.
	FollowerPaused
	// FollowerDown: it does not answer, or fails.
	FollowerDown
	// FollowerForeign: its heartbeat has another identity than the primary. PostgreSQL.
	FollowerForeign
	// FollowerPromoted: it is no standby, or none any more. PostgreSQL.
	FollowerPromoted
	// FollowerSilent: it has replayed no heartbeat. PostgreSQL.
	FollowerSilent
	// FollowerAhead: its heartbeat is of a time that the primary's clock has still
	// to come to: that clock was set back. PostgreSQL.
	FollowerAhead
)

func followerStates() []FollowerState {
	return []FollowerState{
		FollowerUp, FollowerLagging, FollowerPaused, FollowerDown,
		FollowerForeign, FollowerPromoted, FollowerSilent, FollowerAhead,
	}
}

func (s FollowerState) String() string {
	return [...]string{"unknown", "up", "lagging", "paused", "down", "foreign", "promoted", "silent", "ahead"}[s]
}

func (s FollowerState) answers() bool { return s <= FollowerPaused }

// FollowerError means that the follower cannot answer at present. The writer's
// side can be asked instead.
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

// follower reads counts from the copy in this region. It answers as soon as it
// is there; watch finds out how the copy is. It is safe for concurrent use.
type follower struct {
	looker  looker
	sum     sum       // its texts are those of reading
	clock   *Clock    // read only
	floor   *floor    // raised by the pulse
	asked   lastAsked // what looks may ask, too
	metrics *followerMetrics
	log     *zap.Logger

	reading atomic.Pointer[sumTexts]      // what requests send
	refusal atomic.Pointer[FollowerError] // not nil: what requests are told at once
	seen    atomic.Pointer[time.Time]     // as of when the follower was, when it was last looked at

	state FollowerState // of the last look; watch alone uses it
}

// looker looks at how the follower is. Its calls are one after the other.
type looker interface{ look(context.Context) view }

// view is what a look has found.
type view struct {
	state FollowerState
	// asOf is as of when the follower answers. Zero: not known.
	asOf time.Time
	// cause is why it does not.
	cause error
	// texts are what requests shall send from now on. nil: what they sent before.
	texts *sumTexts
}

// lastAsked is the video that a request asked for last, or none.
type lastAsked struct{ video atomic.Pointer[VideoID] }

func (a *lastAsked) put(video VideoID) { a.video.Store(&video) }

func (a *lastAsked) get() VideoID {
	if video := a.video.Load(); video != nil {
		return *video
	}
	return ""
}

func newFollower(cfg Config, s sum, clock *Clock, floor *floor) *follower {
	f := &follower{sum: s, clock: clock, floor: floor, log: cfg.Log}
	f.reading.Store(&s.texts)
	f.metrics = newFollowerMetrics(cfg.Registerer, f.lag)
	return f
}

func (f *follower) one(ctx context.Context, video VideoID) (CountShards, error) {
	f.asked.put(video)
	return following(ctx, f, func(q *sum) (CountShards, time.Time, error) {
		counts, err := q.one(ctx, video)
		return counts, counts.SnapshotTime(), err
	})
}

func (f *follower) many(ctx context.Context, videos []VideoID) ([]CountShards, error) {
	if len(videos) == 0 {
		return nil, nil
	}
	f.asked.put(videos[0])
	return following(ctx, f, func(q *sum) ([]CountShards, time.Time, error) {
		counts, err := q.many(ctx, videos)
		if err != nil {
			return nil, time.Time{}, err
		}
		return counts, counts[0].SnapshotTime(), nil
	})
}

// following reads from the follower unless it is known to be of no use, and
// takes no answer whose as-of cannot be believed.
func following[T any](ctx context.Context, f *follower, read func(*sum) (T, time.Time, error)) (T, error) {
	var none T
	if refused := f.refusal.Load(); refused != nil {
		f.metrics.refused.Inc()
		return none, refused
	}
	q := f.sum
	q.texts = *f.reading.Load()
	got, asOf, err := read(&q)
	if err == nil && !f.floor.below(asOf) {
		err = &FollowerError{State: FollowerAhead}
	}
	if err != nil {
		return none, f.failed(ctx, err)
	}
	f.metrics.answered.Inc()
	return got, nil
}

// failed says what an error means to who asked.
func (f *follower) failed(ctx context.Context, err error) error {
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
		return &FollowerError{State: FollowerSilent, Cause: err}
	}
	return &FollowerError{State: FollowerDown, Cause: err}
}

// lag is by how much the follower's answers are behind the primary's clock. It
// goes on rising while the follower, or the primary, is away.
func (f *follower) lag() (lag time.Duration, known bool) {
	seen, now := f.seen.Load(), f.clock.Now()
	if seen == nil || now.IsZero() {
		return 0, false
	}
	return max(0, now.Sub(*seen)), true
}

// watch looks at the follower until ctx ends.
func (f *follower) watch(ctx context.Context) {
	for ctx.Err() == nil {
		v := f.looker.look(ctx)
		if ctx.Err() != nil {
			return
		}
		f.take(v)
		rest(ctx, lookEvery*9/10, lookEvery*11/10)
	}
}

// take makes a view known to requests, to metrics and, if it is news, to the
// operator.
func (f *follower) take(v view) {
	if !v.asOf.IsZero() {
		f.seen.Store(&v.asOf)
	}
	if v.texts != nil {
		f.reading.Store(v.texts)
	}
	if v.state.answers() {
		f.refusal.Store(nil)
	} else {
		f.refusal.Store(&FollowerError{State: v.state, Cause: v.cause})
	}
	f.metrics.setState(v.state)
	if f.state != v.state {
		f.state = v.state
		f.tell(v)
	}
}

func (f *follower) tell(v view) {
	fields := []zap.Field{zap.Stringer("state", v.state)}
	if lag, known := f.lag(); known {
		fields = append(fields, zap.Duration("lag", lag))
	}
	if v.state == FollowerUp {
		f.log.Info("follower keeps up", fields...)
		return
	}
	f.log.Warn("follower changed", append(fields, zap.NamedError("error", v.cause), zap.String("means", v.state.meaning()))...)
}

// meaning is what an operator should know.
func (s FollowerState) meaning() string {
	switch s {
	case FollowerLagging:
		return "counts are older than they may be by default; callers who bound their age go to the writer's side"
	case FollowerPaused:
		return "it replays nothing: pg_wal_replay_resume() ends that"
	case FollowerForeign:
		return "the standby has not replayed the primary's last restart or restore: if this lasts, rebuild the standby or correct the replica's URL"
	case FollowerPromoted:
		return "the replica's URL leads to a primary: name a standby, or omit the URL"
	case FollowerSilent:
		return "it has replayed no heartbeat: a node must run on the writer's server, and its user may write the table heartbeat"
	case FollowerAhead:
		return "the primary's clock is behind its own heartbeat: it was set back; counts come from the writer's side until it has caught up"
	default:
		return "counts come from the writer's side"
	}
}

// floor is a time that the as-of of a follower must be later than.
type floor struct{ at atomic.Pointer[time.Time] }

// raise moves the floor up to t, and never down.
func (f *floor) raise(t time.Time) {
	for {
		at := f.at.Load()
		if at != nil && !t.After(*at) || f.at.CompareAndSwap(at, &t) {
			return
		}
	}
}

// below reports whether the floor lies below t.
func (f *floor) below(t time.Time) bool {
	at := f.at.Load()
	return at == nil || t.After(*at)
}
