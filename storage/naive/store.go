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

// StoreConfig says where a store's database is and how many connections write to
// it. Callers beyond these wait for one.
type StoreConfig struct {
	URL         string
	Connections int
}

// readConnections read counts, beside those that write.
const readConnections = 2

// Migrate makes the tables of the stores that count naively, in a database that
// has none of them.
func Migrate(ctx context.Context, url string) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return fmt.Errorf("making the naive stores' tables: %w", err)
	}
	defer conn.Close(ctx) //nolint:errcheck // what was made is committed
	if _, err := conn.Exec(ctx, storeSchemaSQL, pgx.QueryExecModeSimpleProtocol); err != nil {
		return fmt.Errorf("making the naive stores' tables: %w", err)
	}
	return nil
}

//go:embed store_schema.sql
var storeSchemaSQL string

// counts are the parts of a store that all naive ones have: it reads what they
// count, and has the database's time from their answers. It is safe for concurrent
// use.
type counts struct {
	writes, reads *pgxpool.Pool
	clock         storage.Clock
}

func openCounts(ctx context.Context, cfg StoreConfig) (*counts, error) {
	writes, err := openStorePool(ctx, cfg.URL, cfg.Connections)
	if err != nil {
		return nil, err
	}
	reads, err := openStorePool(ctx, cfg.URL, readConnections)
	if err != nil {
		writes.Close()
		return nil, err
	}
	return &counts{writes: writes, reads: reads}, nil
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

// Close ends all connections. It waits for those in use.
func (c *counts) Close() {
	c.writes.Close()
	c.reads.Close()
}

// Clock is the time of the database, as far as it was seen.
func (c *counts) Clock() *storage.Clock { return &c.clock }

const readStoreCountsSQL = `
SELECT now(), c.shard, c.likes, c.dislikes, c.rev
  FROM (SELECT 1) AS one LEFT JOIN naive_counts AS c ON c.video_id = $1`

// CountShards reads the counts of a video.
func (c *counts) CountShards(ctx context.Context, _ storage.Side, video storage.VideoID) (storage.CountShards, error) {
	return readShards(ctx, c, readStoreCountsSQL, video)
}

// readShards reads counts by a statement that says the time first, and of a video
// that has none nothing more.
func readShards(ctx context.Context, c *counts, text string, video storage.VideoID) (storage.CountShards, error) {
	got := storage.CountShards{Side: storage.Writer, Video: storage.VideoActive}
	rows, _ := c.reads.Query(ctx, text, string(video)) // ForEachRow returns the error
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

// Identity is always empty: the naive designs do not detect a restore.
func (*counts) Identity() string { return "" }

// CountShardsOf reads the counts of videos, one by one.
func (c *counts) CountShardsOf(ctx context.Context, side storage.Side, videos []storage.VideoID) ([]storage.CountShards, error) {
	all := make([]storage.CountShards, 0, len(videos))
	for _, video := range videos {
		one, err := c.CountShards(ctx, side, video)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return all, nil
}

var errNotOffered = errors.New("a store that is there to be compared with only sets reactions and reads counts")

// Get is not offered.
func (c *counts) Get(context.Context, storage.Slot, storage.VideoID, storage.UserID) (storage.State, error) {
	return storage.State{}, errNotOffered
}

// GetMany is not offered.
func (c *counts) GetMany(context.Context, storage.UserID, []storage.Place) ([]storage.Reading, error) {
	return nil, errNotOffered
}

// SetVideoState is not offered.
func (c *counts) SetVideoState(context.Context, storage.VideoID, storage.VideoState) (storage.VideoChange, error) {
	return storage.VideoChange{}, errNotOffered
}

// answered is what an update of a count gives back.
type answered struct {
	likes, dislikes, rev int64
	at                   time.Time
}

func (a *answered) scan(row pgx.Row) error { return row.Scan(&a.likes, &a.dislikes, &a.rev, &a.at) }

func (c *counts) result(change storage.Result, shard int64, a answered) storage.Result {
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

// add adds to a count, which it makes if it is not there.
func add(ctx context.Context, q querier, video storage.VideoID, shard int64, d storage.Tally) (a answered, err error) {
	err = a.scan(q.QueryRow(ctx, updateCountSQL, string(video), shard, d.Likes, d.Dislikes))
	if errors.Is(err, pgx.ErrNoRows) {
		err = a.scan(q.QueryRow(ctx, insertCountSQL, string(video), shard, d.Likes, d.Dislikes))
	}
	return a, err
}

// BlindStore adds one for each request, "likes = likes + 1", and knows of no user.
// What comes twice counts twice.
type BlindStore struct{ *counts }

// OpenBlind opens one, whose tables are there.
func OpenBlind(ctx context.Context, cfg StoreConfig) (*BlindStore, error) {
	c, err := openCounts(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &BlindStore{c}, nil
}

// Set adds what is asked for, in one statement.
func (s *BlindStore) Set(ctx context.Context, set storage.Set) (storage.Result, error) {
	a, err := add(ctx, s.writes, set.Video, 0, tallyOf(set.Desired))
	if err != nil {
		return storage.Result{}, fmt.Errorf("adding blindly: %w", err)
	}
	return s.result(storage.Result{Reaction: set.Desired, Version: 1, Changed: true}, 0, a), nil
}

// RowStore changes a reaction in a transaction of its own, together with one of
// few rows that count its video.
type RowStore struct {
	*counts
	rows int64
}

// OpenRows opens one, whose tables are there. A video is counted in as many rows
// as are asked for.
func OpenRows(ctx context.Context, cfg StoreConfig, rows int) (*RowStore, error) {
	c, err := openCounts(ctx, cfg)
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

// Set reads, writes and counts in one transaction, as one would by hand. The count
// comes last, so that its lock is held for a short time.
func (s *RowStore) Set(ctx context.Context, set storage.Set) (result storage.Result, err error) {
	err = pgx.BeginFunc(ctx, s.writes, func(tx pgx.Tx) error {
		result, err = s.set(ctx, tx, set)
		return err
	})
	if err != nil {
		return storage.Result{}, fmt.Errorf("setting a reaction in a transaction of its own: %w", err)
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
	a, err := add(ctx, tx, set.Video, shard, Event{From: state.Reaction, To: set.Desired}.delta())
	return s.result(result, shard, a), err
}
