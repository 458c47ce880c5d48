package sqlstore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"likewise/storage"
	"likewise/storage/internal/txn"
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

	rows, err := s.queueFor(keys).read(ctx, user, keys)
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

// maxCommitDelay bounds the time from the start of a write's transaction to its commit.
const maxCommitDelay = 10 * time.Second

// GetWithCounts reads a user's reactions from the primary, in the order of keys. It also returns counts for each video
// whose cached counts may be too old to include the user's reaction. Reading these counts takes a second round trip, to
// source if possible. asOf[i] is the time of the caller's cached counts for keys[i], or zero if the caller needs no
// counts.
func (s *Store) GetWithCounts(
	ctx context.Context, user storage.UserID, keys []storage.Key, asOf []time.Time, source storage.Source,
) ([]storage.Own, error) {
	ctx, cancel := s.DB.ReadContext(ctx)
	defer cancel()

	rows, err := s.queueFor(keys).read(ctx, user, keys)
	if err != nil {
		return nil, fmt.Errorf("read reactions to %d videos: %w", len(keys), s.DB.ReadError(err))
	}

	own := make([]storage.Own, len(rows))
	var recent []int // indexes of the reactions that the cached counts may lack
	for i, row := range rows {
		own[i].State = row.State
		if !asOf[i].IsZero() && row.writtenAt.Add(maxCommitDelay).After(asOf[i]) {
			recent = append(recent, i)
		}
	}
	if len(recent) == 0 {
		return own, nil
	}

	recentKeys := sqldb.Column(recent, func(i int) storage.Key { return keys[i] })
	snapshots, source, err := s.readCounts(ctx, source, user, recentKeys)
	if err != nil {
		return nil, fmt.Errorf("read counts of %d videos: %w", len(recent), s.DB.ReadError(err))
	}

	for j, i := range recent {
		own[i] = withReaction(snapshots[j], own[i].State, source)
	}
	return own, nil
}

// readCounts reads a user's reactions and the videos' counts in one snapshot, and returns the source that it used. On
// CockroachDB it tries a follower read if source allows, because a strong read would wait for concurrent writes to the
// counts. On PostgreSQL reads never wait for writes, so readCounts always uses the primary.
func (s *Store) readCounts(
	ctx context.Context, source storage.Source, user storage.UserID, keys []storage.Key,
) ([]reactionRow, storage.Source, error) {
	// Use the follower only if its snapshot is newer than the last database restore. An older snapshot still holds the
	// reactions that the restore removed.
	snapshotTime := s.DB.Clock().Now().Add(-snapshotLag)
	if source == storage.Follower && s.DB.SQL.Traits.FollowerReads && s.DB.Heartbeat.MinAsOf.Allows(snapshotTime) {
		ctx, cancel := context.WithTimeout(ctx, s.DB.Timeouts.FollowerRead)
		defer cancel()

		if rows, err := s.followerCounts.read(ctx, user, keys); err == nil {
			return rows, storage.Follower, nil
		}
	}

	rows, err := s.primaryCounts.read(ctx, user, keys)
	return rows, storage.Primary, err
}

// withReaction adjusts a snapshot's counts to the user's reaction as read from the primary (strong). If the snapshot
// has an older reaction of the user, withReaction subtracts that reaction and adds the current one.
func withReaction(snapshot reactionRow, strong storage.State, source storage.Source) storage.Own {
	own := storage.Own{State: strong, Recent: true, Source: source}
	if snapshot.Version > strong.Version { // the user reacted again between the two reads
		own.State = snapshot.State
	}

	if counts := snapshot.counts; counts != nil {
		own.Counts = txn.WithUncounted(counts.Tally, &snapshot.Reaction, own.Reaction, counts.AsOf)
	}
	return own
}

// queryReactions reads reactions and their videos' states from the primary. It returns one row for each key.
func (s *Store) queryReactions(ctx context.Context, keys reactionKeys) ([]reactionRow, error) {
	return sqldb.RetryRead(ctx, s.DB.Reads, func() ([]reactionRow, error) {
		all := slices.Repeat([]reactionRow{{VideoReaction: storage.VideoReaction{Video: storage.VideoActive}}}, len(keys.slots))

		var row storage.VideoReaction
		var writtenAt pgtype.Timestamptz
		var position int
		scan := sqldb.ForEach([]any{&row.Reaction, &row.Version, &row.Video, &writtenAt, &position}, func() {
			all[position-1] = reactionRow{VideoReaction: row, writtenAt: writtenAt.Time}
		})

		_, err := s.DB.Primary.Query(ctx, s.DB.Reads, scan, s.DB.SQL.Text("read_own_reactions"), keys.slots, keys.videos, keys.users)
		return all, err
	})
}

// queryPrimaryCounts reads reactions and their videos' counts in one snapshot of the primary.
func (s *Store) queryPrimaryCounts(ctx context.Context, keys reactionKeys) ([]reactionRow, error) {
	return sqldb.RetryRead(ctx, s.DB.Reads, func() (all []reactionRow, err error) {
		scan := sqldb.AppendTo(&all, scanWithCounts(s.DB.ClockOffset))
		_, err = s.DB.Primary.Query(ctx, s.DB.Reads, scan, s.DB.SQL.Text("read_reactions_with_counts"), keys.withSearchLimit()...)
		return all, err
	})
}

// queryFollowerCounts reads reactions and their videos' counts in one CockroachDB follower read.
func (s *Store) queryFollowerCounts(ctx context.Context, keys reactionKeys) ([]reactionRow, error) {
	// The database rounds the snapshot's time to microseconds, possibly up, so the time is uncertain by one more
	// microsecond.
	scan := scanWithCounts(s.DB.ClockOffset + time.Microsecond)
	return sqldb.Collect(ctx, s.DB.ReadSnapshot, scan, "read_reactions_with_counts", keys.withSearchLimit()...)
}

// minPageSearch is the lowest limit on the change log entries that a query searches for each key. The largest page,
// of 100 videos, gets this limit in a query of its own. So sharing a query does not shorten that page's search.
const minPageSearch = txn.MaxReplySearch / 100

// withSearchLimit returns the parameters of read_reactions_with_counts: the keys, and the maximum number of change log
// entries that the query searches for each key.
func (k reactionKeys) withSearchLimit() []any {
	return []any{k.slots, k.videos, k.users, max(minPageSearch, txn.MaxReplySearch/len(k.slots))}
}

// scanWithCounts scans a row of the statement read_reactions_with_counts, and subtracts clockUncertainty from its as-of.
func scanWithCounts(clockUncertainty time.Duration) pgx.RowToFunc[reactionRow] {
	return func(row pgx.CollectableRow) (r reactionRow, err error) {
		var stored storage.Counts
		var counted *storage.Reaction
		err = row.Scan(&r.Reaction, &r.Version, &stored.AsOf, &stored.Likes, &stored.Dislikes, &counted)
		if err != nil {
			return r, err
		}

		r.counts = txn.WithUncounted(stored.Tally, counted, r.Reaction, stored.AsOf.Add(-clockUncertainty))
		return r, nil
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
	err := pgx.BeginTxFunc(ctx, s.DB.Admin, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, s.DB.SQL.Traits.Unbounded); err != nil {
			return err
		}
		return read(tx)
	})
	return sqldb.Unavailable(err)
}
