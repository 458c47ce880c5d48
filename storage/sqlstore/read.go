package sqlstore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/txn"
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
	ctx, cancel := s.ReadContext(ctx)
	defer cancel()
	rows, err := s.queueFor(keys).read(ctx, user, keys)
	if err != nil {
		return nil, fmt.Errorf("read reactions to %d videos: %w", len(keys), s.ReadError(err))
	}
	return sqldb.Column(rows, func(row reactionRow) storage.VideoReaction { return row.VideoReaction }), nil
}

// maxCommitDelay bounds the time from a reaction's updated_at to the commit of its transaction.
const maxCommitDelay = 10 * time.Second

// GetWithCounts reads a user's reactions strongly, in the order of keys. asOf holds, for each key, the as-of of the
// video's cached counts, or the zero time if the caller needs no counts. If the cached counts may be older than the
// user's reaction, GetWithCounts reads that video's counts in a second round trip.
func (s *Store) GetWithCounts(ctx context.Context, user storage.UserID, keys []storage.Key, asOf []time.Time) ([]storage.Own, error) {
	ctx, cancel := s.ReadContext(ctx)
	defer cancel()
	rows, err := s.queueFor(keys).read(ctx, user, keys)
	own := make([]storage.Own, len(rows))
	var recent []int
	for i, row := range rows {
		if own[i].State = row.State; !asOf[i].IsZero() && row.updatedAt.Add(maxCommitDelay).After(asOf[i]) {
			recent = append(recent, i)
		}
	}
	if len(recent) > 0 {
		var withCounts []storage.Own
		withCounts, err = s.queryWithCounts(ctx, user, sqldb.Column(recent, func(i int) storage.Key { return keys[i] }))
		for j := range withCounts {
			own[recent[j]] = withCounts[j]
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read reactions to %d videos: %w", len(keys), s.ReadError(err))
	}
	return own, nil
}

// queryReactions runs one statement of a readQueue.
func (s *Store) queryReactions(ctx context.Context, keys reactionKeys) ([]reactionRow, error) {
	return sqldb.RetryRead(ctx, s.Reads, func() ([]reactionRow, error) {
		all := slices.Repeat([]reactionRow{{VideoReaction: storage.VideoReaction{Video: storage.VideoActive}}}, len(keys.slots))
		var row storage.VideoReaction
		var updatedAt pgtype.Timestamptz
		var position int
		scan := sqldb.ForEach([]any{&row.Reaction, &row.Version, &row.Video, &updatedAt, &position}, func() {
			all[position-1] = reactionRow{row, updatedAt.Time}
		})
		_, err := s.ReadsCheck.Query(ctx, s.Reads, scan, s.SQL.Text("read_own_reactions"), keys.slots, keys.videos, keys.users)
		return all, err
	})
}

// queryWithCounts reads a user's reactions and the videos' counts in one snapshot.
func (s *Store) queryWithCounts(ctx context.Context, user storage.UserID, keys []storage.Key) ([]storage.Own, error) {
	slots := sqldb.Column(keys, func(k storage.Key) int64 { return int64(k.Slot) })
	videos := sqldb.Column(keys, func(k storage.Key) string { return string(k.Video) })
	scan := func(row pgx.CollectableRow) (own storage.Own, err error) {
		var asOf time.Time
		var stored storage.Tally
		var counted *storage.Reaction
		err = row.Scan(&own.Reaction, &own.Version, &asOf, &stored.Likes, &stored.Dislikes, &counted)
		own.Recent, own.Counts = true, txn.WithUncounted(stored, counted, own.Reaction, asOf.Add(-s.ClockOffset))
		return own, err
	}
	return sqldb.RetryRead(ctx, s.Reads, func() (all []storage.Own, err error) {
		_, err = s.ReadsCheck.Query(ctx, s.Reads, sqldb.AppendTo(&all, scan), s.SQL.Text("read_reactions_with_counts"), slots, videos, user, txn.MaxReplySearch/len(keys))
		return all, err
	})
}

// Recount counts the reaction rows of a video. Its cost grows with their number, so it is
// for checks, not for the request path.
func (s *Store) Recount(ctx context.Context, video storage.VideoID) (storage.Recount, error) {
	var r storage.Recount
	err := s.longRead(ctx, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, s.SQL.Text("recount"), video).
			Scan(&r.Stored.Likes, &r.Stored.Dislikes, &r.Rows.Likes, &r.Rows.Dislikes)
	})
	if err != nil {
		return storage.Recount{}, fmt.Errorf("recount %q: %w", video, err)
	}
	return r, nil
}

// snapshotLag exceeds the age of a snapshot on CockroachDB, which is 4.2 s by default.
const snapshotLag = 5 * time.Second

// Videos lists, in order, up to limit videos after the given one that have a reaction row or a
// counter shard. The list is empty only at the end. On CockroachDB the first page waits for
// snapshotLag, so that the pages include the videos of all earlier writes.
func (s *Store) Videos(ctx context.Context, after storage.VideoID, limit int) ([]storage.VideoID, error) {
	if after == "" && s.SQL.Traits.FollowerReads && !storage.Sleep(ctx, snapshotLag) {
		return nil, fmt.Errorf("list videos: %w", ctx.Err())
	}
	return s.ListVideos(ctx, storage.AllSlots(), after, limit)
}

// longRead runs a read-only transaction that only ctx limits in time.
func (s *Store) longRead(ctx context.Context, read func(pgx.Tx) error) error {
	err := pgx.BeginTxFunc(ctx, s.Admin, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, s.SQL.Traits.Unbounded); err != nil {
			return err
		}
		return read(tx)
	})
	return sqldb.Unavailable(err)
}
