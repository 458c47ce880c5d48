package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"

	"likewise/cmd/likewise/internal/cli"
	"likewise/cmd/likewise/internal/lab/load"
	"likewise/storage"
)

// job is one kind of call that all clients make.
type job struct {
	name string
	rate float64 // see load.Config.Rate
	call func(ctx context.Context, client int) error
}

// sample holds the raw figures of one job. If jobs run together, cpu and calls cover all of these jobs.
type sample struct {
	load.Result
	name  string
	cpu   cpuTimes
	calls int64
}

// warmUpAndMeasure runs the jobs together, first for the warm-up and then for the duration that the flags set.
func (r *run) warmUpAndMeasure(ctx context.Context, servers target, jobs ...job) ([]sample, error) {
	if err := r.warmUp(ctx, r.flags.WarmUp, jobs...); err != nil {
		return nil, err
	}
	return r.measure(ctx, servers, r.flags.Duration, jobs...)
}

func (r *run) warmUp(ctx context.Context, duration time.Duration, jobs ...job) error {
	if duration == 0 {
		return nil
	}
	_, err := r.sendLoad(ctx, "warming up", duration, jobs)
	return err
}

// measure runs the jobs together, and returns one sample for each job.
func (r *run) measure(ctx context.Context, servers target, duration time.Duration, jobs ...job) ([]sample, error) {
	cpuBefore, callsBefore := r.cpuTimes(servers), r.calls.Load()
	samples, err := r.sendLoad(ctx, "measuring", duration, jobs)
	cpu := r.cpuTimes(servers).minus(cpuBefore)
	for i := range samples {
		samples[i].cpu, samples[i].calls = cpu, r.calls.Load()-callsBefore
	}
	return samples, err
}

func (r *run) sendLoad(ctx context.Context, activity string, duration time.Duration, jobs []job) ([]sample, error) {
	samples := make([]sample, len(jobs))
	g, ctx := errgroup.WithContext(ctx)
	var progress sync.WaitGroup
	defer progress.Wait() // g.Wait cancels ctx
	progress.Go(func() { r.showProgress(ctx, activity+" "+jobs[0].name, duration) })
	for i, j := range jobs {
		g.Go(func() error {
			measured, err := load.Run(ctx, load.Config{
				Clients: r.flags.Clients, Rate: j.rate, Duration: duration, IsRefusal: isRefusal,
				Do: func(ctx context.Context, client int) error {
					r.calls.Add(1)
					return j.call(ctx, client)
				},
			})
			if err != nil {
				return fmt.Errorf("%s %s: %w", activity, j.name, err)
			}
			samples[i] = sample{Result: measured, name: j.name}
			return nil
		})
	}
	return samples, g.Wait()
}

// showProgress draws the elapsed seconds on a terminal until ctx ends.
func (r *run) showProgress(ctx context.Context, task string, duration time.Duration) {
	bar := cli.NewProgress(r.std, task, int64(duration/time.Second)+1)
	defer bar.Clear()
	for storage.Sleep(ctx, time.Second) {
		bar.Add(1)
	}
}

// isRefusal reports whether a call failed because the server was overloaded. Such a call does not end the benchmark.
func isRefusal(err error) bool {
	_, overloaded := errors.AsType[*storage.OverloadedError](err)
	return overloaded || connect.CodeOf(err) == connect.CodeResourceExhausted || isOutcomeUnknown(err)
}

// isOutcomeUnknown reports whether a failed write may have committed.
func isOutcomeUnknown(err error) bool {
	return err != nil && (connect.CodeOf(err) == connect.CodeDeadlineExceeded || connect.CodeOf(err) == connect.CodeUnavailable)
}

// combine merges consecutive samples of one job. Each percentile of the result is the mean of the samples' percentiles.
func combine(samples []sample) (sum sample) {
	n := time.Duration(len(samples))
	for _, s := range samples {
		sum.name = s.name
		sum.Elapsed += s.Elapsed
		sum.Succeeded += s.Succeeded
		sum.Refused += s.Refused
		sum.Unsent += s.Unsent
		sum.calls += s.calls
		sum.cpu = sum.cpu.plus(s.cpu)
		sum.Latency.P50 += s.Latency.P50 / n
		sum.Latency.P90 += s.Latency.P90 / n
		sum.Latency.P99 += s.Latency.P99 / n
		sum.Latency.P999 += s.Latency.P999 / n
		sum.Latency.Max = max(sum.Latency.Max, s.Latency.Max)
	}
	return sum
}

// cpuTimes holds the CPU seconds of the load generator, of the server processes, and of PostgreSQL.
type cpuTimes struct{ generator, server, database float64 }

func (t cpuTimes) plus(other cpuTimes) cpuTimes {
	return cpuTimes{t.generator + other.generator, t.server + other.server, t.database + other.database}
}

func (t cpuTimes) minus(other cpuTimes) cpuTimes {
	return cpuTimes{t.generator - other.generator, t.server - other.server, t.database - other.database}
}

// ticksPerSecond is the unit of the CPU times in Linux's /proc.
const ticksPerSecond = 100

// cpuTimes returns the CPU times so far. They are zero on a system without /proc.
// The database's time is also zero if this command did not start PostgreSQL.
func (r *run) cpuTimes(servers target) (times cpuTimes) {
	postmaster := r.server.Pid()
	processes, _ := procfs.AllProcs()
	for _, p := range processes {
		stat, err := p.Stat()
		switch {
		case err != nil: // the process has just exited
		case p.PID == os.Getpid():
			times.generator += stat.CPUTime()
		case slices.Contains(servers.pids, p.PID):
			times.server += stat.CPUTime()
		case postmaster != 0 && (p.PID == postmaster || stat.PPID == postmaster):
			// PostgreSQL runs each session as a child process. CUTime and CSTime cover the sessions that have ended.
			times.database += stat.CPUTime() + float64(stat.CUTime+stat.CSTime)/ticksPerSecond
		}
	}
	return times
}
