package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	benchmark "likewise/cmd/likewise/internal/bench"
	"likewise/cmd/likewise/internal/load"
	"likewise/deploy/local/postgres"
)

type benchCmd struct {
	Workload string `arg:"" enum:"commit,hot,mixed,reads,cold,grow,naive,echo,overload" help:"What to measure: commit, hot, mixed, reads, cold, grow, naive, echo or overload."`

	Duration time.Duration `group:"traffic" placeholder:"TIME" help:"How long each thing is measured. 0 takes the default of the benchmark, 10s for most."`
	WarmUp   time.Duration `group:"traffic" placeholder:"TIME" help:"How long it runs before that. 0 takes the default of the benchmark, 2s for most."`
	Clients  int           `group:"traffic" placeholder:"N" help:"Callers, each of which calls again when it was answered. 0 takes the default of the benchmark, 256 for most."`
	Rate     float64       `group:"traffic" placeholder:"N" help:"Calls that come due in a second, whatever becomes of those before them; a call's time counts from then. --clients are then the most in flight. 0: each client calls again when it was answered; mixed takes half of the peak that it measures first."`
	Videos   int           `group:"traffic" placeholder:"N" help:"Videos of commit, mixed, reads and echo. 0 takes the default of the benchmark: 1, 100000, 100 and 100."`
	Users    int           `group:"traffic" placeholder:"N" help:"Users; each acts once before any acts again. 0 takes the default, 200000, and for cold 20000."`
	Seed     uint64        `group:"traffic" placeholder:"N" help:"Makes the choice of videos repeatable. 0 takes the default, 1."`
	Runs     int           `group:"traffic" default:"1" placeholder:"N" help:"How often to measure, each time on a fresh database. Figures are medians, with their spread. Default ${default}."`

	Regions  []string      `group:"stage" placeholder:"R" help:"For hot and mixed, a node in each of these; two thirds of the calls to three are forwarded. Default eu."`
	Nodes    int           `group:"stage" placeholder:"N" help:"For hot and mixed, nodes in each region. 0 takes the default, 1."`
	RTT      time.Duration `name:"rtt" group:"stage" placeholder:"TIME" help:"For hot and mixed, the round trip of a call between two regions. Default: none."`
	Counting string        `group:"stage" placeholder:"MODE" help:"For hot, the counting mode: sync or async. Default sync."`
	NodeArg  []string      `name:"node-arg" sep:"none" group:"stage" placeholder:"ARG" help:"Further argument of every \"likewise serve\", such as --node-arg=--commit-workers=2. May be given several times."`

	NoCompare bool          `name:"no-compare" group:"limits" help:"Leave out the naive designs, which hot measures in the same run to compare with."`
	Slow      time.Duration `group:"limits" placeholder:"TIME" help:"For overload, by how much a transaction takes longer. 0 takes the default, 50ms."`
	Deadline  time.Duration `group:"limits" placeholder:"TIME" help:"For overload, the time that callers give a call. 0 takes the default, 1s."`
	Sizes     []int         `group:"limits" placeholder:"N" help:"For grow, numbers of reactions to one video. Default 10,10000,1000000,10000000."`
	Distinct  int           `group:"limits" placeholder:"N" help:"For grow, how many videos a node is shown. 0 takes the default, 1000000."`

	PostgresURL string `group:"database" placeholder:"URL" help:"Use this running PostgreSQL, with databases of the benchmark's own that are dropped at the end. Default: start one."`
	PostgresBin string `group:"database" type:"path" placeholder:"DIR" help:"Folder of PostgreSQL's server programs, initdb and postgres. Default: look for it."`

	JSON    string `name:"json" placeholder:"FILE" help:"Write the result as one JSON object; - is standard output."`
	Plot    string `type:"path" placeholder:"FILE" help:"Draw throughput and latency over time, as SVG."`
	Profile string `type:"path" placeholder:"FILE" help:"Write a CPU profile of this process while it measures: of the commit path, for commit, and else of the load generator."`
}

