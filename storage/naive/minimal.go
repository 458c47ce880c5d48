package naive

import (
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"likewise/storage"
)

// MinimalStore writes a reaction in the same two round trips and tables as sqlstore.Store, but
// without batches, checks or retries. It shows the lowest possible cost of a single write.
type MinimalStore struct{ *baseStore }

// OpenMinimal opens a MinimalStore on a database with Likewise's schema.
func OpenMinimal(ctx context.Context, cfg StoreConfig) (*MinimalStore, error) {
	c, err := openBaseStore(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &MinimalStore{c}, nil
}

const readShardsSQL = `
SELECT now(), c.counter_slot, c.likes, c.dislikes, c.rev
  FROM (SELECT 1) AS one LEFT JOIN counter_shards AS c ON c.video_id = $1`

// CountShards reads the counts of a video.
func (s *MinimalStore) CountShards(ctx context.Context, _ storage.Source, video storage.VideoID) (storage.CountShards, error) {
	return readShards(ctx, s.baseStore, readShardsSQL, video)
}

const (
	lockHeadSQL     = `SELECT next_offset FROM slots WHERE slot = $1 FOR UPDATE`
	readReactionSQL = `SELECT reaction, version FROM reactions WHERE slot = $1 AND video_id = $2 AND user_id = $3`

	upsertReactionSQL = `
INSERT INTO reactions (slot, video_id, user_id, reaction, version, counter_slot, updated_at) VALUES ($1, $2, $3, $4, $5, 0, now())
    ON CONFLICT (slot, video_id, user_id) DO UPDATE SET reaction = excluded.reaction, version = excluded.version, updated_at = excluded.updated_at`
	appendChangeSQL = `
INSERT INTO changes (slot, log_offset, video_id, user_id, previous, next, version, counter_slot, attempt_id, changed_at)
VALUES ($1, $2, $3, $4, $5, $6, $7, 0, $8, now())`
	advanceHeadSQL = `UPDATE slots SET next_offset = next_offset + 1 WHERE slot = $1`
	addToShardSQL  = `
INSERT INTO counter_shards AS c (video_id, counter_slot, likes, dislikes, rev, updated_at)
VALUES ($1, 0, greatest($2::INT8, 0), greatest($3::INT8, 0), (extract(epoch FROM clock_timestamp()) * 1000000)::INT8, now())
    ON CONFLICT (video_id, counter_slot) DO UPDATE
   SET likes = c.likes + $2, dislikes = c.dislikes + $3, rev = c.rev + 1, updated_at = excluded.updated_at
RETURNING likes, dislikes, rev`
	clockSQL = `SELECT clock_timestamp()`
)

// Set stores a reaction in two round trips: the first locks and reads, the second writes and commits.
func (s *MinimalStore) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	conn, err := s.writes.Acquire(ctx)
	if err != nil {
		return storage.Result{}, fmt.Errorf("writing to the minimal store: %w", err)
	}
	defer conn.Release() // closes the connection if it is still in a transaction
	offset, state, err := lockAndRead(ctx, conn.Conn(), set)
	if err != nil {
		return storage.Result{}, fmt.Errorf("writing to the minimal store: %w", err)
	}
	result := storage.Result{Previous: state.Reaction, Reaction: set.Desired, Version: max(state.Version+1, offset), Changed: true}
	a, err := writeAndCommit(ctx, conn.Conn(), set, result, offset)
	if err != nil {
		return storage.Result{}, fmt.Errorf("writing to the minimal store: %w", err)
	}
	return s.result(result, 0, a), nil
}

func lockAndRead(ctx context.Context, conn *pgx.Conn, set storage.Set) (offset int64, state storage.State, err error) {
	batch := &pgx.Batch{}
	batch.Queue("BEGIN")
	batch.Queue(lockHeadSQL, set.Slot).QueryRow(func(row pgx.Row) error { return row.Scan(&offset) })
	batch.Queue(readReactionSQL, set.Slot, set.Video, set.User).QueryRow(func(row pgx.Row) error {
		if err := row.Scan(&state.Reaction, &state.Version); !errors.Is(err, pgx.ErrNoRows) {
			return err
		}
		return nil
	})
	return offset, state, conn.SendBatch(ctx, batch).Close()
}

// writeAndCommit stores a reaction, logs the change, updates the counter shard and commits, in one
// round trip. It updates the shard in one statement instead of the production store's two. That is safe
// only because the transaction writes to a single slot.
func writeAndCommit(ctx context.Context, conn *pgx.Conn, set storage.Set, result storage.Result, offset int64) (a counterRow, err error) {
	delta := storage.Transition(result.Previous, set.Desired)
	batch := &pgx.Batch{}
	batch.Queue(upsertReactionSQL, set.Slot, set.Video, set.User, set.Desired, result.Version)
	batch.Queue(appendChangeSQL, set.Slot, offset, set.Video, set.User, result.Previous, set.Desired, result.Version, [16]byte(uuid.New()))
	batch.Queue(advanceHeadSQL, set.Slot)
	batch.Queue(addToShardSQL, set.Video, delta.Likes, delta.Dislikes).QueryRow(func(row pgx.Row) error {
		return row.Scan(&a.likes, &a.dislikes, &a.rev)
	})
	batch.Queue("COMMIT")
	batch.Queue(clockSQL).QueryRow(func(row pgx.Row) error { return row.Scan(&a.at) })
	return a, conn.SendBatch(ctx, batch).Close()
}
