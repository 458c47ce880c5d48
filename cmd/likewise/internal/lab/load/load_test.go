package load

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	errBusy   = errors.New("busy")
	errBroken = errors.New("broken")
)

func TestRunMeasures(t *testing.T) {
	t.Parallel()
	const ms, s = time.Millisecond, time.Second
	for name, test := range map[string]struct {
		cfg Config
		// Each call takes callTime. A call that starts during the stall first waits for the stall's end.
		callTime, stallFrom, stallTo time.Duration
		succeeded, refused, unsent   int64
		p99                          time.Duration
	}{
		"closed loop": {
			cfg: Config{Clients: 4}, callTime: 10 * ms, succeeded: 4000, p99: 10 * ms,
		},
		"open loop keeps its rate": {
			cfg: Config{Clients: 64, Rate: 250}, callTime: 100 * ms, succeeded: 2475, p99: 100 * ms,
		},
		"latency includes the wait behind a stall": {
			cfg: Config{Clients: 4, Rate: 100}, stallFrom: 5 * s, stallTo: 6 * s, succeeded: 1000, p99: 900 * ms,
		},
		"latency includes a stall beyond the end": {
			cfg: Config{Clients: 4, Rate: 100}, stallFrom: 9 * s, stallTo: 11 * s, succeeded: 900, unsent: 96, p99: 1900 * ms,
		},
		"warm-up is not measured": {
			cfg: Config{Clients: 4, Rate: 100, WarmUp: 2 * s}, callTime: 10 * ms, stallTo: s, succeeded: 1000, p99: 10 * ms,
		},
		"refusals are counted apart": {
			cfg: Config{Clients: 4, IsRefusal: func(error) bool { return true }}, callTime: 10 * ms, succeeded: 3000, refused: 1000, p99: 10 * ms,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg, start, inFlight := test.cfg, time.Now(), make([]atomic.Bool, test.cfg.Clients)
				cfg.Duration = 10 * s
				cfg.Do = func(_ context.Context, client int) error {
					if inFlight[client].Swap(true) {
						return errBroken
					}
					defer inFlight[client].Store(false)
					if now := time.Since(start); now >= test.stallFrom && now < test.stallTo {
						<-time.After(test.stallTo - now)
					}
					<-time.After(test.callTime)
					if test.refused > 0 && client == 0 {
						return errBusy
					}
					return nil
				}
				result, err := Run(t.Context(), cfg)
				require.NoError(t, err)
				require.Equal(t, cfg.Duration, result.Elapsed)
				// A call that returns exactly at the end may or may not count.
				require.InDelta(t, test.succeeded, result.Succeeded, 4)
				require.InDelta(t, test.refused, result.Refused, 1)
				require.Equal(t, test.unsent, result.Unsent)
				require.InEpsilon(t, test.p99, result.Latency.P99, 0.03)
			})
		})
	}
}

func TestRunEndsEarly(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		rate                float64
		failAfter, deadline time.Duration
	}{
		"a call fails in a closed loop":     {0, time.Minute, time.Hour},
		"a call fails in an open loop":      {0.1, time.Minute, time.Hour},
		"the context ends in a closed loop": {0, time.Hour, time.Minute},
		"the context ends in an open loop":  {0.1, time.Hour, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeoutCause(t.Context(), test.deadline, errBroken)
				defer cancel()
				start := time.Now()
				result, err := Run(ctx, Config{Clients: 10, Rate: test.rate, Duration: time.Hour, Do: func(context.Context, int) error {
					if time.Since(start) >= test.failAfter {
						return errBroken
					}
					<-time.After(time.Second)
					return nil
				}})
				require.ErrorIs(t, err, errBroken)
				require.Equal(t, time.Minute, result.Elapsed)
				require.Positive(t, result.Succeeded)
			})
		})
	}
}
