package main

import (
	"context"
	"errors"

	"likewise/deploy/local/cluster"
)

// measureRegions starts one Likewise node in each of three regions, and sends a load to the first node. That node
// forwards two thirds of the writes. The network adds no delay, so the result shows the CPU cost of forwarding.
// The nodes run only for this load, so that their background jobs do not disturb the other loads.
func (b *bench) measureRegions(ctx context.Context, l load) (err error) {
	const database = "regions"
	if err := b.postgres.CreateDatabase(ctx, database); err != nil {
		return err
	}

	regions, err := cluster.Start(ctx, cluster.Config{
		Binary:         b.likewise,
		Regions:        []string{"eu", "us", "ap"},
		NodesPerRegion: 1,
		DatabaseURL:    b.postgres.URL(database),
		JWTSecret:      secret,
		DefaultLimits:  true,
		Args:           []string{"--peer-proxy", ""}, // the nodes call each other directly
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, regions.Close(context.WithoutCancel(ctx))) }()

	first := regions.Nodes()[0]
	likewise := &target{name: "likewise", addr: first.Addr(), opsAddr: first.OpsAddr(), database: b.postgres.Pid(), databaseName: database}
	for _, node := range regions.Nodes() {
		likewise.servers = append(likewise.servers, node.Pid())
	}

	if err := b.compareLoad(ctx, l, []*target{likewise}); err != nil {
		return err
	}

	return b.postgres.Exec(ctx, database, recountLikewise)
}