func (*benchCmd) Help() string {
	return `Finds or starts PostgreSQL, with commits that wait for the disk, makes a database for each run, measures, compares every count with a recount of the reactions and those with what was acknowledged, and removes all that it made.

  commit    the commit path alone, in this process; one video, or --videos 100000
  hot       one video, by unary calls from this process to nodes in processes of their own
  mixed     many videos, some much more often than others: 90 % reads of counts, at a rate
  reads     counts from a node's cache, against echo
  cold      one lone write at a time, against the same two round trips written by hand
  grow      what the number of a video's reactions costs, and that of videos; it makes ten million first, which takes minutes
  naive     designs that people write first, behind the same front door, each at its best number of connections
  echo      empty handlers behind the same front door
  overload  a slow database, at three times what it can take

Everything shares this machine. The load generator is part of it; what it cost is said beside what nodes and database did.

Exit status 1 if a count differs from a recount, or an acknowledged change is lost.

Examples:
  likewise bench commit
  likewise bench commit --videos 100000 --runs 3 --json -
  likewise bench hot --regions eu,us,ap --plot hot.svg
  likewise bench mixed --rate 5000 --duration 30s`
}

// check implements checker.
func (c *benchCmd) check() error {
	errs := []error{
		notLess("duration", c.Duration), notLess("warm-up", c.WarmUp), notLess("rtt", c.RTT), notLess("slow", c.Slow), notLess("deadline", c.Deadline),
		demoRange("clients", c.Clients, 0, 10_000), demoRange("videos", c.Videos, 0, 10_000_000), demoRange("users", c.Users, 0, 10_000_000),
		demoRange("runs", c.Runs, 1, 100), demoRange("nodes", c.Nodes, 0, 100), demoRange("distinct", c.Distinct, 0, 100_000_000),
		checkDatabase("postgres-url", c.PostgresURL), checkCounting(c.Counting),
	}
	if !(c.Rate >= 0) {
		errs = append(errs, wrongf("rate", "want 0 or more, have %g", c.Rate))
	}
	if len(c.Regions) > 0 {
		_, err := checkRegions(c.Regions)
		errs = append(errs, err)
	}
	for _, size := range c.Sizes {
		errs = append(errs, demoRange("sizes", size, 1, 100_000_000))
	}
	if c.PostgresURL != "" && c.PostgresBin != "" {
		errs = append(errs, disagreef([]string{"postgres-url", "postgres-bin"}, "a server is given or started: leave one of them out"))
	}
	return gather(append(errs, c.foreign()...)...)
}

// foreign refuses flags of other benchmarks.
func (c *benchCmd) foreign() []error {
	var errs []error
	for _, f := range []struct {
		setFlag
		of []string
	}{
		{setFlag{"videos", c.Videos != 0}, []string{"commit", "mixed", "reads", "echo"}},
		{setFlag{"regions", len(c.Regions) > 0}, []string{"hot", "mixed"}},
		{setFlag{"nodes", c.Nodes != 0}, []string{"hot", "mixed"}},
		{setFlag{"rtt", c.RTT != 0}, []string{"hot", "mixed"}},
		{setFlag{"node-arg", len(c.NodeArg) > 0}, []string{"hot", "mixed", "reads", "cold", "grow", "overload"}},
		{setFlag{"no-compare", c.NoCompare}, []string{"hot"}},
		{setFlag{"counting", c.Counting != ""}, []string{"hot"}},
		{setFlag{"slow", c.Slow != 0}, []string{"overload"}},
		{setFlag{"deadline", c.Deadline != 0}, []string{"overload"}},
		{setFlag{"sizes", len(c.Sizes) > 0}, []string{"grow"}},
		{setFlag{"distinct", c.Distinct != 0}, []string{"grow"}},
	} {
		if f.set && c.Workload != "" && !slices.Contains(f.of, c.Workload) {
			errs = append(errs, wrongf(f.name, "means nothing for %s: leave it out", c.Workload))
		}
	}
	return errs
}

