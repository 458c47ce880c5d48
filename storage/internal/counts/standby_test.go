package counts

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/storage"
	"likewise/storage/sqldb"
)

func TestStandbyStateFromReport(t *testing.T) {
	t.Parallel()
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) *time.Time {
		beat := now.Add(-d)
		return &beat
	}
	for name, c := range map[string]struct {
		report standbyReport
		now    time.Time
		floor  *time.Time
		was    FollowerState
		want   FollowerState
	}{
		"a fresh heartbeat":                       {standbyReport{recovering: true, heartbeat: ago(time.Second)}, now, nil, FollowerUp, FollowerUp},
		"a heartbeat slightly in the future":      {standbyReport{recovering: true, heartbeat: ago(-time.Millisecond)}, now, nil, FollowerUp, FollowerUp},
		"an old heartbeat":                        {standbyReport{recovering: true, heartbeat: ago(3 * time.Second)}, now, nil, FollowerUp, FollowerLagging},
		"lagging, slightly below the maximum age": {standbyReport{recovering: true, heartbeat: ago(1500 * time.Millisecond)}, now, nil, FollowerLagging, FollowerLagging},
		"lagging, well below the maximum age":     {standbyReport{recovering: true, heartbeat: ago(900 * time.Millisecond)}, now, nil, FollowerLagging, FollowerUp},
		"an old heartbeat, current time unknown":  {standbyReport{recovering: true, heartbeat: ago(time.Hour)}, time.Time{}, nil, FollowerUp, FollowerUp},
		"paused":                                  {standbyReport{recovering: true, paused: true, heartbeat: ago(3 * time.Second)}, now, nil, FollowerUp, FollowerPaused},
		"no heartbeat":                            {standbyReport{recovering: true}, now, nil, FollowerUp, FollowerNoHeartbeat},
		"promoted":                                {standbyReport{heartbeat: ago(0)}, now, nil, FollowerUp, FollowerPromoted},
		"the clock was set back":                  {standbyReport{recovering: true, heartbeat: ago(0)}, now, ago(0), FollowerUp, FollowerClockAhead},
		"the clock has caught up again":           {standbyReport{recovering: true, heartbeat: ago(0)}, now, ago(time.Microsecond), FollowerUp, FollowerUp},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var f sqldb.MinAsOf
			if c.floor != nil {
				f.Raise(*c.floor)
			}
			l := standbyChecker{maxAge: 2 * time.Second, last: followerStatus{state: c.was}}
			require.Equal(t, c.want, c.report.state(c.now, &f, l.tolerance()))
		})
	}
}

// One failed probe does not mark a standby as down, because the standby may be briefly busy.
func TestStandbyIsDownAfterTwoFailedProbes(t *testing.T) {
	t.Parallel()
	conflict := &pgconn.PgError{Code: "40001"}
	l := standbyChecker{last: followerStatus{state: FollowerUp}}
	require.Equal(t, FollowerUp, l.recordFailure(conflict).state)
	require.Equal(t, FollowerDown, l.recordFailure(conflict).state)

	fresh := standbyChecker{}
	require.Equal(t, FollowerDown, fresh.recordFailure(context.DeadlineExceeded).state, "a standby that never responded is down after one failure")
}

func TestFollowerErrors(t *testing.T) {
	t.Parallel()
	cause := errors.New("it hangs")
	for _, c := range []struct {
		err  error
		want FollowerState
	}{
		{&pgconn.PgError{Code: "40001"}, FollowerDown}, // a recovery conflict
		{&pgconn.PgError{Code: "42P01"}, FollowerDown}, // no schema yet
		{context.DeadlineExceeded, FollowerDown},
		{errNoAsOf, FollowerNoHeartbeat},
		{&FollowerError{State: FollowerWrongDatabase}, FollowerWrongDatabase},
	} {
		require.Equal(t, c.want, followerError(c.err).State)
	}
	err := &FollowerError{State: FollowerDown, Cause: cause}
	require.ErrorIs(t, err, cause)
	require.EqualError(t, err, "the follower is down: it hangs")
	require.EqualError(t, &FollowerError{State: FollowerClockAhead}, "the follower is ahead")
	for state := FollowerUp; state <= FollowerClockAhead; state++ {
		require.NotEmpty(t, state.String())
		require.NotEmpty(t, state.meaning())
	}
}

// The result of a probe applies to requests immediately. Each change of state is logged once.
func TestFollowerProbeUpdatesStateAndLogsOnce(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zapcore.InfoLevel)
	var clock storage.Clock
	f := newFollower(zap.New(core), prometheus.NewRegistry(), countQuery{}, &clock, &sqldb.MinAsOf{})
	_, known := f.lag()
	require.False(t, known)

	now := time.Now()
	clock.Observe(now)
	f.publish(followerStatus{state: FollowerUp, asOf: now.Add(-time.Second)})
	lag, known := f.lag()
	require.True(t, known)
	require.InDelta(t, time.Second, lag, float64(500*time.Millisecond))
	require.True(t, f.status.Load().state.servesReads())

	down := errors.New("connection refused")
	for range 3 {
		f.publish(followerStatus{state: FollowerDown, cause: down})
	}
	_, err := f.read(t.Context(), []storage.VideoID{"cat"})
	var refused *FollowerError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, FollowerDown, refused.State)
	require.ErrorIs(t, err, down)
	require.InDelta(t, 1, testutil.ToFloat64(f.metrics.states[FollowerDown]), 0)
	require.InDelta(t, 0, testutil.ToFloat64(f.metrics.states[FollowerUp]), 0)
	require.InDelta(t, 1, testutil.ToFloat64(f.metrics.refused), 0)
	_, known = f.lag()
	require.True(t, known, "the lag is still reported while the follower is down")

	f.publish(followerStatus{state: FollowerPaused})
	require.True(t, f.status.Load().state.servesReads(), "a paused standby answers")
	require.Equal(t, 3, logs.Len())
}

// A follower read must not update the store's estimate of the primary's time. The follower's timestamps lag, so
// stale counts would then look fresh.
func TestFollowerAsOfDoesNotSetClock(t *testing.T) {
	t.Parallel()
	var clock storage.Clock
	f := newFollower(zap.NewNop(), nil, countQuery{}, &clock, &sqldb.MinAsOf{})
	asOf := time.Now().Add(-time.Hour)
	got, err := f.checkRead(t.Context(), []storage.CountShards{{AsOf: asOf}}, nil)
	require.NoError(t, err)
	require.Equal(t, asOf, got[0].AsOf)
	f.publish(followerStatus{state: FollowerLagging, asOf: asOf})
	require.Zero(t, clock.Now())
}

// A follower read is rejected if, while it runs, the node detects that the primary's clock was
// set back.
func TestFollowerReadBelowMinimumAsOfIsRejected(t *testing.T) {
	t.Parallel()
	f := newFollower(zap.NewNop(), nil, countQuery{}, &storage.Clock{}, &sqldb.MinAsOf{})
	asOf := time.Now()
	f.minAsOf.Raise(asOf)
	_, err := f.checkRead(t.Context(), []storage.CountShards{{AsOf: asOf}}, nil)
	var refused *FollowerError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, FollowerClockAhead, refused.State)

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = f.checkRead(ctx, nil, context.Canceled)
	require.ErrorIs(t, err, context.Canceled)
	require.NotErrorAs(t, err, &refused, "a canceled context is not a FollowerError")
}
