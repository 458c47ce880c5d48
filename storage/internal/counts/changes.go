package counts

import (
	"context"

	"github.com/jackc/pgx/v5/pgtype"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// Changes reads up to limit updates after a position, from the follower, or from the primary if the region has no
// follower. It does not retry, because the caller polls.
func (r *Reader) Changes(ctx context.Context, since storage.Position, limit int) (storage.CountChanges, error) {
	if r.follower != nil {
		return r.follower.changes(ctx, since, limit)
	}

	changes, err := readChanges(ctx, r.primaryCounts, since, limit)
	if err != nil {
		return storage.CountChanges{}, sqldb.Unavailable(err)
	}

	r.db.Clock().Observe(changes.Snapshot.SnapshotTime())
	return changes, nil
}

func (f *follower) changes(ctx context.Context, since storage.Position, limit int) (storage.CountChanges, error) {
	// A partitioned region of CockroachDB reads counts at a fixed timestamp, with an unprepared statement. The
	// region's replicas get no changes, and a read at the default timestamp would block.
	status := f.status.Load()
	if !status.state.servesReads() || status.statement.unprepared {
		return storage.CountChanges{}, &FollowerError{State: status.state, Cause: status.cause}
	}

	changes, err := readChanges(ctx, f.query, since, limit)
	if err != nil {
		return storage.CountChanges{}, followerError(err)
	}

	if !f.minAsOf.Allows(changes.Snapshot.SnapshotTime()) {
		return storage.CountChanges{}, &FollowerError{State: FollowerClockAhead}
	}
	return changes, nil
}

// readChanges runs follow_count_changes on the connections of q.
//
// The result does not list the counter shards that the sweeper deletes. That is safe, because the sweeper deletes only
// shards at zero. A poll reports the write or the repair that set the shard to zero.
func readChanges(ctx context.Context, q countQuery, since storage.Position, limit int) (changes storage.CountChanges, err error) {
	q.statement.text = q.db.SQL.Text("follow_count_changes")
	args := []any{[]int64(since), limit}
	if !q.onStandby() {
		args = append(args, nil) // only a standby compares an identity
	}

	var asOf, projected pgtype.Timestamptz
	var videos []string
	var position, slots, likes, dislikes, revs []int64
	columns := []any{
		&asOf, &projected, &position, &changes.Changes, &changes.Complete, &changes.Reload,
		&videos, &slots, &likes, &dislikes, &revs,
	}

	changes.Snapshot.Identity, err = q.query(ctx, args, nil, columns, func() error {
		return q.setAsOf(&changes.Snapshot, asOf, projected)
	})
	if err != nil {
		return changes, err
	}

	if q.db.SQL.Traits.FollowerReads {
		position[0] = asOf.Time.UnixMicro() // the statement leaves this element zero
	}
	changes.Snapshot.Position = position

	for i, video := range videos {
		shard := storage.CounterShard{Slot: storage.Slot(slots[i]), Likes: likes[i], Dislikes: dislikes[i], Rev: revs[i]}
		changes.Shards = append(changes.Shards, storage.VideoShard{Video: storage.VideoID(video), CounterShard: shard})
	}
	return changes, nil
}
