package storage

// Position identifies the updates of counts and of video states that a snapshot includes. Each element only grows, as long
// as the database keeps its identity. Callers must not interpret or change the elements. nil means no position.
type Position []int64

// Covers reports whether the snapshot at p includes every update that the snapshot at other includes. Both
// snapshots must have the same identity. A nil position covers nothing, and every other position covers nil.
func (p Position) Covers(other Position) bool {
	// On CockroachDB, the position of CountShards has only the first element, which is the snapshot's timestamp.
	for i := range min(len(p), len(other)) {
		if p[i] < other[i] {
			return false
		}
	}
	return p != nil
}

// CountChanges lists the updates of counts and of video states between an earlier position and one snapshot.
type CountChanges struct {
	// Snapshot has the snapshot's as-of, projection lag, source, identity and position. It has no shards and no
	// state. A lagging standby may return a position that does not cover the earlier position.
	Snapshot CountShards
	// Changes is the number of updates after the earlier position, even if Complete is false.
	Changes int64
	// Complete is false if the caller gave no position, if Changes exceeds the caller's limit, or if retention has
	// deleted one of the changes. The caller must then ignore Shards and Reload.
	Complete bool
	// Shards holds each counter shard that a write has changed, with its value in the snapshot.
	Shards []VideoShard
	// Reload lists the videos that the caller must read again. Such a video has a new state, was repaired, or has a
	// change whose counter shard does not exist. Shards may hold shards of these videos too.
	Reload []VideoID
}

// VideoShard is a counter shard with its video.
type VideoShard struct {
	Video VideoID
	CounterShard
}
