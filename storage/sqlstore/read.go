package sqlstore

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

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
	scan := func(row pgx.CollectableRow) (r storage.VideoReaction, err error) {
		return r, row.Scan(&r.Reaction, &r.Version, &r.Video)
	}
	return readKeys(ctx, s, scan, "read_own_reactions", keys, user)
}

// GetWithCounts reads a user's reactions strongly, in the order of keys. asOf holds, for each key, the
// as-of of the video's cached counts. If those counts may lack the reaction, it also reads newer counts.
func (s *Store) GetWithCounts(ctx context.Context, user storage.UserID, keys []storage.Key, asOf []time.Time) ([]storage.Own, error) {
	return readKeys(ctx, s, s.scanOwn, "read_reactions_with_counts", keys, asOf, user, txn.MaxReplySearch/max(1, len(keys)))
}

// readKeys runs a strong read whose first two parameters are the slots and videos of keys.
func readKeys[T any](ctx context.Context, s *Store, scan pgx.RowToFunc[T], name sqldb.Statement, keys []storage.Key, args ...any) ([]T, error) {
	ctx, cancel := s.ReadContext(ctx)
	defer cancel()
	slots := sqldb.Column(keys, func(k storage.Key) int64 { return int64(k.Slot) })
	videos := sqldb.Column(keys, func(k storage.Key) string { return string(k.Video) })
	all, err := sqldb.RetryRead(ctx, s.Reads, func() (all []T, err error) {
		_, err = s.Primary.Query(ctx, s.Reads, sqldb.AppendTo(&all, scan), s.SQL.Text(name), append([]any{slots, videos}, args...)...)
		return all, err
	})
	if err != nil {
		return nil, fmt.Errorf("read reactions to %d videos: %w", len(keys), s.ReadError(err))
	}
	return all, nil
}

func (s *Store) scanOwn(row pgx.CollectableRow) (own storage.Own, err error) {
	var asOf *time.Time
	var stored storage.Tally
	var counted *storage.Reaction
	if err = row.Scan(&own.Reaction, &own.Version, &asOf, &stored.Likes, &stored.Dislikes, &counted); asOf != nil {
		own.Recent, own.Counts = true, txn.WithUncounted(stored, counted, own.Reaction, asOf.Add(-s.ClockOffset))
	}
	return own, err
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

// Videos lists, in order, up to limit videos after the given one that have a
// reaction row or a counter shard. The list is empty only at the end.
func (s *Store) Videos(ctx context.Context, after storage.VideoID, limit int) ([]storage.VideoID, error) {
	videos, err := sqldb.Collect(ctx, s.Transact, pgx.RowTo[storage.VideoID], "list_videos", after, limit, storage.AllSlots())
	if err != nil {
		return nil, fmt.Errorf("list videos: %w", err)
	}
	return videos, nil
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
