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
	// Rev increases with every update of the shard, even across a removal. It starts at the
	// database's time in microseconds.
	Rev int64
}

// Source selects where counts are read. The zero value means no source.
type Source int

// The sources.
const (
	// Follower is a slightly stale replica in this region: a hot standby, or a follower read.
	// It needs no cross-region round trip and works while the primary is down.
	Follower Source = iota + 1
	// Primary gives strong reads, which include every write acknowledged before the read began.
	Primary
)

func (s Source) String() string {
	switch s {
	case Follower:
		return "follower"
	case Primary:
		return "writer"
	default:
		return "none"
	}
}

// CountShards are all counter shards of one video in one snapshot.
type CountShards struct {
	Shards []CounterShard
	// AsOf is a time on the database's clock. The shards include every write acknowledged before AsOf.
	AsOf time.Time
	// ProjectionLag is how much later AsOf would be with synchronous counting.
	ProjectionLag time.Duration
	// Source is where the shards were read.
	Source Source
	// Video is the video's state in the same snapshot.
	Video VideoState
	// Identity is the identity of the database that the shards belong to: see Store.Identity.
	Identity string
}

// SnapshotTime is the as-of of the snapshot that the shards and the video's state were read in.
func (c CountShards) SnapshotTime() time.Time { return c.AsOf.Add(c.ProjectionLag) }

// CountShards reads the counter shards of a video and their as-of. The cost does not
// depend on the number of reactions. If no follower is configured, it reads from the
// primary: see CountShards.Source. If the follower is unusable, it returns a
// FollowerError, and the caller may retry with Primary.
func (s *Store) CountShards(ctx context.Context, source Source, video VideoID) (CountShards, error) {
	counts, err := s.readCounts(ctx, source, []VideoID{video})
	if err != nil {
		return CountShards{}, fmt.Errorf("read counts of %q: %w", video, err)
	}
	return counts[0], nil
}

// CountShardsOf reads the counter shards of many videos, each as CountShards
// does, in one snapshot and in the order of videos, which must be distinct.
func (s *Store) CountShardsOf(ctx context.Context, source Source, videos []VideoID) ([]CountShards, error) {
	counts, err := s.readCounts(ctx, source, videos)
	if err != nil {
		return nil, fmt.Errorf("read counts of %d videos: %w", len(videos), err)
	}
	return counts, nil
}

// readCounts reads counts from one source. On the primary, the as-of is now(). An auto-commit
// statement takes now() before its snapshot, so the snapshot includes every write
// acknowledged before the as-of.
func (s *Store) readCounts(ctx context.Context, source Source, videos []VideoID) ([]CountShards, error) {
	if len(videos) == 0 {
		return nil, nil
	}
	if source == Follower && s.follower != nil {
		return s.follower.read(ctx, videos)
	}
	q := &s.primaryCounts
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	counts, err := retryRead(ctx, q.pool, func() ([]CountShards, error) { return q.read(ctx, videos) })
	if err != nil {
		return nil, unavailable(err)
	}
	s.clock.Observe(counts[0].SnapshotTime().Add(q.clockUncertainty))
	return counts, nil
}

// prepareCounts sets up the count readers of both sources, the heartbeat, and the
// follower's health check.
func (s *Store) prepareCounts(cfg Config) {
	uncertainty := s.sql.dialect.clockUncertainty(cfg.MaxClockOffset)
	s.primaryCounts = countQuery{
		source: Primary, pool: s.reads, primary: s.primary, texts: countSQL{text: withAsOf(s.sql.text(readManyCounterShards))},
		clockUncertainty: uncertainty, timeout: readTimeout,
	}
	var bound minAsOf
	hb := newHeartbeat(s.sendHeartbeat, s.clock, &bound, cfg)
	s.heartbeat, s.committer.outage, s.committer.down = hb, hb.err, hb.down
	s.loops = append(s.loops, hb.run)
	if s.stale == nil {
		return
	}
	s.follower = newFollower(cfg, countQuery{
		source: Follower, pool: s.stale, primary: s.primary, texts: countSQL{text: withAsOf(s.sql.text(followManyCounterShards))},
		clockUncertainty: uncertainty + time.Microsecond, timeout: followTimeout, // now() was rounded to microseconds
	}, s.clock, &bound)
	s.follower.checker = s.newFollowerChecker()
	s.loops = append(s.loops, s.follower.watch)
}

