package naive

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage"
)

// StoreConfig holds a store's database URL and its number of write connections. A write waits
// while all connections are in use.
type StoreConfig struct {
	URL         string
	Connections int
}

// readConnections is the size of the separate pool for count reads.
const readConnections = 2

// Migrate creates the tables of BlindStore and RowStore. The tables must not exist yet.
func Migrate(ctx context.Context, url string) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return fmt.Errorf("creating the naive stores' tables: %w", err)
	}
	defer conn.Close(ctx) //nolint:errcheck // the tables are already committed
	if _, err := conn.Exec(ctx, storeSchemaSQL, pgx.QueryExecModeSimpleProtocol); err != nil {
		return fmt.Errorf("creating the naive stores' tables: %w", err)
	}
	return nil
}

//go:embed store_schema.sql
var storeSchemaSQL string

// baseStore is the common part of the naive stores. It reads counts and tracks the database's
// clock from query results. It is safe for concurrent use.
type baseStore struct {
	writes, reads *pgxpool.Pool
	clock         storage.Clock
}

func openBaseStore(ctx context.Context, cfg StoreConfig) (*baseStore, error) {
	writes, err := openStorePool(ctx, cfg.URL, cfg.Connections)
	if err != nil {
		return nil, err
	}
	reads, err := openStorePool(ctx, cfg.URL, readConnections)
	if err != nil {
		writes.Close()
		return nil, err
	}
	return &baseStore{writes: writes, reads: reads}, nil
}

func openStorePool(ctx context.Context, url string, connections int) (*pgxpool.Pool, error) {
	pc, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, fmt.Errorf("opening a naive store: %w", err)
	}
	pc.MaxConns, pc.MinConns = int32(connections), int32(connections) //nolint:gosec // small
	pool, err := pgxpool.NewWithConfig(ctx, pc)
	if err != nil {
		return nil, fmt.Errorf("opening a naive store: %w", err)
	}
	return pool, nil
}

// Close closes all connections. It waits for connections that are in use.
func (c *baseStore) Close() {
	c.writes.Close()
	c.reads.Close()
}

// Clock returns the database's clock, as observed in query results.
func (c *baseStore) Clock() *storage.Clock { return &c.clock }

// readStoreCountsSQL returns the database's time even for a video without counts.
const readStoreCountsSQL = `
SELECT now(), c.shard, c.likes, c.dislikes, c.rev
  FROM (SELECT 1) AS one LEFT JOIN naive_counts AS c ON c.video_id = $1`

// CountShards reads the counts of a video.
func (c *baseStore) CountShards(ctx context.Context, _ storage.Source, video storage.VideoID) (storage.CountShards, error) {
	got := storage.CountShards{Source: storage.Primary, Video: storage.VideoActive}
	rows, _ := c.reads.Query(ctx, readStoreCountsSQL, string(video)) // ForEachRow returns the error
	var slot, likes, dislikes, rev *int64
	_, err := pgx.ForEachRow(rows, []any{&got.AsOf, &slot, &likes, &dislikes, &rev}, func() error {
		if slot != nil {
			got.Shards = append(got.Shards, storage.CounterShard{Slot: storage.Slot(*slot), Likes: *likes, Dislikes: *dislikes, Rev: *rev})
		}
		return nil
	})
	if err != nil {
		return storage.CountShards{}, fmt.Errorf("reading naive counts: %w", err)
	}
	c.clock.Observe(got.AsOf)
	return got, nil
}

// Identity always returns "". The production store returns a value that changes when the database is
// restored; these benchmark stores do not detect a restore.
func (*baseStore) Identity() string { return "" }

