package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likewise/storage/pooler"
	"likewise/storage/primary"
)

// CounterShard is one addend of a video's counts.
type CounterShard struct {
	Slot     Slot
	Likes    int64
	Dislikes int64
	// Rev goes up at every update of the shard, also over a removal. It starts
	// at the database's clock in microseconds.
	Rev int64
}

// Side says where counts are read. The zero value is neither.
type Side int

// The sides.
const (
	// Follower is a copy in this region that lags a little: a hot standby, or a
	// follower read. It costs no way to another region, and is there while the
	// writer's side is not.
	Follower Side = iota + 1
	// Writer is what writers see: every write that was acknowledged before the read
	// began is in.
	Writer
)

func (s Side) String() string {
	switch s {
	case Follower:
		return "follower"
	case Writer:
		return "writer"
	default:
		return "nobody"
	}
}

// CountShards are all counter shards of one video in one snapshot.
type CountShards struct {
	Shards []CounterShard
	// AsOf is a time of the database's clock: every write acknowledged before
	// it is in.
	AsOf time.Time
	// ProjectionLag is how much later AsOf would be with synchronous counting.
	ProjectionLag time.Duration
	// Side is who answered.
	Side Side
	// Video is the video's state in the same snapshot.
	Video VideoState
	// Identity is the identity of the database that the shards belong to: see Store.Identity.
	Identity string
}

// SnapshotTime is the as-of of the snapshot that the shards and the video's state were read in.
func (c CountShards) SnapshotTime() time.Time { return c.AsOf.Add(c.ProjectionLag) }

// CountShards reads the counter shards of a video, and as of when they are. It
// costs the same however many reactions there are. Where there is no follower,
// the writer's side answers for it: see CountShards.Side. A follower that cannot
// answer says so by a FollowerError; the caller may then ask the Writer.
func (s *Store) CountShards(ctx context.Context, side Side, video VideoID) (CountShards, error) {
	counts, err := s.counts(side).one(ctx, video)
	if err != nil {
		return CountShards{}, fmt.Errorf("read counts of %q: %w", video, err)
	}
	return counts, nil
}

// CountShardsOf reads the counter shards of many videos, each as CountShards
// does, in one snapshot and in the order of videos, which must be distinct.
func (s *Store) CountShardsOf(ctx context.Context, side Side, videos []VideoID) ([]CountShards, error) {
	counts, err := s.counts(side).many(ctx, videos)
	if err != nil {
		return nil, fmt.Errorf("read counts of %d videos: %w", len(videos), err)
	}
	return counts, nil
}

// counter reads counts on one side.
type counter interface {
	one(context.Context, VideoID) (CountShards, error)
	many(context.Context, []VideoID) ([]CountShards, error)
}

func (s *Store) counts(side Side) counter {
	if side == Follower && s.follower != nil {
		return s.follower
	}
	return s.writer
}

// prepareCounts makes what reads counts on both sides, the pulse, and the watch
// over the follower.
func (s *Store) prepareCounts(cfg Config) {
	doubt := s.sql.dialect.doubt(cfg.MaxClockOffset)
	s.writer = writerCounts{clock: s.clock, sum: &sum{
		side: Writer, pool: s.reads, primary: s.primary, texts: s.sql.sums(readCounterShards, readManyCounterShards),
		doubt: doubt, timeout: readTimeout,
	}}
	var reached floor
	heart := newPulse(s.askPulse, s.clock, &reached, cfg)
	s.heart, s.committer.silence, s.committer.fell = heart, heart.refusal, heart.fell
	s.loops = append(s.loops, heart.run)
	if s.stale == nil {
		return
	}
	s.follower = newFollower(cfg, sum{
		side: Follower, pool: s.stale, primary: s.primary, texts: s.sql.sums(followCounterShards, followManyCounterShards),
		doubt: doubt + time.Microsecond, timeout: followTimeout, // now() was rounded to microseconds
	}, s.clock, &reached)
	s.follower.looker = s.newLooker()
	s.loops = append(s.loops, s.follower.watch)
}

func (s *Store) newLooker() looker {
	f := s.follower
	if s.sql.dialect.follows {
		return newLadderLooker(f.sum, s.probes, s.sql, s.clock, &f.asked)
	}
	return &standbyLooker{pool: s.stale, primary: s.primary, text: s.sql.text(followStandby), clock: s.clock, floor: f.floor, maxAge: s.MaxAge()}
}

// doubt is by how much the clocks of nodes may differ that give and read times.
func (d *dialect) doubt(offset time.Duration) time.Duration {
	if d.follows {
		return offset
	}
	return 0 // one primary, one clock
}

// writerCounts reads what writers see: now() of an auto-commit statement is
// taken before its snapshot, so every write acknowledged before it is in.
type writerCounts struct {
	*sum
	clock *Clock
}

