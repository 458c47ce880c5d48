// Package capacity implements "likewise capacity", which estimates the nodes, disk space and latency of a site.
// formulas.go holds the arithmetic.
package capacity

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage"
)

// Command is "likewise capacity".
type Command struct {
	ChangesPerDay quantity `default:"500M" placeholder:"N" help:"Expect this many likes, dislikes and undos a day."`
	ReadsPerDay   quantity `default:"2G" placeholder:"N" help:"Expect this many reads of one video's counts a day."`
	PeakFactor    float64  `default:"8" placeholder:"N" help:"Expect this multiple of the average load in the busiest second."`
	HotShare      float64  `default:"0.2" placeholder:"SHARE" help:"Expect this share of the changes at peak on one video, from 0 to 1."`
	Years         int      `default:"5" placeholder:"N" help:"Size the database for this many years of traffic."`

	DB          string        `name:"db" default:"cockroach" enum:"postgres,cockroach" placeholder:"NAME" help:"Plan for this database: postgres or cockroach."`
	RegionCount int           `default:"3" placeholder:"N" help:"Spread the traffic evenly over this many regions."`
	RTT         time.Duration `name:"rtt" default:"80ms" placeholder:"TIME" help:"Assume this round-trip time between any two regions."`
	Survive     *string       `enum:"zone,region" placeholder:"GOAL" help:"Let CockroachDB survive the loss of a zone or of a region. Default: region with three or more regions, else zone."`
	NodeCores   int           `default:"4" placeholder:"N" help:"Give each Likewise node this many CPU cores."`

	ChangesPerCore   quantity `placeholder:"N" help:"Assume that one core of a node serves this many changes a second. Default: as in BENCHMARKS.md."`
	ReadsPerCore     quantity `placeholder:"N" help:"Assume that one core of a node serves this many count reads a second. Default: as in BENCHMARKS.md."`
	DBChangesPerCore quantity `name:"db-changes-per-core" placeholder:"N" help:"Assume that one core of the database commits this many changes a second. Default: as in BENCHMARKS.md on PostgreSQL, unknown on CockroachDB."`

	JSON bool `name:"json" help:"Print the estimate as JSON."`
}

// Help returns the command's description and example.
func (*Command) Help() string {
	return `The command only calculates, and connects to no server. Write a large number as 500M, 500e6 or 500000000: k is a
thousand, M a million, and G a billion. BENCHMARKS.md says how to measure the rates of your own machines.

Example:
  likewise capacity --changes-per-day 20M --reads-per-day 100M --db postgres`
}

// Validate refuses flags that are out of range or that contradict each other.
func (c *Command) Validate() error {
	switch {
	case c.Survive != nil && c.DB == "postgres":
		return cli.FlagErrorf("survive", "applies only to --db cockroach")
	case c.survivesRegion() && c.RegionCount < 3:
		return cli.FlagErrorf("survive", "region needs a --region-count of at least 3")
	}

	return errors.Join(
		cli.CheckRange("peak-factor", c.PeakFactor, 1, 1000),
		cli.CheckRange("hot-share", c.HotShare, 0, 1),
		cli.CheckRange("years", c.Years, 1, 100),
		cli.CheckRange("region-count", c.RegionCount, 1, storage.Slots),
		cli.CheckRange("rtt", c.RTT, time.Millisecond, 10*time.Second),
		cli.CheckRange("node-cores", c.NodeCores, 1, 1024),
	)
}

// Run prints the estimate.
func (c *Command) Run(std cli.Streams) error {
	db := c.cockroach()
	if c.DB == "postgres" {
		db = c.postgres()
	}

	e := c.estimate(db)
	e.Measured = c.measurements(db)
	e.Assumed = c.assumptions(db)

	if c.JSON {
		return cli.PrintJSON(std.Out, e)
	}

	printList(std.Out, "Estimate for "+cli.Plural(c.RegionCount, "region")+" on "+db.name, c.figures(e))
	printList(std.Out, "\nMeasured", e.Measured)
	printList(std.Out, "\nAssumed", e.Assumed)
	printList(std.Out, "\nWarnings", e.Warnings)

	return nil
}

// survivesRegion reports whether CockroachDB's survival goal is the loss of a region.
func (c *Command) survivesRegion() bool {
	if c.Survive != nil {
		return *c.Survive == "region"
	}
	return c.DB == "cockroach" && c.RegionCount >= 3
}

