package load

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// precise is how exact a latency is.
const precise = 0.004

// taking is a call that always takes as long.
func taking(d time.Duration) func(context.Context, int) error {
	return func(context.Context, int) error {
		<-time.After(d)
		return nil
	}
}

// ran runs with a clock that jumps.
func ran(t *testing.T, cfg Config) Result {
	t.Helper()
	result, err := newGenerator(cfg).run(t.Context())
	require.NoError(t, err)
	return result
}

func TestClosedLoopClientsWaitForTheirAnswers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var busy [4]atomic.Bool
		result := ran(t, Config{Clients: 4, Duration: 10 * time.Second, Do: func(_ context.Context, client int) error {
			require.False(t, busy[client].Swap(true))
			defer busy[client].Store(false)
			return taking(10*time.Millisecond)(t.Context(), client)
		}})
		require.InDelta(t, 4000, result.Done, 4)
		require.Equal(t, 10*time.Second, result.Took)
		require.InDelta(t, 400, result.PerSecond(), 1)
		require.InEpsilon(t, 10*time.Millisecond, result.Latency.P50, precise)
		require.Equal(t, result.Latency.P50, result.Latency.Max)
	})
}

func TestOpenLoopKeepsItsRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		result := ran(t, Config{Clients: 64, Rate: 250, Duration: 10 * time.Second, Do: taking(100 * time.Millisecond)})
		require.InDelta(t, 2500-25, result.Done, 1, "those of the last tenth of a second are not answered yet")
		require.InEpsilon(t, 100*time.Millisecond, result.Latency.Max, precise)
		require.Zero(t, result.Unsent)
	})
}

// stall is a function that answers at once, but not between two moments.
func stall(from, to time.Duration) func(context.Context, int) error {
	began := time.Now()
	return func(context.Context, int) error {
		if now := time.Since(began); now >= from && now < to {
			<-time.After(to - now)
		}
		return nil
	}
}

func TestCallsThatAStallHeldUpCountFromWhenTheyWereDue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		result := ran(t, Config{Clients: 10, Rate: 100, Duration: 10 * time.Second, Do: stall(5*time.Second, 6*time.Second)})
		require.InDelta(t, 1000, result.Done, 1)
		require.Zero(t, result.Latency.P50)
		// A hundred of a thousand calls were due in that second, at even distances.
		require.InDelta(t, 900*time.Millisecond, result.Latency.P99, float64(20*time.Millisecond))
		require.InEpsilon(t, time.Second, result.Latency.Max, 2*precise)
	})
}

func TestCallsThatAStallHeldUpUntilTheEndCount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		result := ran(t, Config{Clients: 10, Rate: 100, Duration: 10 * time.Second, Do: stall(9*time.Second, 11*time.Second)})
		require.InDelta(t, 900, result.Done, 1)
		require.InDelta(t, 90, result.Unsent, 1, "ten are in flight")
		require.InEpsilon(t, 2*time.Second, result.Latency.Max, 2*precise, "these are waited for")
		require.InDelta(t, 1900*time.Millisecond, result.Latency.P99, float64(20*time.Millisecond), "the others waited for as long")
	})
}

func TestNoMoreCallsAreInFlightThanThereAreClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var flying, most atomic.Int64
		result := ran(t, Config{Clients: 8, Rate: 1000, Duration: time.Second, Do: func(context.Context, int) error {
			now := flying.Add(1)
			defer flying.Add(-1)
			for high := most.Load(); now > high && !most.CompareAndSwap(high, now); high = most.Load() {
			}
			<-time.After(100 * time.Millisecond)
			return nil
		}})
		require.EqualValues(t, 8, most.Load())
		require.InDelta(t, 80, result.Done, 8)
		require.InDelta(t, 1000-80, result.Unsent, 8)
	})
}

func TestTheWarmUpDoesNotCount(t *testing.T) {
	t.Parallel()
	for name, rate := range map[string]float64{"closed": 0, "open": 100} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				cold := stall(0, 500*time.Millisecond)
				result := ran(t, Config{
					Clients: 10, Rate: rate, WarmUp: time.Second, Duration: time.Second,
					Do: func(ctx context.Context, client int) error {
						_ = cold(ctx, client)
						return taking(10*time.Millisecond)(ctx, client)
					},
				})
				require.InEpsilon(t, 10*time.Millisecond, result.Latency.Max, precise)
				require.Equal(t, time.Second, result.Took)
				require.Zero(t, result.Windows[0].From)
			})
		})
	}
}