func (s *Store) newFollowerChecker() followerChecker {
	f := s.follower
	if s.sql.dialect.followerReads {
		return newStaleReadChecker(f.query, s.probes, s.sql, s.clock, &f.lastVideo)
	}
	return &standbyChecker{pool: s.stale, primary: s.primary, text: s.sql.text(followStandby), clock: s.clock, minAsOf: f.minAsOf, maxAge: s.MaxAge()}
}

// clockUncertainty returns the maximum difference between the clocks of database nodes.
func (d *dialect) clockUncertainty(offset time.Duration) time.Duration {
	if d.followerReads {
		return offset
	}
	return 0 // one primary, one clock
}

// countSQL holds the statement that reads counter shards.
type countSQL struct {
	text string
	// unprepared is set if the SQL contains a timestamp, and so changes too often to prepare.
	unprepared bool
}

func (t countSQL) arguments(args ...any) []any {
	if t.unprepared {
		return slices.Concat([]any{pgx.QueryExecModeExec}, args)
	}
	return args
}

// countQuery reads counter shards in one statement.
type countQuery struct {
	source  Source
	pool    *pgxpool.Pool
	texts   countSQL
	primary *primary.Tracker
	// clockUncertainty is subtracted from the statement's timestamp. The database node that
	// chose the timestamp may be this far ahead of a node that acknowledged a write.
	clockUncertainty time.Duration
	timeout          time.Duration
}

// errNoAsOf means that the follower cannot state an as-of for the current database.
var errNoAsOf = errors.New("the server is not a standby, or has replayed no heartbeat of the current primary")

// query calls add for each row, and returns the identity of the database that the rows belong to.
func (q *countQuery) query(ctx context.Context, videos []string, columns []any, add func() error) (identity string, err error) {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	scan := func(rows pgx.Rows) error {
		_, err := pgx.ForEachRow(rows, columns, add)
		return err
	}
	if standby := q.source == Follower && q.primary != nil; standby {
		identity = q.primary.Identity()
		batch := &pgx.Batch{}
		batch.Queue(q.texts.text, videos, identity).Query(scan)
		return identity, pooler.Send(ctx, q.pool, batch)
	}
	return q.primary.Query(ctx, q.pool, scan, q.texts.text, q.texts.arguments(videos)...)
}

func (q *countQuery) read(ctx context.Context, videos []VideoID) ([]CountShards, error) {
	ids := column(videos, func(v VideoID) string { return string(v) })
	counts := make([]CountShards, len(videos))
	var asOf, projected *time.Time
	var position int64
	var state VideoState
	var slot, likes, dislikes, rev *int64 // nil for a video without shards
	identity, err := q.query(ctx, ids, []any{&asOf, &projected, &position, &state, &slot, &likes, &dislikes, &rev}, func() error {
		if asOf == nil { // checked in every row, because a standby may be promoted between two rows
			return errNoAsOf
		}
		c := &counts[position-1]
		if projected != nil {
			c.ProjectionLag = max(0, asOf.Sub(*projected))
		}
		c.Source, c.AsOf, c.Video = q.source, asOf.Add(-q.clockUncertainty-c.ProjectionLag), state
		if slot != nil {
			c.Shards = append(c.Shards, CounterShard{Slot: Slot(*slot), Likes: *likes, Dislikes: *dislikes, Rev: *rev})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i := range counts {
		counts[i].Identity = identity
	}
	return counts, nil
}
