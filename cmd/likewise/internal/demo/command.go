// Package demo implements "likewise demo", which runs several regions on one machine.
//
// The demo starts a database and a process for each node, and sends the traffic of simulated users.
// At the end it checks every count, and reports the errors of two naive counters that received the same traffic.
// It stops every process that it started, and removes every temporary file.
package demo

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/deploy/local/cockroach"
	"likewise/storage/sqldb"
)

// interactiveRate is the default of --rate without --headless. It leaves most of a laptop's CPU to the Lab.
const interactiveRate = 200

// Command is "likewise demo".
type Command struct {
	Regions []string      `placeholder:"NAME" xor:"regions" help:"Name the regions. Without it, use eu,us,ap, or the regions of --cockroach-global."`
	Nodes   int           `default:"2" placeholder:"N" help:"Start this many nodes in each region."`
	Port    int           `default:"8080" placeholder:"N" help:"Use this port for the first node, the next ports for the other nodes, and the port below for the Lab. A free port replaces a port in use. Port 0 selects free loopback addresses."`
	RTT     time.Duration `name:"rtt" default:"40ms" help:"Add this round-trip time to calls between regions; 0 turns the delay off."`

	Headless bool          `help:"Only run traffic and check the counts, without the Lab. Needs --duration."`
	Duration time.Duration `help:"Stop after this time, such as 20s. Without it, run until Ctrl-C."`
	Rate     *float64      `placeholder:"N" help:"Limit the simulated users to this many actions a second; 0 turns the traffic off. Without it, the limit is 200, or none with --headless."`
	JSON     bool          `name:"json" help:"Print the results as JSON, and all other output on standard error."`

	Clients int     `default:"48" placeholder:"N" group:"Traffic:" help:"Run this many concurrent clients in each region."`
	Seed    *uint64 `placeholder:"N" group:"Traffic:" help:"Repeat the clients' random choices of an earlier run."`

	DB              string  `name:"db" default:"postgres" enum:"postgres,cockroach" group:"Database:" help:"Run on postgres or cockroach."`
	Counting        *string `enum:"sync,async" placeholder:"MODE" group:"Database:" help:"Update counts in each write's transaction (sync), or from the change log (async). Without it, use sync, or the mode stored in --data."`
	Data            string  `type:"path" placeholder:"DIR" xor:"data" group:"Database:" help:"Keep PostgreSQL's data in this folder for the next demo."`
	PostgresURL     string  `env:"LIKEWISE_POSTGRES_URL" placeholder:"URL" xor:"data,bin" group:"Database:" help:"Create a temporary database on this PostgreSQL server, instead of starting a primary and standbys."`
	PostgresBin     string  `type:"path" placeholder:"DIR" xor:"bin" group:"Database:" help:"Run initdb and postgres from this folder. Without it, use LIKEWISE_POSTGRES_BIN, or search for them, or download them."`
	CockroachBin    string  `type:"path" placeholder:"FILE" group:"Database:" help:"Run this CockroachDB binary. Without it, use COCKROACH_BINARY or the PATH. The demo never downloads CockroachDB."`
	CockroachNodes  int     `default:"1" placeholder:"N" group:"Database:" help:"Start this many CockroachDB nodes in each region."`
	CockroachGlobal bool    `xor:"regions" group:"Database:" help:"Run \"cockroach demo --global\", which simulates nine nodes in three distant regions."`
}

// Help returns the description that --help prints.
func (*Command) Help() string {
	return "Start a database, nodes and simulated users. Open the first URL to see the Lab, a web page that lets you break the system. " +
		"Ctrl-C checks the counts, stops all processes and removes all temporary files. " +
		`The exit status is 1 if a count is wrong or an acknowledged reaction is lost.

Example:
  likewise demo --headless --duration 20s --json`
}

