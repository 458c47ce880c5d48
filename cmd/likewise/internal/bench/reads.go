package bench

import (
	"cmp"
	"context"
	"fmt"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage"
)

// readRounds is how often the node and the empty handler take turns, so that a change in the machine's speed affects both.
const readRounds = 8

type readsCommand struct {
	Common commonFlags `embed:""`
	Serve  serveFlags  `embed:""`
	Videos int         `default:"100" placeholder:"N" help:"Spread the reads evenly over this many videos."`
}

func (*readsCommand) Help() string {
	return `The clients alternate between one node and "echo", which has the same HTTP server but an empty handler.

Example:
  likewise bench reads --duration 30s`
}

func (c *readsCommand) Validate() error {
	return cmp.Or(c.Common.check(), cli.CheckRange("videos", c.Videos, 1, maxIDs))
}

func (c *readsCommand) Run(ctx context.Context, std cli.Streams) error {
	return execute(ctx, std, &c.Common, c.measure)
}

func (c *readsCommand) measure(ctx context.Context, r *run) error {
	r.result.Benchmark, r.result.Videos = "reads", c.Videos
	node, err := r.startNodes(ctx, clusterFlags{Regions: []string{region}, Nodes: 1, Serve: c.Serve}, "sync")
	if err != nil {
		return err
	}
	videos := videoIDs(c.Videos)
	want, err := r.likeEach(ctx, node, videos)
	if err != nil {
		return err
	}
	echo, stop, err := startBaseline(ctx, designEcho, r.databaseURL, 1)
	if err != nil {
		return err
	}
	defer stop()
	nodeReads, echoReads := &readTrial{name: "reads", server: node}, &readTrial{name: designEcho, server: echo}
	if err := r.alternate(ctx, videos, nodeReads, echoReads); err != nil {
		return err
	}
	baseline := combine(echoReads.samples).asReads()
	r.result.measurement, r.result.Compared = combine(nodeReads.samples).asReads(), []measurement{baseline}
	r.result.Ratios["reads_to_echo"] = ratio(r.result.ReadsPerSecond, baseline.ReadsPerSecond)
	r.result.Ratios["reads_to_echo_cpu"] = ratio(r.result.ServerCPU, baseline.ServerCPU)
	return r.checkCounts(ctx, node, videos, want)
}

// likeEach gives each video one like, so that the reads return counts that the final check can verify.
func (r *run) likeEach(ctx context.Context, node target, videos []storage.VideoID) (expected, error) {
	conn := r.newConnPool(node)[0]
	var all writers
	for _, video := range videos {
		u, err := newUser("user-0", video)
		if err != nil {
			return expected{}, err
		}
		w := newWriters([]user{u}, 1)[0]
		if err := cmp.Or(ctx.Err(), w.write(ctx, conn)); err != nil {
			return expected{}, fmt.Errorf("like %s: %w", video, err)
		}
		all = append(all, w)
	}
	return all.expected(), nil
}

// readTrial collects the samples of one server.
type readTrial struct {
	name    string
	server  target
	job     job
	samples []sample
}

// alternate warms up each server, and then measures the servers in turn. Each server gets --duration in total.
func (r *run) alternate(ctx context.Context, videos []storage.VideoID, trials ...*readTrial) (err error) {
	for _, t := range trials {
		if t.job, err = r.readJob(t.name, t.server, videos, uniform); err != nil {
			return err
		}
		if err := r.warmUp(ctx, r.flags.WarmUp, t.job); err != nil {
			return err
		}
	}
	for range readRounds {
		for _, t := range trials {
			samples, err := r.measure(ctx, t.server, r.flags.Duration/readRounds, t.job)
			if err != nil {
				return err
			}
			t.samples = append(t.samples, samples...)
		}
	}
	return nil
}
