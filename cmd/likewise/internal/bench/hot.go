package bench

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/cmd/likewise/internal/lab/naive"
	"likewise/storage"
)

type hotCommand struct {
	Common    commonFlags  `embed:""`
	Cluster   clusterFlags `embed:""`
	Counting  string       `default:"sync" enum:"sync,async" placeholder:"MODE" help:"Count in this mode: sync or async."`
	NoCompare bool         `help:"Skip the naive designs."`
	PoolSizes []int        `default:"4,8,16,32" placeholder:"N" help:"Try each naive design with these numbers of database connections, and report the fastest."`
}

func (*hotCommand) Help() string {
	return `The naive designs run behind the same API: "blind" adds one for each request, "single-row" runs one transaction for each write, and "sharded" does the same with 64 counter rows. Use --clients 1 for the latency of a single write.

Example:
  likewise bench hot --regions eu,us,ap --no-compare`
}

func (c *hotCommand) Validate() error {
	if len(c.PoolSizes) == 0 {
		return cli.FlagErrorf("pool-sizes", "want at least one number")
	}
	err := cmp.Or(c.Common.check(), c.Cluster.check())
	for _, size := range c.PoolSizes {
		err = cmp.Or(err, cli.CheckRange("pool-sizes", size, 1, maxConnections))
	}
	return err
}

func (c *hotCommand) Run(ctx context.Context, std cli.Streams) error {
	return execute(ctx, std, &c.Common, c.measure)
}

func (c *hotCommand) measure(ctx context.Context, r *run) error {
	r.result.Benchmark, r.result.Videos = "hot", 1
	nodes, err := r.startNodes(ctx, c.Cluster, c.Counting)
	if err != nil {
		return err
	}
	videos := videoIDs(1)
	users, err := r.newUsers(max(c.Cluster.Users, r.flags.Clients), func() storage.VideoID { return videos[0] })
	if err != nil {
		return err
	}
	clients, conns := newWriters(users, r.flags.Clients), r.newConnPool(nodes)
	samples, err := r.warmUpAndMeasure(ctx, nodes, clients.job("hot", r.flags.rate(), conns))
	if err != nil {
		return err
	}
	conns.close()
	r.result.measurement = samples[0].asWrites()
	if err := r.checkCounts(ctx, nodes, videos, clients.expected()); err != nil || c.NoCompare {
		return err
	}
	for _, design := range []string{designBlind, designSingleRow, designSharded} {
		trial := naiveTrial{run: r, design: design, clients: newWriters(users, r.flags.Clients)}
		fastest, err := trial.measureFastest(ctx, c.PoolSizes)
		if err != nil {
			return err
		}
		r.result.Compared = append(r.result.Compared, fastest)
		r.result.Ratios["hot_to_"+design] = ratio(r.result.ChangesPerSecond, fastest.ChangesPerSecond)
	}
	return nil
}

// naiveTrial measures one naive design on a database of its own.
type naiveTrial struct {
	run         *run
	design      string
	clients     writers
	databaseURL string
}

// measureFastest briefly tries each pool size, measures the design with the fastest size, and checks the design's counts.
func (t *naiveTrial) measureFastest(ctx context.Context, poolSizes []int) (_ measurement, err error) {
	if t.databaseURL, err = t.run.createDatabase(ctx); err != nil {
		return measurement{}, err
	}
	if err := naive.Migrate(ctx, t.databaseURL); err != nil {
		return measurement{}, err
	}
	duration := t.run.flags.Duration / 3 // the three designs share one --duration
	fastest := measurement{Connections: poolSizes[0]}
	if len(poolSizes) > 1 {
		for _, connections := range poolSizes {
			tried, err := t.measure(ctx, connections, 0, duration/5)
			if err != nil {
				return measurement{}, err
			}
			if tried.ChangesPerSecond > fastest.ChangesPerSecond {
				fastest = tried
			}
		}
	}
	if fastest, err = t.measure(ctx, fastest.Connections, t.run.flags.WarmUp/2, duration); err != nil {
		return measurement{}, err
	}
	return fastest, t.check(ctx)
}

// measure starts the design with a number of database connections, writes as fast as possible, and stops the design.
func (t *naiveTrial) measure(ctx context.Context, connections int, warmUp, duration time.Duration) (measurement, error) {
	server, stop, err := startBaseline(ctx, t.design, t.databaseURL, connections)
	if err != nil {
		return measurement{}, err
	}
	defer stop()
	conns := t.run.newConnPool(server)
	defer conns.close()
	writes := t.clients.job(t.design, 0, conns)
	if err := t.run.warmUp(ctx, warmUp, writes); err != nil {
		return measurement{}, err
	}
	samples, err := t.run.measure(ctx, server, duration, writes)
	if err != nil {
		return measurement{}, err
	}
	m := samples[0].asWrites()
	m.Connections = connections
	return m, nil
}

// check compares the design's counts with the acknowledged writes. The clients send no
// duplicates, so even the blind design must have counted each write exactly once.
func (t *naiveTrial) check(ctx context.Context) error {
	counted, recount, err := naive.Totals(ctx, t.databaseURL)
	if err != nil {
		return fmt.Errorf("check %s: %w", t.design, err)
	}
	want, found := t.clients.expected(), &t.run.result.findings
	if t.design == designBlind { // this design stores no reactions, and never subtracts
		found.addDrift(distance(counted.Likes+counted.Dislikes, want.changes)-want.unknown, "blind: the counts differ from the acknowledged writes")
		return nil
	}
	drift := distance(counted.Likes, recount.Likes) + distance(counted.Dislikes, recount.Dislikes)
	found.addDrift(drift, t.design+": the counts differ from a recount")
	lost := distance(recount.Likes, want.likes) + distance(recount.Dislikes, want.dislikes) - 2*want.unknown
	found.addLost(lost, t.design+": the stored reactions differ from the acknowledged reactions")
	return nil
}
