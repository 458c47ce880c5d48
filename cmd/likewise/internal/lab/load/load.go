// Package load calls a function from many clients, and measures throughput and latency.
//
// In a closed loop, each client calls again as soon as its previous call returns. In an open loop, calls
// follow a fixed schedule, and a call's latency starts at its scheduled time. So a stall also shows in the
// latency of the calls that it delays, which avoids coordinated omission.
package load

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// Config describes one measurement.
type Config struct {
	// Clients is the number of goroutines that call Do, and so the maximum number of calls in flight.
	Clients int
	// Rate is the calls per second of an open loop. Zero selects a closed loop.
	// Go's timers can fire a millisecond late, and an open loop counts that delay as latency.
	Rate float64
	// WarmUp is how long the clients run before the measurement starts.
	WarmUp time.Duration
	// Duration is the length of the measurement.
	Duration time.Duration
	// Do makes one call for a client, numbered from 0. Do must set its own timeout, because Run waits for
	// the calls that are in flight at the end.
	Do func(ctx context.Context, client int) error
	// IsRefusal, if set, reports whether an error only counts as a refused call. Any other error ends the run.
	IsRefusal func(error) bool
}

// Result holds the figures of one measurement.
type Result struct {
	// Elapsed is the measured time. It is less than Config.Duration if the run ended early.
	Elapsed time.Duration
	// Succeeded and Refused count the calls that returned within the measured time.
	Succeeded, Refused int64
	// Unsent counts the scheduled calls of an open loop that found no free client before the end.
	Unsent int64
	// Latency covers the successful calls, including calls in flight at the end, and the waits of unsent calls.
	Latency Latency
}

// PerSecond returns the rate of successful calls.
func (r Result) PerSecond() float64 { return float64(r.Succeeded) / max(r.Elapsed, 1).Seconds() }

// Run calls cfg.Do during the warm-up and the measurement, and returns when the last call has returned.
// If a call fails or ctx ends, Run returns the error together with the figures so far.
func Run(ctx context.Context, cfg Config) (Result, error) {
	if cfg.Clients < 1 || cfg.Duration <= 0 {
		return Result{}, errors.New("load: Clients and Duration must be positive")
	}
	g := &generator{Config: cfg, start: time.Now(), recorder: newRecorder(), stop: make(chan struct{})}
	clients, running := errgroup.WithContext(ctx)
	for client := range cfg.Clients {
		clients.Go(func() error { return g.runClient(running, client) })
	}
	var warmUpEnd time.Duration
	if cfg.WarmUp > 0 {
		g.sleepUntil(cfg.WarmUp, running.Done())
		g.recorder.reset()
		warmUpEnd = g.now()
	}
	g.sleepUntil(warmUpEnd+cfg.Duration, running.Done())
	measured := g.recorder.result()
	g.end = g.now()
	close(g.stop)

	err := clients.Wait()
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	result := g.recorder.result()
	result.Elapsed, result.Succeeded, result.Refused = g.end-warmUpEnd, measured.Succeeded, measured.Refused
	return result, err
}

// generator holds the state that the clients of one run share. Its times are durations since start.
type generator struct {
	Config
	start     time.Time
	recorder  *recorder
	scheduled atomic.Int64  // how many calls of an open loop the clients have taken from the schedule
	stop      chan struct{} // closed at the end of the measurement
	end       time.Duration // set before stop is closed
}

func (g *generator) now() time.Duration { return time.Since(g.start) }

// runClient makes calls until the measurement ends or a call fails.
func (g *generator) runClient(ctx context.Context, client int) error {
	for {
		due := g.awaitNextCall()
		select {
		case <-g.stop:
			if g.Rate == 0 || due >= g.end {
				return nil
			}
			g.recorder.addUnsent(g.now() - due)
			continue
		default:
		}
		switch err := g.Do(ctx, client); {
		case err == nil:
			g.recorder.addSuccess(g.now() - due)
		case g.IsRefusal != nil && g.IsRefusal(err):
			g.recorder.addRefusal()
		default:
			return err
		}
	}
}

// awaitNextCall waits until a client's next call is due or the measurement ends. It returns the call's scheduled time.
func (g *generator) awaitNextCall() time.Duration {
	if g.Rate == 0 {
		return g.now()
	}
	due := time.Duration(float64(g.scheduled.Add(1)-1) * float64(time.Second) / g.Rate)
	g.sleepUntil(due, g.stop)
	return due
}

func (g *generator) sleepUntil(due time.Duration, cancel <-chan struct{}) {
	if remaining := due - g.now(); remaining > 0 {
		select {
		case <-time.After(remaining):
		case <-cancel:
		}
	}
}
