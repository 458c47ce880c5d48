package storage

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
)

func TestStateOfAStandby(t *testing.T) {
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
		"a fresh heartbeat":                      {standbyReport{recovering: true, beat: ago(time.Second)}, now, nil, FollowerUp, FollowerUp},
		"a heartbeat that has just come":         {standbyReport{recovering: true, beat: ago(-time.Millisecond)}, now, nil, FollowerUp, FollowerUp},
		"an old heartbeat":                       {standbyReport{recovering: true, beat: ago(3 * time.Second)}, now, nil, FollowerUp, FollowerLagging},
		"a heartbeat younger, but not by much":   {standbyReport{recovering: true, beat: ago(1500 * time.Millisecond)}, now, nil, FollowerLagging, FollowerLagging},
		"a heartbeat younger by a good part":     {standbyReport{recovering: true, beat: ago(900 * time.Millisecond)}, now, nil, FollowerLagging, FollowerUp},
		"an old heartbeat, nobody knows by what": {standbyReport{recovering: true, beat: ago(time.Hour)}, time.Time{}, nil, FollowerUp, FollowerUp},
		"paused":                                 {standbyReport{recovering: true, paused: true, beat: ago(3 * time.Second)}, now, nil, FollowerUp, FollowerPaused},
		"no heartbeat":                           {standbyReport{recovering: true}, now, nil, FollowerUp, FollowerSilent},
		"promoted":                               {standbyReport{beat: ago(0)}, now, nil, FollowerUp, FollowerPromoted},
		"the clock was set back":                 {standbyReport{recovering: true, beat: ago(0)}, now, ago(0), FollowerUp, FollowerAhead},
		"it has caught up since":                 {standbyReport{recovering: true, beat: ago(0)}, now, ago(time.Microsecond), FollowerUp, FollowerUp},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var f floor
			if c.floor != nil {
				f.raise(*c.floor)
			}
			l := standbyLooker{maxAge: 2 * time.Second, last: view{state: c.was}}
			require.Equal(t, c.want, c.report.state(c.now, &f, l.tolerance()))
		})
	}
}

// One look may meet a busy moment.
func TestAStandbyThatMissesALook(t *testing.T) {
	t.Parallel()
	conflict := &pgconn.PgError{Code: "40001"}
	l := standbyLooker{last: view{state: FollowerUp}}
	require.Equal(t, FollowerUp, l.miss(conflict).state)
	require.Equal(t, FollowerDown, l.miss(conflict).state)

	fresh := standbyLooker{}
	require.Equal(t, FollowerDown, fresh.miss(context.DeadlineExceeded).state, "never seen")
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
		{errNoAsOf, FollowerSilent},
		{&FollowerError{State: FollowerForeign}, FollowerForeign},
	} {
		require.Equal(t, c.want, followerError(c.err).State)
	}
	err := &FollowerError{State: FollowerDown, Cause: cause}
	require.ErrorIs(t, err, cause)
	require.EqualError(t, err, "the follower is down: it hangs")
	require.EqualError(t, &FollowerError{State: FollowerAhead}, "the follower is ahead")
	for _, state := range followerStates() {
		require.NotEmpty(t, state.String())
		require.NotEmpty(t, state.meaning())
	}
}

// What a look finds is known to requests at once, and told once.
func TestWhatALookFinds(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zapcore.InfoLevel)
	var clock Clock
	f := newFollower(Config{Log: zap.New(core), Registerer: prometheus.NewRegistry()}, sum{}, &clock, &floor{})
	_, known := f.lag()
	require.False(t, known)

	now := time.Now()
	clock.Observe(now)
	f.take(view{state: FollowerUp, asOf: now.Add(-time.Second)})
	lag, known := f.lag()
	require.True(t, known)
	require.InDelta(t, time.Second, lag, float64(500*time.Millisecond))
	require.Nil(t, f.refusal.Load())

	down := errors.New("connection refused")
	for range 3 {
		f.take(view{state: FollowerDown, cause: down})
	}
	_, err := f.one(t.Context(), "cat")
	var refused *FollowerError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, FollowerDown, refused.State)
	require.ErrorIs(t, err, down)
	require.InDelta(t, 1, testutil.ToFloat64(f.metrics.states[FollowerDown]), 0)
	require.InDelta(t, 0, testutil.ToFloat64(f.metrics.states[FollowerUp]), 0)
	require.InDelta(t, 1, testutil.ToFloat64(f.metrics.refused), 0)
	_, known = f.lag()
	require.True(t, known, "it goes on rising")

	f.take(view{state: FollowerPaused})
	require.Nil(t, f.refusal.Load(), "a paused standby answers")
	require.Equal(t, 3, logs.Len())
}

// The time that a follower tells is never taken for the present.
func TestFollowersDoNotTellTheTime(t *testing.T) {
	t.Parallel()
	var clock Clock
	f := newFollower(Config{Log: zap.NewNop()}, sum{}, &clock, &floor{})
	asOf := time.Now().Add(-time.Hour)
	got, err := following(t.Context(), f, func(*sum) (int, time.Time, error) { return 7, asOf, nil })
	require.NoError(t, err)
	require.Equal(t, 7, got)
	f.take(view{state: FollowerLagging, asOf: asOf})
	require.Zero(t, clock.Now())
}

// An answer that began before the clock was seen to be set back is not taken.
func TestAnAnswerBelowTheFloorIsNotTaken(t *testing.T) {
	t.Parallel()
	f := newFollower(Config{Log: zap.NewNop()}, sum{}, &Clock{}, &floor{})
	asOf := time.Now()
	_, err := following(t.Context(), f, func(*sum) (int, time.Time, error) {
		f.floor.raise(asOf)
		return 7, asOf, nil
	})
	var refused *FollowerError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, FollowerAhead, refused.State)

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = following(ctx, f, func(*sum) (int, time.Time, error) { return 0, time.Time{}, context.Canceled })
	require.ErrorIs(t, err, context.Canceled)
	require.NotErrorAs(t, err, &refused, "the caller gave up, not the follower")
}
