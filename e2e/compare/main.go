// Compare runs the like button's calls against Likewise and against the two services of package service.
// "make bench" runs it. It needs Linux, PostgreSQL, redis-server and wrk.
//
// The load generator, the servers and the databases share the machine, whose speed varies. So the services take
// turns in each round, and a ratio is the median of the rounds' ratios. The exit status is 1 if a call fails,
// a reply is wrong, or the final counts differ from a recount.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"time"
)

// load is one kind of traffic.
type load struct {
	name        string
	kind        string // the argument of load.lua
	connections int
	flush       time.Duration // added to each flush of PostgreSQL's log, as on a network disk
	withWrites  bool          // 500 writes a second run beside the load, and add to its CPU time
	without     []string      // the services that skip the load
}

func (l load) isPage() bool { return l.kind != "hot" && l.kind != "spread" }

func allLoads() []load {
	const slowDisk = 2 * time.Millisecond
	redis := []string{"redis"} // the slow disk is a setting of PostgreSQL

	return []load{
		{name: "writes to one video", kind: "hot", connections: 256},
		{name: "writes to all videos", kind: "spread", connections: 256},
		{name: "writes on one connection", kind: "spread", connections: 1},
		{name: "writes to one video, slow disk", kind: "hot", connections: 256, flush: slowDisk, without: redis},
		{name: "writes to all videos, slow disk", kind: "spread", connections: 256, flush: slowDisk, without: redis},
		{name: "writes on one connection, slow disk", kind: "spread", connections: 1, flush: slowDisk, without: redis},
		{name: "public page", kind: "public", connections: 64},
		{name: "public page, gzip accepted", kind: "gzip", connections: 64, without: []string{"table", "redis"}}, // they never compress
		{name: "signed-in page", kind: "signed-in", connections: 64, without: []string{"baseline"}},
		{name: "signed-in page, strong", kind: "strong", connections: 64},
		{name: "public page beside writes", kind: "public", connections: 64, withWrites: true},
		{name: "signed-in page beside writes", kind: "signed-in", connections: 64, withWrites: true},
		{name: "public page, large catalogue", kind: "large", connections: 64}, // last, because it evicts the other loads' videos
	}
}

type options struct {
	likewise string
	baseline string
	rounds   int
	duration time.Duration
	loads    *regexp.Regexp
	profiles string
}

func main() {
	o := options{loads: regexp.MustCompile("")}
	flag.StringVar(&o.likewise, "likewise", "", "absolute path of the likewise binary")
	flag.StringVar(&o.baseline, "baseline", "", "absolute path of another likewise binary to compare with")
	flag.IntVar(&o.rounds, "rounds", 7, "number of rounds for each load")
	flag.DurationVar(&o.duration, "duration", 2*time.Second, "time for each service in a round, in whole seconds")
	flag.TextVar(o.loads, "loads", o.loads, "regular expression that selects loads by name")
	flag.StringVar(&o.profiles, "profiles", "", "absolute path of a folder for a CPU profile of Likewise under each load")
	serve := flag.String("serve", "", "internal: run the service table or redis, with the arguments ADDRESS DATABASE")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt) //nolint:forbidigo // the root context
	var err error
	switch {
	case *serve != "":
		err = runService(ctx, *serve, flag.Arg(0), flag.Arg(1))
	case o.likewise == "" || o.rounds < 1:
		err = errors.New("set -likewise, and at least one round; or run make bench")
	default:
		err = compare(ctx, o)
	}
	stop()

	if err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func compare(ctx context.Context, o options) (err error) {
	b := &bench{options: o}
	defer func() { err = errors.Join(err, b.close(context.WithoutCancel(ctx))) }()
	if err := b.start(ctx); err != nil {
		return err
	}

	fmt.Fprintf(os.Stdout, "%s. Medians of %d rounds of %s. CPU time is per call.\n", b.postgres.Describe(), o.rounds, o.duration)
	fmt.Fprintf(os.Stdout, "%-36s %-9s %8s %9s %10s %12s  %s\n",
		"load", "service", "calls/s", "p99", "server CPU", "database CPU", "Likewise's rate ÷ this rate")

	for _, t := range b.targets { // gives the pages some counts, even if -loads selects no writes
		if _, err := b.measure(ctx, t, allLoads()[1], b.duration); err != nil {
			return err
		}
	}

	for _, l := range allLoads() {
		if o.loads.MatchString(l.name) {
			if err := b.compareLoad(ctx, l, b.targets); err != nil {
				return fmt.Errorf("%s: %w", l.name, err)
			}
		}
	}
	if err := b.verify(ctx); err != nil {
		return err
	}

	regional := load{name: "writes in three regions", kind: "hot", connections: 256}
	if o.loads.MatchString(regional.name) {
		if err := b.measureRegions(ctx, regional); err != nil {
			return fmt.Errorf("%s: %w", regional.name, err)
		}
	}

	fmt.Fprintln(os.Stdout, "No call failed. The replies were right, and all counts equal a recount.")
	return nil
}

