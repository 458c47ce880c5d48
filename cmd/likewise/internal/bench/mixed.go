package bench

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage"
)

const (
	// writeShare is the fraction of the mixed workload's calls that are writes.
	writeShare = 0.1
	// maxPeakDuration limits the measurement of the peak rate.
	maxPeakDuration = 3 * time.Second
)

type mixedCommand struct {
	Common  commonFlags  `embed:""`
	Cluster clusterFlags `embed:""`
	Videos  int          `default:"100000" placeholder:"N" help:"Choose among this many videos, by Zipf's law."`
}

func (*mixedCommand) Help() string {
	return `Calls follow a fixed schedule, and a call's latency starts at its scheduled time. Reads and writes are reported separately.

Example:
  likewise bench mixed --rate 5000 --duration 30s`
}

func (c *mixedCommand) Validate() error {
	return cmp.Or(c.Common.check(), c.Cluster.check(), cli.CheckRange("videos", c.Videos, 1, maxIDs))
}

func (c *mixedCommand) Run(ctx context.Context, std cli.Streams) error {
	return execute(ctx, std, &c.Common, c.measure)
}

func (c *mixedCommand) measure(ctx context.Context, r *run) error {
	r.result.Benchmark, r.result.Videos = "mixed", c.Videos
	nodes, err := r.startNodes(ctx, c.Cluster, "sync")
	if err != nil {
		return err
	}
	videos := videoIDs(c.Videos)
	pickVideo := zipf(newRand(2*maxClients), len(videos))
	users, err := r.newUsers(max(c.Cluster.Users, r.flags.Clients), func() storage.VideoID { return videos[pickVideo()] })
	if err != nil {
		return err
	}
	clients := newWriters(users, r.flags.Clients)
	writes := clients.job("writes", 0, r.newConnPool(nodes))
	reads, err := r.readJob("reads", nodes, videos, zipf)
	if err != nil {
		return err
	}
	if r.flags.Rate == nil {
		if r.result.PeakPerSecond, err = r.measurePeak(ctx, nodes, writes, reads); err != nil {
			return err
		}
		r.result.Rate = max(r.result.PeakPerSecond/2, 1)
	}
	writes.rate, reads.rate = r.result.Rate*writeShare, r.result.Rate*(1-writeShare)
	samples, err := r.warmUpAndMeasure(ctx, nodes, writes, reads)
	if err != nil {
		return err
	}
	r.result.measurement, r.result.Compared = samples[0].asWrites(), []measurement{samples[1].asReads()}
	return r.checkCounts(ctx, nodes, videos, clients.expected())
}

// measurePeak returns the calls per second when each client sends reads and writes as fast as it can.
func (r *run) measurePeak(ctx context.Context, nodes target, writes, reads job) (float64, error) {
	random := make([]*rand.Rand, r.flags.Clients)
	for client := range random {
		random[client] = newRand(maxClients + client) // the read job uses the sequences below maxClients
	}
	peak := job{name: "the peak rate", call: func(ctx context.Context, client int) error {
		if random[client].Float64() < writeShare {
			return writes.call(ctx, client)
		}
		return reads.call(ctx, client)
	}}
	if err := r.warmUp(ctx, r.flags.WarmUp, peak); err != nil {
		return 0, err
	}
	samples, err := r.measure(ctx, nodes, min(r.flags.Duration, maxPeakDuration), peak)
	if err != nil {
		return 0, err
	}
	return round(samples[0].PerSecond()), nil
}