// Validate checks the flags. kong calls it.
func (c *Command) Validate() error {
	regions, err := cli.ParseRegions(c.regions())
	for i := range min(len(regions), len(c.Regions)) {
		c.Regions[i] = string(regions[i]) // without surrounding spaces
	}

	return cmp.Or(
		err,
		cli.CheckRange("nodes", c.Nodes, 1, 100),
		cli.CheckRange("port", c.Port, 0, 65535),
		cli.CheckRange("rtt", c.RTT, 0, time.Minute),
		cli.CheckRange("clients", c.Clients, 1, 10_000),
		cli.CheckRange("cockroach-nodes", c.CockroachNodes, 1, 100),
		cli.CheckDatabaseURL("postgres-url", c.PostgresURL),
		c.validateTraffic(),
		c.validateDatabase(),
	)
}

func (c *Command) validateTraffic() error {
	switch {
	case c.Duration < 0:
		return cli.FlagErrorf("duration", "want 0 or more, have %s", c.Duration)
	case c.Headless && c.Duration == 0:
		return errors.New("--headless needs --duration, such as --duration 20s")
	case c.Rate != nil && !(*c.Rate >= 0): // also refuses NaN
		return cli.FlagErrorf("rate", "want 0 or more, have %g", *c.Rate)
	default:
		return nil
	}
}

func (c *Command) validateDatabase() error {
	switch {
	case c.onCockroach() && cmp.Or(c.PostgresURL, c.PostgresBin, c.Data) != "":
		return errors.New("--postgres-url, --postgres-bin and --data need --db postgres")
	case !c.onCockroach() && (c.CockroachBin != "" || c.CockroachNodes != 1 || c.CockroachGlobal):
		return errors.New("--cockroach-bin, --cockroach-nodes and --cockroach-global need --db cockroach")
	case c.CockroachGlobal && c.CockroachNodes != 1:
		return errors.New("--cockroach-global always has nine nodes: leave out --cockroach-nodes")
	default:
		return nil
	}
}

// Run runs the demo, and prints the results after all processes have stopped.
func (c *Command) Run(ctx context.Context, std cli.Streams) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	checkCtx, cancelCheck := untilSecondSignal(ctx)
	defer cancelCheck()

	out := std.Out
	if c.JSON {
		out = std.Err
	}
	e := &environment{
		flags:          c,
		regions:        c.regions(),
		showStatusLine: !c.Headless && cli.IsTerminal(out),
		out:            cancelOnError{out, cancel},
		log:            cancelOnError{std.Err, cancel},
	}

	r, err := e.runDemo(ctx, checkCtx)
	if err != nil {
		return err
	}

	if c.JSON {
		err = cli.PrintJSON(std.Out, r)
	} else {
		err = r.writeText(std.Out)
	}
	return cmp.Or(err, cli.WithStatus(cli.StatusRefused, r.err()))
}

// untilSecondSignal returns a context that only the second stop signal cancels. Without this handler, the second
// signal would kill the demo before its cleanup. A closing terminal can send SIGHUP twice.
func untilSecondSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)

	go func() {
		defer cancel()
		defer signal.Stop(signals)
		for range 2 {
			select {
			case <-signals:
			case <-ctx.Done():
			}
		}
	}()

	return ctx, cancel
}

// cancelOnError stops the demo when a write fails, for example because the reader of a pipe has exited.
type cancelOnError struct {
	writer io.Writer
	cancel context.CancelFunc
}

func (c cancelOnError) Write(p []byte) (int, error) {
	n, err := c.writer.Write(p)
	if err != nil {
		c.cancel()
	}
	return n, err
}

func (c *Command) onCockroach() bool { return c.DB == string(sqldb.CockroachDB) }

func (c *Command) regions() []string {
	switch {
	case c.CockroachGlobal:
		return cockroach.GlobalRegions()
	case len(c.Regions) == 0:
		return []string{"eu", "us", "ap"}
	default:
		return c.Regions
	}
}

func (c *Command) hasTraffic() bool { return c.Rate == nil || *c.Rate > 0 }

// rateLimit returns the workload's limit in actions per second, or 0 if the workload has no limit.
func (c *Command) rateLimit() float64 {
	switch {
	case c.Rate != nil:
		return *c.Rate
	case c.Headless:
		return 0
	default:
		return interactiveRate
	}
}

func (c *Command) seed() uint64 {
	if c.Seed != nil {
		return *c.Seed
	}
	return uint64(rand.Uint32()) //nolint:gosec // the seed is not secret, and 32 bits are easy to type
}