var (
	errBusy   = errors.New("not now")
	errBroken = errors.New("broken")
)

func isBusy(err error) bool { return errors.Is(err, errBusy) }

func TestRefusalsAreCountedAndTimedApart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		result := ran(t, Config{
			Clients: 2, Duration: time.Second, Refused: isBusy,
			Do: func(ctx context.Context, client int) error {
				if client == 0 {
					return taking(20*time.Millisecond)(ctx, client)
				}
				<-time.After(time.Millisecond)
				return errBusy
			},
		})
		require.InDelta(t, 50, result.Done, 1)
		require.InDelta(t, 1000, result.Refused, 1)
		require.InEpsilon(t, 20*time.Millisecond, result.Latency.P50, precise)
		require.InEpsilon(t, time.Millisecond, result.RefusedLatency.P50, precise)
	})
}

func TestAnErrorEndsTheRun(t *testing.T) {
	t.Parallel()
	for name, rate := range map[string]float64{"closed": 0, "open": 0.1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				result, err := newGenerator(Config{
					Clients: 10, Rate: rate, Duration: time.Hour, Refused: isBusy,
					Do: func(ctx context.Context, client int) error {
						if time.Since(began) < time.Minute {
							<-time.After(time.Second)
							return nil
						}
						return errBroken
					},
				}).run(t.Context())
				require.ErrorIs(t, err, errBroken)
				require.Equal(t, time.Minute, time.Since(began))
				require.Equal(t, time.Minute, result.Took, "what was measured until then")
				require.NotZero(t, result.Done)
			})
		})
	}
}

func TestACancelledContextEndsTheRun(t *testing.T) {
	t.Parallel()
	for name, rate := range map[string]float64{"closed": 0, "open": 10} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeoutCause(t.Context(), 90*time.Second, errBroken)
				defer cancel()
				began := time.Now()
				result, err := newGenerator(Config{
					Clients: 10, Rate: rate, WarmUp: time.Minute, Duration: time.Hour,
					Do: func(ctx context.Context, client int) error {
						select {
						case <-ctx.Done():
							return ctx.Err()
						case <-time.After(7 * time.Second):
							return nil
						}
					},
				}).run(ctx)
				require.ErrorIs(t, err, errBroken)
				require.Equal(t, 90*time.Second, time.Since(began))
				require.Equal(t, 30*time.Second, result.Took)
			})
		})
	}
}

func TestProgressIsToldEverySecondAndWindowsAddUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var told []Snapshot
		result := ran(t, Config{
			Clients: 5, WarmUp: 2 * time.Second, Duration: 10 * time.Second, Do: taking(3 * time.Millisecond),
			Progress: func(s Snapshot) { told = append(told, s) },
		})
		require.Len(t, told, 12)
		var counted int64
		for i, s := range told {
			require.Equal(t, i < 2, s.WarmUp)
			require.Equal(t, time.Second, s.Took)
			require.InEpsilon(t, 3*time.Millisecond, s.P99, precise)
			if !s.WarmUp {
				counted += s.Done
			}
		}
		require.Len(t, result.Windows, 100)
		for _, w := range result.Windows {
			counted -= w.Done
		}
		require.Zero(t, counted)
		require.Equal(t, 9900*time.Millisecond, result.Windows[99].From)
	})
}

func TestRunKeepsItsRateByARealClock(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	began := time.Now()
	result, err := Run(t.Context(), Config{
		Clients: 4, Rate: 500, WarmUp: 10 * time.Millisecond, Duration: 200 * time.Millisecond,
		Do: func(context.Context, int) error { calls.Add(1); return nil },
	})
	require.NoError(t, err)
	require.Positive(t, calls.Load())
	require.GreaterOrEqual(t, calls.Load(), result.Done)
	require.LessOrEqual(t, calls.Load(), 1+int64(500*time.Since(began).Seconds()), "no call is made before it is due")
}

func TestAConfigurationThatCannotRunIsNamed(t *testing.T) {
	t.Parallel()
	_, err := Run(t.Context(), Config{Rate: -1, WarmUp: -1})
	for _, field := range []string{"Clients:", "Rate:", "WarmUp:", "Duration:", "Do:"} {
		require.ErrorContains(t, err, field)
	}
}
