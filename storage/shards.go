package storage

import (
	"time"
)

// ShardKey names one counter shard.
type ShardKey struct {
	Video VideoID
	Slot  Slot
}

// CounterShard is one slot's part of a video's counts. The counts are the sum of the video's shards.
type CounterShard struct {
	Slot     Slot
	Likes    int64
	Dislikes int64
	// Rev is the counter shard's revision, which increases with every update. It starts at the
	// database's time in microseconds, so a deleted and recreated shard still gets a higher revision.
	Rev int64
}

// Source selects where counts are read. The zero value means no source.
type Source int

// The sources from which counts can be read.
const (
	// Follower is a source in this region that lags slightly: a hot standby, or a CockroachDB follower read.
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
		return "primary"
	default:
		return "none"
	}
}

// CountShards are all counter shards of one video in one snapshot.
type CountShards struct {
	Shards []CounterShard
	// AsOf is a time on the database's clock. The shards include every write acknowledged before AsOf.
	AsOf time.Time
	// ProjectionLag is how far the background job that updates counts is behind the snapshot. It is
	// 0 if every write updates the counts in its own transaction.
	ProjectionLag time.Duration
	// Source is where the shards were read.
	Source Source
	// Video is the video's state in the same snapshot.
	Video VideoState
	// Identity changes whenever the database may have lost writes, as in a restore. Shards with
	// different identities must not be merged.
	Identity string
	// Position is a position that the snapshot has reached. The results of one query share the slice. A read of
	// counts from the primary has no position, because a strong read must avoid the slots' heads.
	Position Position
}

// SnapshotTime returns the database time of the snapshot in which the shards and the video's
// state were read.
func (c CountShards) SnapshotTime() time.Time { return c.AsOf.Add(c.ProjectionLag) }

// Page asks for a user's reactions to videos whose counts the caller has cached.
type Page struct {
	User UserID
	Keys []Key
	// Cached describes the cached counts of each key's video. An element is zero if the caller needs no counts.
	Cached []CachedTimes
	// FollowerAfter is the time after which a follower's snapshot is fresh enough. If it is zero, only the primary is read.
	FollowerAfter time.Time
	// AllowStale lets the reactions come from a follower that has passed both FollowerAfter and Token.
	AllowStale bool
	// Token is the commit time of a write that the reactions must include, or zero.
	Token time.Time
}

// CachedTimes bounds the writes that cached counts include. Both times are on the database's clock.
type CachedTimes struct {
	// AsOf is the lower bound: the counts include every write acknowledged before AsOf.
	AsOf time.Time
	// ChangedAt is the upper bound: a follower's snapshot with a later time has every write that the counts include.
	ChangedAt time.Time
}

// Own is a user's reaction to a video.
type Own struct {
	State
	// AsOf is the as-of that holds for both the reaction and the video's cached counts.
	AsOf time.Time
	// Recent means that the cached counts may include an earlier or a later reaction of the user, instead of this reaction.
	Recent bool
	// Counts holds the video's counts with this reaction included. It is set only if Recent is true,
	// and may be nil while the background job that updates counts is far behind.
	Counts *Counts
	// Source is where Counts was read.
	Source Source
}

// Recount holds the sum of a video's counter shards and the count of its reaction rows, both
// from one snapshot. A difference means that the data is corrupt.
type Recount struct{ Stored, Rows Tally }
