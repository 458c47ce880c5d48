package sqldb

import (
	"cmp"
	"fmt"
	"slices"
)

const (
	// readConnections is the default number of connections for reads, on the primary and on the follower each.
	readConnections = 8
	// adminConnections is the default number of connections for background jobs and for an operator's requests.
	adminConnections = 5
)

// poolSizes divides Config.MaxConnections between the pools. Each pool gets at least one connection, so no kind of
// work waits for another kind. Below the default, the largest pools shrink first. Above the default, reads get the rest.
//
// The follower's pool counts too, because a failover can make the standby the primary.
func (d *Traits) poolSizes(cfg Config) (map[PoolKind]int, error) {
	sizes := map[PoolKind]int{
		PoolWrite:     cfg.WriteConnections(d),
		PoolRead:      readConnections,
		PoolAdmin:     adminConnections + d.BarrierConns,
		poolHeartbeat: 1,
	}
	readers := []PoolKind{PoolRead}
	if d.followerURL(cfg) != "" {
		sizes[PoolFollower] = readConnections
		readers = append(readers, PoolFollower)
	}
	if d.FollowerReads {
		sizes[poolProbe] = 1
	}

	total := 0
	for _, size := range sizes {
		total += size
	}

	limit := cmp.Or(cfg.MaxConnections, total)
	if limit < len(sizes) {
		return nil, fmt.Errorf("--max-connections: want at least %d, one for each kind of work, have %d", len(sizes), limit)
	}

	for range total - limit {
		largest := slices.MaxFunc([]PoolKind{PoolAdmin, PoolFollower, PoolRead, PoolWrite},
			func(a, b PoolKind) int { return sizes[a] - sizes[b] })
		sizes[largest]--
	}
	for i := range limit - total {
		sizes[readers[i%len(readers)]]++
	}
	return sizes, nil
}
