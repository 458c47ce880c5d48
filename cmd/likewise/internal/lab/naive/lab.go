package naive

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage"
)

// ScratchSchema is the SQL schema for the temporary tables of one benchmark run in the demo.
const ScratchSchema = "lab_scratch"

// LabDB runs the SQL of the Lab's experiments. It is safe for concurrent use.
type LabDB struct{ pool *pgxpool.Pool }

// OpenLab connects and creates the tables of the demo's naive counters.
func OpenLab(ctx context.Context, url string) (*LabDB, error) {
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return nil, fmt.Errorf("open the Lab's database: %w", err)
	}

	for _, table := range []string{
		`lab_counts (video_id TEXT PRIMARY KEY, blind INT8 NOT NULL, read_write INT8 NOT NULL)`,
		`lab_toggles (video_id TEXT, user_id TEXT, liked BOOL NOT NULL, PRIMARY KEY (video_id, user_id))`,
	} {
		if _, err := pool.Exec(ctx, "CREATE TABLE IF NOT EXISTS "+table); err != nil {
			pool.Close()
			return nil, fmt.Errorf("create the Lab's tables: %w", err)
		}
	}

	return &LabDB{pool}, nil
}

// Close closes all connections.
func (db *LabDB) Close() { db.pool.Close() }

// LabEffect describes how one like changed each of the demo's naive counters.
type LabEffect struct {
	// Blind is the video's new like count in the naive design that adds one for every request.
	Blind int64 `json:"blind"`
	// Liked is whether the user now likes the video, in the naive design where every request toggles the like.
	Liked bool `json:"liked"`
	// Read is the like count that was read in the naive design that reads a count and then writes it plus one.
	Read int64 `json:"read"`
}

const (
	labBlindSQL  = `INSERT INTO lab_counts AS c VALUES ($1, 1, 0) ON CONFLICT (video_id) DO UPDATE SET blind = c.blind + 1 RETURNING blind`
	labToggleSQL = `INSERT INTO lab_toggles AS t VALUES ($1, $2, true)
		ON CONFLICT (video_id, user_id) DO UPDATE SET liked = NOT t.liked RETURNING liked`
	labReadSQL   = `SELECT read_write FROM lab_counts WHERE video_id = $1`
	labWriteSQL  = `UPDATE lab_counts SET read_write = $2 WHERE video_id = $1`
	labCountsSQL = `
		SELECT coalesce(max(blind), 0), (SELECT count(*) FROM lab_toggles WHERE video_id = $1 AND liked), coalesce(max(read_write), 0)
  FROM lab_counts WHERE video_id = $1`
)

// Like sends one like per user to each of the demo's three naive counters. One of them reads the count and then
// writes it plus one. Like runs all these reads before the first write, so simultaneous likes are always lost.
func (db *LabDB) Like(ctx context.Context, video storage.VideoID, users []string) ([]LabEffect, error) {
	effects := make([]LabEffect, len(users))
	var reads, writes pgx.Batch
	for i, user := range users {
		reads.Queue(labBlindSQL, video).QueryRow(func(row pgx.Row) error { return row.Scan(&effects[i].Blind) })
		reads.Queue(labToggleSQL, video, user).QueryRow(func(row pgx.Row) error { return row.Scan(&effects[i].Liked) })
		reads.Queue(labReadSQL, video).QueryRow(func(row pgx.Row) error { return row.Scan(&effects[i].Read) })
	}
	if err := db.pool.SendBatch(ctx, &reads).Close(); err != nil {
		return nil, err
	}

	for _, effect := range effects {
		writes.Queue(labWriteSQL, video, effect.Read+1)
	}
	return effects, db.pool.SendBatch(ctx, &writes).Close()
}

// LabCounts holds the likes of a video according to each naive counter.
type LabCounts struct {
	Blind     int64 `json:"blind"`
	Toggle    int64 `json:"toggle"`
	ReadWrite int64 `json:"readwrite"`
}

// Counts reads a video's likes from the naive counters.
func (db *LabDB) Counts(ctx context.Context, video storage.VideoID) (c LabCounts, err error) {
	err = db.pool.QueryRow(ctx, labCountsSQL, video).Scan(&c.Blind, &c.Toggle, &c.ReadWrite)
	return c, err
}

// AddToCount changes a video's first counter shard without changing a reaction, so the count becomes wrong.
func (db *LabDB) AddToCount(ctx context.Context, video storage.VideoID, likes int64) error {
	tag, err := db.pool.Exec(ctx, `UPDATE likewise.counter_shards SET likes = likes + $2, rev = rev + 1
		WHERE video_id = $1 AND likes + $2 >= 0
		AND counter_slot = (SELECT min(counter_slot) FROM likewise.counter_shards WHERE video_id = $1)`, video, likes)
	if err == nil && tag.RowsAffected() == 0 {
		return errors.New("the count cannot change further until the next check")
	}
	return err
}

// DeleteCount deletes a video's counter shards and keeps its reactions.
func (db *LabDB) DeleteCount(ctx context.Context, video storage.VideoID) error {
	_, err := db.pool.Exec(ctx, `DELETE FROM likewise.counter_shards WHERE video_id = $1`, video)
	return err
}

// ResetScratch drops and recreates the SQL schema for the demo's benchmark tables. It needs PostgreSQL.
func (db *LabDB) ResetScratch(ctx context.Context) error {
	_, err := db.pool.Exec(ctx, "DROP SCHEMA IF EXISTS "+ScratchSchema+" CASCADE; CREATE SCHEMA "+ScratchSchema)
	return err
}
