// Package bench implements "likewise bench", which measures throughput and latency on one machine.
//
// A benchmark uses a durable PostgreSQL server, runs nodes as child processes, and calls them over loopback.
// The load generator runs in this process, so the result reports the generator's CPU time too.
// After each run, the benchmark compares all counts with a recount and with the acknowledged writes.
package bench

import (
	"cmp"
	"time"

	"likewise/cmd/likewise/internal/cli"
)

// Command is "likewise bench". Each workload sets its own defaults for the shared flags.
type Command struct {
	Commit commitCommand `cmd:"" set:"clients=2048" help:"Measure the write path alone, without HTTP."`
	Hot    hotCommand    `cmd:"" set:"clients=512" help:"Measure writes to one video, and compare with three naive designs."`
	Reads  readsCommand  `cmd:"" set:"clients=256" help:"Measure reads of cached counts, and compare with an empty handler."`
	Mixed  mixedCommand  `cmd:"" set:"clients=256" help:"Measure nine reads for each write, on many videos."`
}

// Help returns the command's description.
func (*Command) Help() string {
	return `Each workload starts PostgreSQL, measures on a new database, and removes both. The exit status is 1 if a count differs from a recount, or if an acknowledged write is missing.

Example:
  likewise bench hot --runs 3`
}

// commonFlags are the flags of every workload.
type commonFlags struct {
	Duration time.Duration `default:"10s" placeholder:"TIME" help:"Measure for this long."`
	WarmUp   time.Duration `default:"2s" placeholder:"TIME" help:"Send load for this long before measuring. 0 turns the warm-up off."`
	Clients  int           `default:"${clients}" placeholder:"N" help:"Use this many clients. Each client has at most one call in flight."`
	Rate     *int          `placeholder:"N" help:"Send this many calls a second. Without this flag, clients call as fast as they can, and mixed uses half of its measured peak."`
	Runs     int           `default:"1" placeholder:"N" help:"Measure this many times, each time on a new database, and report the median run."`

	PostgresURL string `env:"LIKEWISE_POSTGRES_URL" xor:"postgres" placeholder:"URL" help:"Create the temporary databases on this PostgreSQL server, instead of starting a server."`
	PostgresBin string `xor:"postgres" placeholder:"DIR" help:"Take initdb and postgres from this folder, instead of searching for them."`

	JSON bool `name:"json" help:"Print the result as JSON."`
}

// The upper limits keep a typing error from exhausting the machine's memory or sockets.
const (
	maxClients = 10_000
	maxIDs     = 10_000_000 // videos or users
)

// rate returns the value for load.Config.Rate.
func (f *commonFlags) rate() float64 {
	if f.Rate == nil {
		return 0
	}
	return float64(*f.Rate)
}

func (f *commonFlags) check() error {
	switch {
	case f.Duration < time.Millisecond:
		return cli.FlagErrorf("duration", "want at least 1ms, have %s", f.Duration)
	case f.WarmUp < 0:
		return cli.FlagErrorf("warm-up", "want 0 or more, have %s", f.WarmUp)
	case f.Rate != nil && *f.Rate < 1:
		return cli.FlagErrorf("rate", "want at least 1, have %d", *f.Rate)
	}
	return cmp.Or(
		cli.CheckRange("clients", f.Clients, 1, maxClients),
		cli.CheckRange("runs", f.Runs, 1, 100),
		cli.CheckDatabaseURL("postgres-url", f.PostgresURL),
	)
}

// clusterFlags describe the nodes and the users of a workload that writes through the API.
type clusterFlags struct {
	Users   int           `default:"200000" placeholder:"N" help:"Write as this many users, in turn. Each client gets at least one user."`
	Regions []string      `default:"eu" placeholder:"NAME" help:"Start nodes in these regions."`
	Nodes   int           `default:"1" placeholder:"N" help:"Start this many nodes in each region."`
	RTT     time.Duration `name:"rtt" default:"0s" placeholder:"TIME" help:"Delay calls between regions by this round-trip time. 0 turns the delay off."`

	Serve serveFlags `embed:""`
}

// serveFlags pass arguments to the nodes.
type serveFlags struct {
	NodeArg []string `sep:"none" placeholder:"ARG" help:"Pass this argument to \"likewise serve\", as in --node-arg=--commit-workers=2. Repeat the flag for more arguments."`
}

func (f *clusterFlags) check() error {
	if f.RTT < 0 {
		return cli.FlagErrorf("rtt", "want 0 or more, have %s", f.RTT)
	}
	_, err := cli.ParseRegions(f.Regions)
	return cmp.Or(err, cli.CheckRange("users", f.Users, 1, maxIDs), cli.CheckRange("nodes", f.Nodes, 1, 100))
}