func (w writerCounts) one(ctx context.Context, video VideoID) (CountShards, error) {
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	counts, err := reread(ctx, w.pool, func() (CountShards, error) { return w.sum.one(ctx, video) })
	w.observe(counts)
	return counts, unavailableOrNil(err)
}

func (w writerCounts) many(ctx context.Context, videos []VideoID) ([]CountShards, error) {
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	counts, err := reread(ctx, w.pool, func() ([]CountShards, error) { return w.sum.many(ctx, videos) })
	w.observe(counts...)
	return counts, unavailableOrNil(err)
}

func (w writerCounts) observe(counts ...CountShards) {
	if len(counts) > 0 && !counts[0].AsOf.IsZero() {
		w.clock.Observe(counts[0].SnapshotTime().Add(w.doubt))
	}
}

func unavailableOrNil(err error) error {
	if err == nil {
		return nil
	}
	return unavailable(err)
}

// sumTexts are the two statements that sum counts.
type sumTexts struct {
	one, many string
	// changing: the texts differ from second to second, and are not prepared.
	changing bool
}

func (c *catalog) sums(one, many statement) sumTexts {
	return sumTexts{one: dated(c.text(one)), many: dated(c.text(many))}
}

func (t sumTexts) arguments(args ...any) []any {
	if t.changing {
		return slices.Concat([]any{pgx.QueryExecModeExec}, args)
	}
	return args
}

// sum reads counter shards in one statement.
type sum struct {
	side    Side
	pool    *pgxpool.Pool
	texts   sumTexts
	primary *primary.Tracker
	// doubt is taken off the time that the statement says: by that much the node
	// that gave it may be ahead of another one that acknowledged a write.
	doubt   time.Duration
	timeout time.Duration
}

// errNoAsOf means that the follower cannot state an as-of for the current database.
var errNoAsOf = errors.New("the server is no standby, or has replayed no heartbeat of the current primary")

// query calls add for each row, and returns the identity of the database that the rows belong to.
func (q *sum) query(ctx context.Context, text string, videos any, columns []any, add func() error) (identity string, err error) {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	scan := func(rows pgx.Rows) error {
		_, err := pgx.ForEachRow(rows, columns, add)
		return err
	}
	if standby := q.side == Follower && q.primary != nil; standby {
		identity = q.primary.Identity()
		batch := &pgx.Batch{}
		batch.Queue(text, videos, identity).Query(scan)
		return identity, pooler.Send(ctx, q.pool, batch)
	}
	return q.primary.Query(ctx, q.pool, scan, text, q.texts.arguments(videos)...)
}

func (q *sum) one(ctx context.Context, video VideoID) (CountShards, error) {
	var counts CountShards
	var asOf, projected *time.Time
	var state VideoState
	var shard shardRow
	identity, err := q.query(ctx, q.texts.one, string(video), append([]any{&asOf, &projected, &state}, shard.columns()...), func() error {
		return q.add(&counts, asOf, projected, state, shard)
	})
	if err != nil {
		return CountShards{}, err
	}
	counts.Identity = identity
	return counts, nil
}

func (q *sum) many(ctx context.Context, videos []VideoID) ([]CountShards, error) {
	ids := make([]string, len(videos))
	for i, video := range videos {
		ids[i] = string(video)
	}
	counts := make([]CountShards, len(videos))
	var asOf, projected *time.Time
	var place int64
	var state VideoState
	var shard shardRow
	identity, err := q.query(ctx, q.texts.many, ids, append([]any{&asOf, &projected, &place, &state}, shard.columns()...), func() error {
		return q.add(&counts[place-1], asOf, projected, state, shard)
	})
	if err != nil {
		return nil, err
	}
	for i := range counts {
		counts[i].Identity = identity
	}
	return counts, nil
}

// add takes one row of a video. A standby may be promoted between two rows.
func (q *sum) add(counts *CountShards, asOf, projected *time.Time, state VideoState, shard shardRow) error {
	if asOf == nil {
		return errNoAsOf
	}
	if projected != nil {
		counts.ProjectionLag = max(0, asOf.Sub(*projected))
	}
	counts.Side, counts.AsOf, counts.Video = q.side, asOf.Add(-q.doubt-counts.ProjectionLag), state
	counts.Shards = shard.appendTo(counts.Shards)
	return nil
}

// shardRow takes one row of a video's counter shards; all are nil for a
// video without any.
type shardRow struct{ slot, likes, dislikes, rev *int64 }

func (c *shardRow) columns() []any { return []any{&c.slot, &c.likes, &c.dislikes, &c.rev} }

func (c *shardRow) appendTo(shards []CounterShard) []CounterShard {
	if c.slot == nil {
		return shards
	}
	return append(shards, CounterShard{Slot: Slot(*c.slot), Likes: *c.likes, Dislikes: *c.dislikes, Rev: *c.rev})
}