// CountShardsOf reads the counts of videos, one by one.
func (c *baseStore) CountShardsOf(ctx context.Context, source storage.Source, videos []storage.VideoID) ([]storage.CountShards, error) {
	all := make([]storage.CountShards, 0, len(videos))
	for _, video := range videos {
		one, err := c.CountShards(ctx, source, video)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return all, nil
}

var errNotSupported = errors.New("a naive store only writes reactions and reads counts")

// Get is not supported.
func (c *baseStore) Get(context.Context, storage.Slot, storage.VideoID, storage.UserID) (storage.State, error) {
	return storage.State{}, errNotSupported
}

// GetMany is not supported.
func (c *baseStore) GetMany(context.Context, storage.UserID, []storage.Key) ([]storage.VideoReaction, error) {
	return nil, errNotSupported
}

// SetVideoState is not supported.
func (c *baseStore) SetVideoState(context.Context, storage.VideoID, storage.VideoState) (storage.VideoChange, error) {
	return storage.VideoChange{}, errNotSupported
}

// ListVideoStates is not supported.
func (c *baseStore) ListVideoStates(context.Context, storage.VideoID, int) ([]storage.VideoRecord, error) {
	return nil, errNotSupported
}

// counterRow is a counter row after an update, with the database's time.
type counterRow struct {
	likes, dislikes, rev int64
	at                   time.Time
}

func (a *counterRow) scan(row pgx.Row) error { return row.Scan(&a.likes, &a.dislikes, &a.rev, &a.at) }

func (c *baseStore) result(change storage.Result, shard int64, a counterRow) storage.Result {
	c.clock.Observe(a.at)
	change.CommittedAt = a.at
	change.Shard = &storage.CounterShard{Slot: storage.Slot(shard), Likes: a.likes, Dislikes: a.dislikes, Rev: a.rev}
	return change
}

const (
	updateCountSQL = `
UPDATE naive_counts SET likes = likes + $3, dislikes = dislikes + $4, rev = rev + 1
 WHERE video_id = $1 AND shard = $2 RETURNING likes, dislikes, rev, clock_timestamp()`
	insertCountSQL = `
INSERT INTO naive_counts AS c (video_id, shard, likes, dislikes, rev) VALUES ($1, $2, $3, $4, 1)
    ON CONFLICT (video_id, shard) DO UPDATE
   SET likes = c.likes + excluded.likes, dislikes = c.dislikes + excluded.dislikes, rev = c.rev + 1
RETURNING likes, dislikes, rev, clock_timestamp()`
)

// querier is a pool or a transaction.
type querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// add adds the likes and dislikes in d to one of a video's count rows, and creates the row if it is missing.
func add(ctx context.Context, q querier, video storage.VideoID, shard int64, d storage.Tally) (a counterRow, err error) {
	err = a.scan(q.QueryRow(ctx, updateCountSQL, string(video), shard, d.Likes, d.Dislikes))
	if errors.Is(err, pgx.ErrNoRows) {
		err = a.scan(q.QueryRow(ctx, insertCountSQL, string(video), shard, d.Likes, d.Dislikes))
	}
	return a, err
}

// BlindStore adds one for each request, "likes = likes + 1", and stores no users. It counts a
// duplicate request twice.
type BlindStore struct{ *baseStore }

// OpenBlind opens a BlindStore. Migrate must have run.
func OpenBlind(ctx context.Context, cfg StoreConfig) (*BlindStore, error) {
	c, err := openBaseStore(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &BlindStore{c}, nil
}

// Set adds one to the count of the desired reaction, in one statement.
func (s *BlindStore) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	a, err := add(ctx, s.writes, set.Video, 0, set.Desired.Tally())
	if err != nil {
		return storage.Result{}, fmt.Errorf("adding blindly: %w", err)
	}
	return s.result(storage.Result{Reaction: set.Desired, Version: 1, Changed: true}, 0, a), nil
}

// RowStore runs one transaction for each write. The transaction changes the reaction and one of
// the video's counter rows.
type RowStore struct {
	*baseStore
	rows int64
}

// OpenRows opens a RowStore with the given number of counter rows for each video. Migrate must
// have run.
func OpenRows(ctx context.Context, cfg StoreConfig, rows int) (*RowStore, error) {
	c, err := openBaseStore(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &RowStore{c, int64(rows)}, nil
}

const (
	readOwnSQL  = `SELECT reaction, version FROM naive_reactions WHERE video_id = $1 AND user_id = $2 FOR UPDATE`
	writeOwnSQL = `
INSERT INTO naive_reactions (video_id, user_id, reaction, version) VALUES ($1, $2, $3, $4)
    ON CONFLICT (video_id, user_id) DO UPDATE SET reaction = excluded.reaction, version = excluded.version`
)

// Set reads a user's reaction, writes the new one and updates the video's count in one transaction. It
// updates the count last, so that other writes to the video wait only briefly for that row's lock.
func (s *RowStore) Set(ctx context.Context, set storage.Set) (result storage.Result, err error) {
	err = pgx.BeginFunc(ctx, s.writes, func(tx pgx.Tx) error {
		result, err = s.set(ctx, tx, set)
		return err
	})
	if err != nil {
		return storage.Result{}, fmt.Errorf("writing to the row store: %w", err)
	}
	return result, nil
}

func (s *RowStore) set(ctx context.Context, tx pgx.Tx, set storage.Set) (storage.Result, error) {
	var state storage.State
	err := tx.QueryRow(ctx, readOwnSQL, string(set.Video), string(set.User)).Scan(&state.Reaction, &state.Version)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return storage.Result{}, err
	}
	result := storage.Result{Previous: state.Reaction, Reaction: set.Desired, Version: state.Version + 1, Changed: true}
	if state.Reaction == set.Desired {
		result.Version, result.Changed = state.Version, false
		return result, nil
	}
	if _, err := tx.Exec(ctx, writeOwnSQL, string(set.Video), string(set.User), set.Desired, result.Version); err != nil {
		return storage.Result{}, err
	}
	shard := rand.Int64N(s.rows) //nolint:gosec // no secret
	a, err := add(ctx, tx, set.Video, shard, storage.Transition(state.Reaction, set.Desired))
	return s.result(result, shard, a), err
}
