package naive

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage"
)

// rowConnections is the pool size of a RowStore. A write waits while all connections are in use.
const rowConnections = 16

//go:embed store_schema.sql
var storeSchemaSQL string

const (
	readReactionSQL  = `SELECT reaction FROM naive_reactions WHERE video_id = $1 AND user_id = $2 FOR UPDATE`
	writeReactionSQL = `
INSERT INTO naive_reactions (video_id, user_id, reaction) VALUES ($1, $2, $3)
ON CONFLICT (video_id, user_id) DO UPDATE SET reaction = excluded.reaction`

	updateCountSQL = `UPDATE naive_counts SET likes = likes + $3, dislikes = dislikes + $4 WHERE video_id = $1 AND shard = $2`
	insertCountSQL = `
INSERT INTO naive_counts AS c (video_id, shard, likes, dislikes) VALUES ($1, $2, $3, $4)
ON CONFLICT (video_id, shard) DO UPDATE SET likes = c.likes + excluded.likes, dislikes = c.dislikes + excluded.dislikes`
)

// RowStore runs one transaction for each write. The transaction changes the reaction and one of
// the video's counter rows. A RowStore is safe for concurrent use.
type RowStore struct {
	pool *pgxpool.Pool
	rows int
}

// OpenRows opens a RowStore with the given number of counter rows for each video.
// It creates the store's tables in ScratchSchema, which must be empty.
func (db *LabDB) OpenRows(ctx context.Context, rows int) (*RowStore, error) {
	config := db.pool.Config()
	config.MinConns = rowConnections
	config.MaxConns = rowConnections
	config.ConnConfig.RuntimeParams["search_path"] = ScratchSchema
	config.ConnConfig.RuntimeParams["enable_seqscan"] = "off" // as in Likewise: a plan for an empty table would soon be slow

	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("opening the row store: %w", err)
	}

	if _, err := pool.Exec(ctx, storeSchemaSQL, pgx.QueryExecModeSimpleProtocol); err != nil {
		pool.Close()
		return nil, fmt.Errorf("creating the row store's tables: %w", err)
	}

	return &RowStore{pool: pool, rows: rows}, nil
}

// Close closes all connections. It waits for connections that are in use.
func (s *RowStore) Close() { s.pool.Close() }

// Set reads a user's reaction, writes the new reaction and updates the video's count in one transaction. It
// updates the count last, so that other writes to the video wait only briefly for that row's lock.
func (s *RowStore) Set(ctx context.Context, set storage.Set) error {
	return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		var previous storage.Reaction
		err := tx.QueryRow(ctx, readReactionSQL, string(set.Video), string(set.User)).Scan(&previous)
		if err != nil && !errors.Is(err, pgx.ErrNoRows) {
			return err
		}

		if _, err := tx.Exec(ctx, writeReactionSQL, string(set.Video), string(set.User), set.Desired); err != nil {
			return err
		}

		shard := rand.IntN(s.rows) //nolint:gosec // no secret
		delta := storage.Transition(previous, set.Desired)
		updated, err := tx.Exec(ctx, updateCountSQL, string(set.Video), shard, delta.Likes, delta.Dislikes)
		if err != nil || updated.RowsAffected() > 0 {
			return err
		}

		_, err = tx.Exec(ctx, insertCountSQL, string(set.Video), shard, delta.Likes, delta.Dislikes)
		return err
	})
}