func (c *benchCmd) Run(ctx context.Context, std streams) error {
	cfg, err := c.config(std)
	if err != nil {
		return err
	}
	outputs, err := c.open(std)
	if err != nil {
		return err
	}
	cfg.Profile = outputs.profile
	result, err := benchmark.Run(ctx, cfg)
	if err != nil {
		return errors.Join(c.explain(err), outputs.close())
	}
	if err := errors.Join(c.write(std, outputs, result), outputs.close()); err != nil {
		return err
	}
	if !result.Right() {
		return &statusError{statusNo, fmt.Errorf("drift is %d, %d changes are lost: neither may be", result.Drift, result.Lost)}
	}
	return nil
}

func (c *benchCmd) config(std streams) (benchmark.Config, error) {
	executable, err := os.Executable()
	if err != nil {
		return benchmark.Config{}, fmt.Errorf("finding this program, to start nodes with: %w", err)
	}
	cfg := benchmark.Config{
		Workload: benchmark.Workload(c.Workload), Executable: executable, Mint: mintUser,
		Postgres: postgres.Options{URL: c.PostgresURL, BinDir: c.PostgresBin},
		Runs:     c.Runs, WarmUp: c.WarmUp, Duration: c.Duration, Clients: c.Clients, Rate: c.Rate,
		Videos: c.Videos, Users: c.Users, Seed: c.Seed, Regions: c.Regions, Nodes: c.Nodes, RTT: c.RTT, NodeArgs: c.NodeArg,
		Alone: c.NoCompare, Slow: c.Slow, Deadline: c.Deadline, Sizes: c.Sizes, Distinct: c.Distinct,
		Counting: c.Counting, Progress: std.err,
	}
	if isTerminal(std.err) {
		cfg.ProgressEvery = time.Second
	}
	return cfg, nil
}

// benchOutputs are where the result goes, beside standard output. Each is nil if it
// was not asked for.
type benchOutputs struct{ json, plot, profile io.WriteCloser }

// open opens them before anything is started.
func (c *benchCmd) open(std streams) (o benchOutputs, err error) {
	if c.JSON == "-" {
		o.json = unclosed{std.out}
	}
	for _, file := range []struct {
		flag, path string
		to         *io.WriteCloser
	}{{"json", c.JSON, &o.json}, {"plot", c.Plot, &o.plot}, {"profile", c.Profile, &o.profile}} {
		if file.path == "" || *file.to != nil {
			continue
		}
		opened, err := os.Create(file.path)
		if err != nil {
			return o, errors.Join(usage(wrongf(file.flag, "%w: name a file that this user can write", pathError(file.path, err))), o.close())
		}
		*file.to = opened
	}
	return o, nil
}

func (o benchOutputs) close() error {
	var errs []error
	for _, w := range []io.WriteCloser{o.json, o.plot, o.profile} {
		if w != nil {
			errs = append(errs, w.Close())
		}
	}
	return errors.Join(errs...)
}

// write writes the result for people unless the JSON is all that standard output
// may hold.
func (c *benchCmd) write(std streams, o benchOutputs, result benchmark.Result) error {
	if o.json != nil {
		if err := printJSON(o.json, result); err != nil {
			return wrongf("json", "%w", err)
		}
	}
	if o.plot != nil {
		if err := load.Plot(o.plot, "likewise bench "+c.Workload+", "+result.Database, result.Windows); err != nil {
			return wrongf("plot", "%w", err)
		}
	}
	if c.JSON == "-" {
		return nil
	}
	return result.Print(std.out)
}

// explain names the flags that a database which did not come up is about.
func (c *benchCmd) explain(err error) error {
	database, ok := errors.AsType[*benchmark.DatabaseError](err)
	if !ok {
		return explainDatabase("postgres-url", err)
	}
	switch {
	case c.PostgresURL != "":
		return wrongf("postgres-url", "%w", database)
	case c.PostgresBin != "":
		return wrongf("postgres-bin", "%w", database)
	default:
		return database
	}
}
