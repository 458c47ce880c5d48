package storage

import (
	"time"
)

// ShardKey names one counter shard.
type ShardKey struct {
	Video VideoID
	Slot  Slot
}

// CounterShard is one addend of a video's counts.
type CounterShard struct {
	Slot     Slot
	Likes    int64
	Dislikes int64
	// Rev increases with every update of the shard, even across a removal. It starts at the
	// database's time in microseconds.
	Rev int64
}

// Source selects where counts are read. The zero value means no source.
type Source int

// The sources.
const (
	// Follower is a slightly stale replica in this region: a hot standby, or a follower read.
	// It needs no cross-region round trip and works while the primary is down.
	Follower Source = iota + 1
	// Primary gives strong reads, which include every write acknowledged before the read began.
	Primary
)

func (s Source) String() string {
	switch s {
	case Follower:
		return "follower"
	case Primary:
		return "writer"
	default:
		return "none"
	}
}

// CountShards are all counter shards of one video in one snapshot.
type CountShards struct {
	Shards []CounterShard
	// AsOf is a time on the database's clock. The shards include every write acknowledged before AsOf.
	AsOf time.Time
	// ProjectionLag is how much later AsOf would be with synchronous counting.
	ProjectionLag time.Duration
	// Source is where the shards were read.
	Source Source
	// Video is the video's state in the same snapshot.
	Video VideoState
	// Identity is the identity of the database that the shards belong to: see Store.Identity.
	Identity string
}

// SnapshotTime is the as-of of the snapshot that the shards and the video's state were read in.
func (c CountShards) SnapshotTime() time.Time { return c.AsOf.Add(c.ProjectionLag) }

// Own is a user's reaction to a video.
type Own struct {
	State
	// Recent means that the caller's counts may lack the reaction. Counts then includes it,
	// or is nil while the projection is far behind.
	Recent bool
	Counts *Counts
}

// Recount holds the sum of a video's counter shards and the count of its reaction rows, both
// from one snapshot. A difference means that the data is corrupt.
type Recount struct{ Stored, Rows Tally }