// figures lists the figures of the estimate.
func (c *Command) figures(e estimate) []string {
	databaseCores := "unknown: measure your cluster, and set --db-changes-per-core"
	if e.DatabaseCores > 0 {
		databaseCores = fmt.Sprintf("%d for writes", e.DatabaseCores)
	}

	cache := "follows the change log, so cached counts need no query"
	if e.CountsExpire {
		cache = fmt.Sprintf("expires above %d changes a second, so reads at peak need more database cores", maxPolledChanges)
	}

	nodes := strings.ReplaceAll(strings.Trim(fmt.Sprint(e.Nodes), "[]"), " ", " + ")

	return []string{
		fmt.Sprintf("Changes          %s a day, %s a second at peak", short(c.ChangesPerDay), short(e.PeakChanges)),
		fmt.Sprintf("Count reads      %s a day, %s a second at peak", short(c.ReadsPerDay), short(e.PeakReads)),
		fmt.Sprintf("Hottest video    %s changes a second at peak, in %s",
			short(e.HotVideoChanges), cli.Plural(e.HotVideoShards, "counter shard")),
		fmt.Sprintf("Nodes by region  %s, each with %s", nodes, cli.Plural(c.NodeCores, "core")),
		"Database cores   " + databaseCores,
		fmt.Sprintf("Log polls        up to %.2f database cores, at PostgreSQL's cost: every node reads every change", e.PollCores),
		"Count cache      " + cache,
		fmt.Sprintf("Reactions        %s rows after %s",
			strings.NewReplacer("G", " billion", "T", " trillion").Replace(short(e.Reactions)), cli.Plural(c.Years, "year")),
		fmt.Sprintf("Disk space       %sB of data, %sB with replication", short(e.DataBytes), short(e.DiskBytes)),
		fmt.Sprintf("Write latency    about %d ms at peak (calculated, not measured)", e.WriteLatencyMS),
		fmt.Sprintf("Count staleness  about %d ms at peak", e.CountStalenessMS),
	}
}

func printList(w io.Writer, title string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(w, "%s:\n  %s\n", title, strings.Join(lines, "\n  "))
	}
}

// measurements lists each rate with its source.
func (c *Command) measurements(db database) []string {
	databaseRate := "Nothing was measured on CockroachDB."
	if c.DBChangesPerCore > 0 || db.changesPerCore > 0 {
		databaseRate = describeRate("the database", "batched changes", c.DBChangesPerCore, db.changesPerCore)
	}

	return []string{
		describeRate("a node", "changes", c.ChangesPerCore, measuredChangesPerCore),
		describeRate("a node", "count reads", c.ReadsPerCore, measuredReadsPerCore),
		databaseRate,
	}
}

// describeRate names the rate in use and its source. flag is 0 if the operator gave no rate.
func describeRate(server, calls string, flag, measured quantity) string {
	source := "your flag"
	if flag == 0 {
		source = "on PostgreSQL, see BENCHMARKS.md"
	}

	return fmt.Sprintf("One core of %s serves %s %s a second (%s).", server, short(cmp.Or(flag, measured)), calls, source)
}

// assumptions lists the inputs of the formulas that are not measured.
func (c *Command) assumptions(db database) []string {
	return []string{
		fmt.Sprintf("The peak is %g times the average load. One video receives %.3g%% of the changes at peak.", c.PeakFactor, 100*c.HotShare),
		fmt.Sprintf("Cores are %g%% busy at peak. Each region has at least %d nodes. Regions are %s apart.", 100*utilization, minNodes, c.RTT),
		fmt.Sprintf("A slot can commit once in %s. The follower lags %s. Each node polls the change log every %s.",
			db.batchInterval, db.followerLag, pollInterval),
		fmt.Sprintf("%g%% of the changes add a reaction. Every change has an idempotency key.", 100*newReactionShare),
		fmt.Sprintf("The change log is kept for %d days, and idempotency records for 24 hours.", changeLogDays),
		fmt.Sprintf("A reaction takes %g bytes, a change %g, and an idempotency record %g, "+
			"if user ids are UUIDs and video ids have 11 bytes.", db.reactionBytes, db.changeBytes, db.idempotencyBytes),
		"Disk space omits counter shards, dead rows, compression and backups.",
	}
}

// short formats a number with three significant digits and a suffix, as in 46.3k.
func short[T ~float64](n T) string {
	suffixes := []string{"", "k", "M", "G", "T", "P", "E", "Z", "Y"}
	for n >= 999.5 && len(suffixes) > 1 {
		n /= 1000
		suffixes = suffixes[1:]
	}

	return fmt.Sprintf("%.3g%s", float64(n), suffixes[0])
}

// quantity is a flag's number, from 1 to 1e15. It may have a suffix, as in 500M.
type quantity float64

// UnmarshalText implements [encoding.TextUnmarshaler].
func (q *quantity) UnmarshalText(text []byte) error {
	exponents := strings.NewReplacer("k", "e3", "K", "e3", "M", "e6", "G", "e9", "B", "e9", "T", "e12")
	n, err := strconv.ParseFloat(exponents.Replace(string(text)), 64)
	if inRange := n >= 1 && n <= 1e15; err != nil || !inRange {
		return fmt.Errorf("want a number from 1 to 1000T, such as 500M, 500e6 or 500000000, have %q", text)
	}

	*q = quantity(n)
	return nil
}
