package sqlstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// Get reads one reaction strongly: the result includes every write to its key that any node
// has acknowledged. For a deleted video, Get returns a VideoDeletedError.
func (s *Store) Get(ctx context.Context, slot storage.Slot, video storage.VideoID, user storage.UserID) (storage.State, error) {
	reactions, err := s.GetMany(ctx, user, []storage.Key{{Slot: slot, Video: video}})
	if err != nil {
		return storage.State{}, err
	}

	if reactions[0].Video == storage.VideoDeleted {
		return storage.State{}, &storage.VideoDeletedError{}
	}
	return reactions[0].State, nil
}

// GetMany is like Get for several reactions of one user. It takes one round trip and returns
// the reactions in the order of keys.
func (s *Store) GetMany(ctx context.Context, user storage.UserID, keys []storage.Key) ([]storage.VideoReaction, error) {
	ctx, cancel := s.DB.ReadContext(ctx)
	defer cancel()

	rows, err := s.queueFor(keys).read(ctx, readRequest{user: user, keys: keys, withStates: true})
	if err != nil {
		return nil, fmt.Errorf("read reactions to %d videos: %w", len(keys), s.DB.ReadError(err))
	}
	return sqldb.Column(rows, func(row reactionRow) storage.VideoReaction { return row.VideoReaction }), nil
}

// CountShards reads the counter shards of a video and their as-of. The cost does not
// depend on the number of reactions. If no follower is configured, it reads from the
// primary: see CountShards.Source. If the follower is unusable, it returns a
// counts.FollowerError, and the caller may retry with Primary.
func (s *Store) CountShards(ctx context.Context, source storage.Source, video storage.VideoID) (storage.CountShards, error) {
	counts, err := s.counts.Read(ctx, source, []storage.VideoID{video})
	if err != nil {
		return storage.CountShards{}, fmt.Errorf("read counts of %q: %w", video, err)
	}
	return counts[0], nil
}

// CountShardsOf reads the counter shards of many videos, each as CountShards
// does, in one snapshot and in the order of videos, which must be distinct.
func (s *Store) CountShardsOf(ctx context.Context, source storage.Source, videos []storage.VideoID) ([]storage.CountShards, error) {
	counts, err := s.counts.Read(ctx, source, videos)
	if err != nil {
		return nil, fmt.Errorf("read counts of %d videos: %w", len(videos), err)
	}
	return counts, nil
}

// CountChanges reads the updates of all counts and video states after a position, in one statement that locks no
// row. since is nil or the position of an earlier result. If there are more than limit updates, CountChanges reads
// none of them. It reads from the follower, or from the primary if no follower is configured.
func (s *Store) CountChanges(ctx context.Context, since storage.Position, limit int) (storage.CountChanges, error) {
	changes, err := s.counts.Changes(ctx, since, limit)
	if err != nil {
		return storage.CountChanges{}, fmt.Errorf("read changes of counts: %w", err)
	}
	return changes, nil
}

// queryReactions reads reactions from the primary. It also reads the videos' states if a caller needs them.
func (s *Store) queryReactions(ctx context.Context, keys reactionKeys) ([]reactionRow, error) {
	if keys.withStates {
		return s.queryPrimary(ctx, "read_own_reactions", keys)
	}
	return s.queryPrimary(ctx, "read_page_reactions", keys)
}

// queryPrimary runs a statement on the primary, and returns one row for each key.
func (s *Store) queryPrimary(ctx context.Context, name sqldb.Statement, keys reactionKeys, more ...any) ([]reactionRow, error) {
	return sqldb.RetryRead(ctx, s.DB.Reads, func() ([]reactionRow, error) {
		rows := make([]reactionRow, len(keys.slots))
		_, err := s.DB.Primary.Query(ctx, s.DB.Reads, scanReactions(rows, s.DB.ClockOffset), s.DB.SQL.Text(name), keys.arguments(more)...)
		return rows, err
	})
}

// queryFollower runs a statement on the follower, and returns one row for each key.
func (s *Store) queryFollower(ctx context.Context, name sqldb.Statement, keys reactionKeys, more ...any) ([]reactionRow, error) {
	rows := make([]reactionRow, len(keys.slots))
	err := s.counts.QueryFollower(ctx, scanReactions(rows, s.counts.FollowerUncertainty()), name, keys.arguments(more)...)
	return rows, err
}

var errNoStandby = errors.New("the region has no standby")

// QueryStandby runs a statement on the region's PostgreSQL standby, with the primary's identity as one more argument.
// It fails if the region has no usable standby.
func (s *Store) QueryStandby(ctx context.Context, scan func(pgx.Rows) error, name sqldb.Statement, args ...any) error {
	if s.DB.FollowerPool == nil || s.DB.SQL.Traits.FollowerReads {
		return errNoStandby
	}

	ctx, cancel := context.WithTimeout(ctx, s.DB.Timeouts.FollowerRead)
	defer cancel()

	return s.counts.QueryFollower(ctx, scan, name, args...)
}

// scanReactions returns a callback that fills all, which has one element for each key. A key without a result row gets
// no reaction and an active video. The callback subtracts clockUncertainty from the times that serve as an as-of.
func scanReactions(all []reactionRow, clockUncertainty time.Duration) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		found, err := pgx.CollectRows(rows, pgx.RowToStructByNameLax[reactionRow])

		var snapshotTime time.Time
		for _, row := range found {
			snapshotTime = row.SnapshotTime.Add(-clockUncertainty)
			row.ProjectedAsOf.Time = row.ProjectedAsOf.Time.Add(-clockUncertainty)
			all[row.Place-1] = row
		}

		for i := range all {
			all[i].SnapshotTime = snapshotTime
			all[i].Video = cmp.Or(all[i].Video, storage.VideoActive)
		}
		return err
	}
}

// Recount counts the reaction rows of a video. Its cost grows with their number, so it is
// for checks, not for the request path.
func (s *Store) Recount(ctx context.Context, video storage.VideoID) (storage.Recount, error) {
	var r storage.Recount
	err := s.longRead(ctx, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, s.DB.SQL.Text("recount"), video).
			Scan(&r.Stored.Likes, &r.Stored.Dislikes, &r.Rows.Likes, &r.Rows.Dislikes)
	})
	if err != nil {
		return storage.Recount{}, fmt.Errorf("recount %q: %w", video, err)
	}
	return r, nil
}

// snapshotLag is an upper bound on how far a CockroachDB follower read lags behind the present (4.2 s by default).
const snapshotLag = 5 * time.Second

// Videos lists, in order, up to limit videos after the given one that have a reaction row or a counter shard. The list
// is empty only at the end. On CockroachDB, Videos reads a snapshot that is a few seconds old. So it sleeps before the
// first page, until the snapshot includes all writes from before the call.
func (s *Store) Videos(ctx context.Context, after storage.VideoID, limit int) ([]storage.VideoID, error) {
	if after == "" && s.DB.SQL.Traits.FollowerReads {
		storage.Sleep(ctx, snapshotLag)
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("list videos: %w", err)
		}
	}

	return s.DB.ListVideos(ctx, storage.AllSlots(), after, limit)
}

// longRead runs a read-only transaction without a statement timeout. Use ctx to limit its duration.
func (s *Store) longRead(ctx context.Context, read func(pgx.Tx) error) error {
	conn, err := s.DB.Admin.Acquire(ctx)
	if err != nil {
		return sqldb.Unavailable(err)
	}
	defer conn.Release()

	err = pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, s.DB.SQL.Traits.Unbounded); err != nil {
			return err
		}
		return read(tx)
	})
	return sqldb.Unavailable(err)
}