// compareLoad runs all rounds of one load, and prints a line for each service.
func (b *bench) compareLoad(ctx context.Context, l load, targets []*target) error {
	if err := b.postgres.Set(ctx, "commit_delay", fmt.Sprint(l.flush.Microseconds())); err != nil {
		return err
	}

	targets = slices.DeleteFunc(slices.Clone(targets), func(t *target) bool { return slices.Contains(l.without, t.name) })
	for _, t := range targets {
		if _, err := b.measure(ctx, t, l, time.Second); err != nil { // a warm-up
			return err
		}

		// The tables grow faster than autovacuum analyzes them. With old statistics, the table service would scan its tables.
		if t.databaseName != "" {
			if err := b.postgres.Exec(ctx, t.databaseName, "VACUUM ANALYZE"); err != nil {
				return err
			}
		}
	}

	if err := readVideos(ctx, targets, l, videos); err != nil {
		return err
	}

	runs := map[*target][]run{}
	order := slices.Clone(targets)
	for range b.rounds {
		for _, t := range order {
			// A node without readers stops following the change log, so each node gets one page in every turn.
			if err := readVideos(ctx, targets, l, 1); err != nil {
				return err
			}

			r, err := b.measure(ctx, t, l, b.duration)
			if err != nil {
				return err
			}
			runs[t] = append(runs[t], r)
		}
		slices.Reverse(order)
	}

	for _, t := range targets {
		report(l, t, runs[t], runs[targets[0]])
	}

	return b.profile(ctx, targets[0], l)
}

// report prints the medians of a service's runs, and compares each run with Likewise's run of the same round.
func report(l load, t *target, runs, likewise []run) {
	sorted := func(value func(round int) float64) []float64 {
		values := make([]float64, len(runs))
		for i := range values {
			values[i] = value(i)
		}
		return slices.Sorted(slices.Values(values))
	}

	middle := len(runs) / 2
	fmt.Fprintf(os.Stdout, "%-36s %-9s %8.0f %6.1f ms %7.0f µs %9.0f µs", l.name, t.name,
		sorted(func(i int) float64 { return runs[i].rate() })[middle],
		sorted(func(i int) float64 { return runs[i].P99 / 1000 })[middle],
		sorted(func(i int) float64 { return runs[i].serverCPU / runs[i].Calls })[middle],
		sorted(func(i int) float64 { return runs[i].databaseCPU / runs[i].Calls })[middle])

	if t.name != "likewise" {
		ratios := sorted(func(i int) float64 { return likewise[i].rate() / runs[i].rate() })
		fmt.Fprintf(os.Stdout, "  %.2f (%.2f to %.2f)", ratios[middle], ratios[0], ratios[len(ratios)-1])
	}
	if t.name == "baseline" {
		ratios := sorted(func(i int) float64 { return likewise[i].cpuPerCall() / runs[i].cpuPerCall() })
		fmt.Fprintf(os.Stdout, "; Likewise's CPU ÷ this CPU: %.2f", ratios[middle])
	}
	fmt.Fprintln(os.Stdout)
}
