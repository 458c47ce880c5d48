// Package bench measures Likewise, and checks after each run that what was
// measured was right: every count equals a recount of the reactions, and nothing
// that was acknowledged is lost.
//
// All is real: a PostgreSQL that waits for the disk, nodes as processes, calls
// over loopback. The load generator runs in this process and says what it cost,
// since it takes its share of the machine.
package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"time"

	"likewise/deploy/local/postgres"
)

// Workload names what is measured.
type Workload string

// The workloads.
const (
	Commit   Workload = "commit"   // the commit path, in this process
	Hot      Workload = "hot"      // one video, by calls
	Mixed    Workload = "mixed"    // many videos, mostly reads, at a rate
	Reads    Workload = "reads"    // counts from a node's cache, against Echo
	Cold     Workload = "cold"     // one lone write after the other, against one written by hand
	Grow     Workload = "grow"     // what a video's size and their number cost
	Naive    Workload = "naive"    // the designs that people write first
	Echo     Workload = "echo"     // empty handlers behind the same front door
	Overload Workload = "overload" // three times what a slow database can take
)

// Config says what to measure. Workload, Executable, Mint and Progress are
// required; zero values take the workload's defaults.
type Config struct {
	Workload Workload
	// Executable is the likewise binary that nodes run.
	Executable string
	// Mint makes a bearer token of the secret that nodes are started with, by
	// --dev-secret.
	Mint func(user string, ttl time.Duration) (string, error)
	// Postgres says where the database comes from.
	Postgres postgres.Options

	// Runs is how often to measure, each time on a fresh database. Default 1.
	Runs int
	// WarmUp and Duration say how long each thing is measured. WarmUp is negative
	// for none.
	WarmUp, Duration time.Duration
	// Clients is how many callers there are; in an open loop, the most calls in
	// flight.
	Clients int
	// Rate makes an open loop of a closed one, in calls per second.
	Rate float64
	// Videos is how many there are.
	Videos int
	// Users is how many there are; each acts once before any acts again.
	Users int
	// Regions has a node in each, or Nodes nodes. Default: one node in one region.
	Regions []string
	Nodes   int
	// RTT is the round trip between regions.
	RTT time.Duration
	// Seed makes the choice of videos repeatable.
	Seed uint64
	// Alone leaves out what Hot is compared with.
	Alone bool
	// PoolSizes are the numbers of connections that naive designs are tried with.
	PoolSizes []int
	// NodeArgs are further arguments of every "likewise serve".
	NodeArgs []string

	// Slow is by how much Overload slows the database's transactions, Deadline
	// what its callers give a call.
	Slow, Deadline time.Duration
	// Sizes are the numbers of reactions that Grow compares, and Distinct is how many
	// videos it shows to a node.
	Sizes    []int
	Distinct int

	// Profile, if not nil, takes a CPU profile of this process while it measures.
	Profile io.Writer
	// Progress is told in a line what happens, while it measures every ProgressEvery.
	Progress      io.Writer
	ProgressEvery time.Duration

	// Counting is the counting mode, sync or async. Empty keeps the mode of the database.
	Counting string
}

// defaultsOf are what a workload is measured with.
func defaultsOf(w Workload) Config {
	c := Config{
		Runs: 1, WarmUp: 2 * time.Second, Duration: 10 * time.Second, Clients: 256, Videos: 1,
		Users: 200_000, Regions: []string{"eu"}, Nodes: 1, Seed: 1, ProgressEvery: 5 * time.Second,
		Slow: 50 * time.Millisecond, Deadline: time.Second,
		PoolSizes: []int{4, 8, 16, 32},
		Sizes:     []int{10, 10_000, 1_000_000, 10_000_000}, Distinct: 1_000_000,
	}
	switch w {
	case Commit:
		c.Clients = 2048
	case Naive:
		c.Duration, c.WarmUp = 4*time.Second, time.Second
	case Mixed:
		c.Videos = 100_000
	case Reads, Echo:
		c.Videos = 100
	case Cold:
		c.Clients, c.Users = 1, 20_000
	case Grow:
		c.Duration = 5 * time.Second
	case Overload:
		c.Clients = 2048
	case Hot:
		c.Clients = 512 // what is shared by many is the point, and three nodes share them out
	}
	return c
}

func (c Config) withDefaults() Config {
	d := defaultsOf(c.Workload)
	c.Runs = cmp.Or(c.Runs, d.Runs)
	c.WarmUp = cmp.Or(c.WarmUp, d.WarmUp)
	c.Duration = cmp.Or(c.Duration, d.Duration)
	c.Clients = cmp.Or(c.Clients, d.Clients)
	c.Videos = cmp.Or(c.Videos, d.Videos)
	c.Users = cmp.Or(c.Users, d.Users)
	c.Nodes = cmp.Or(c.Nodes, d.Nodes)
	c.Seed = cmp.Or(c.Seed, d.Seed)
	c.Slow = cmp.Or(c.Slow, d.Slow)
	c.Deadline = cmp.Or(c.Deadline, d.Deadline)
	c.Distinct = cmp.Or(c.Distinct, d.Distinct)
	c.ProgressEvery = cmp.Or(c.ProgressEvery, d.ProgressEvery)
	if len(c.Regions) == 0 {
		c.Regions = d.Regions
	}
	if len(c.Sizes) == 0 {
		c.Sizes = d.Sizes
	}
	if len(c.PoolSizes) == 0 {
		c.PoolSizes = d.PoolSizes
	}
	c.Users = max(c.Users, c.Clients)
	return c
}

// say reports progress in one line.
func (c Config) say(format string, args ...any) { fmt.Fprintf(c.Progress, format+"\n", args...) }

// benchmark measures a workload once.
type benchmark func(context.Context, *run) (Result, error)

func (w Workload) benchmark() (benchmark, error) {
	all := []struct {
		of  Workload
		run benchmark
	}{
		{Commit, commit},
		{Hot, hot},
		{Mixed, mixed},
		{Reads, reads},
		{Cold, cold},
		{Grow, grow},
		{Naive, naiveDesigns},
		{Echo, echo},
		{Overload, overload},
	}
	var names []string
	for _, m := range all {
		if m.of == w {
			return m.run, nil
		}
		names = append(names, string(m.of))
	}
	return nil, fmt.Errorf("there is no benchmark %q: want one of %s", w, strings.Join(names, ", "))
}

// stopTimeout bounds taking everything down.
const stopTimeout = 30 * time.Second

// Run measures as often as is asked for, and stops and removes everything that it
// started and made. The result's rates and times are medians.
func Run(ctx context.Context, cfg Config) (result Result, err error) {
	measure, err := cfg.Workload.benchmark()
	if err != nil {
		return Result{}, err
	}
	cfg = cfg.withDefaults()
	s, err := raise(ctx, cfg)
	if err != nil {
		return Result{}, err
	}
	defer func() {
		stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
		defer cancel()
		err = errors.Join(err, s.server.Close(stopping))
	}()
	var results []Result
	for i := range cfg.Runs {
		if cfg.Runs > 1 {
			cfg.say("run %d of %d", i+1, cfg.Runs)
		}
		r, err := s.once(ctx, measure)
		if err != nil {
			return Result{}, err
		}
		results = append(results, r)
	}
	return summary(results), nil
}

// cpus is how many processors all of it had.
func cpus() int { return runtime.NumCPU() }
