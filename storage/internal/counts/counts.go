package counts

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/prometheus/client_golang/prometheus"

	"likewise/storage"
	"likewise/storage/internal/pgsession"
	"likewise/storage/sqldb"
)

// Reader reads counts from the primary or from the region's follower. It is safe for concurrent use.
type Reader struct {
	db            *sqldb.DB
	primaryCounts countQuery
	follower      *follower // nil if the region has no follower
}

// NewReader returns a Reader. If db has a follower, NewReader adds its health check to the
// background loops in db.Loops.
func NewReader(db *sqldb.DB, registerer prometheus.Registerer) *Reader {
	r := &Reader{db: db, primaryCounts: countQuery{
		source:           storage.Primary,
		pool:             db.Reads,
		primary:          db.Primary,
		db:               db,
		statement:        countSQL{text: db.SQL.Text("read_many_counter_shards")},
		clockUncertainty: db.ClockOffset,
		timeout:          db.Timeouts.Read,
	}}
	if db.FollowerPool == nil {
		return r
	}

	followerCounts := countQuery{
		source:           storage.Follower,
		pool:             db.FollowerPool,
		primary:          db.Primary,
		db:               db,
		statement:        countSQL{text: withAsOf(db.SQL.Text("follow_many_counter_shards"))},
		clockUncertainty: db.ClockOffset + time.Microsecond, // the database rounds now() to microseconds
		timeout:          db.Timeouts.FollowerRead,
	}
	r.follower = newFollower(db.Log, registerer, followerCounts, db.Clock(), db.Heartbeat.MinAsOf)
	r.follower.checker = r.newFollowerChecker()
	db.Loops = append(db.Loops, r.follower.watch)

	return r
}

// Read reads the videos' counts from the primary or from the follower, as source selects. On the primary, the
// counts' as-of time is SQL's now(), which the database fixes before it takes the query's snapshot. So the counts
// include every write acknowledged before that time.
func (r *Reader) Read(ctx context.Context, source storage.Source, videos []storage.VideoID) ([]storage.CountShards, error) {
	if len(videos) == 0 {
		return nil, nil
	}
	if source == storage.Follower && r.follower != nil {
		return r.follower.read(ctx, videos)
	}

	q := &r.primaryCounts
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()

	counts, err := sqldb.RetryRead(ctx, q.pool, func() ([]storage.CountShards, error) { return q.read(ctx, videos) })
	if err != nil {
		return nil, sqldb.Unavailable(err)
	}

	r.db.Clock().Observe(counts[0].SnapshotTime().Add(q.clockUncertainty))
	return counts, nil
}

// QueryFollower runs a statement on the follower, unless the follower is known to be unusable. The region must have a
// follower. On a standby, the statement gets the primary's identity as one more argument.
func (r *Reader) QueryFollower(ctx context.Context, scan func(pgx.Rows) error, name sqldb.Statement, args ...any) error {
	f := r.follower
	if status := f.status.Load(); !status.state.servesReads() {
		f.metrics.refused.Inc()
		return &FollowerError{State: status.state, Cause: status.cause}
	}

	if !r.db.SQL.Traits.FollowerReads {
		args = append(args, r.db.Identity())
	}
	batch := &pgx.Batch{}
	batch.Queue(r.db.SQL.Text(name), args...).Query(scan)
	if err := pgsession.Send(ctx, r.db.FollowerPool, batch); err != nil {
		return f.readError(ctx, err)
	}

	f.metrics.answered.Inc()
	return nil
}

// FollowerUncertainty returns the duration to subtract from the time of a follower's snapshot, to get an as-of.
func (r *Reader) FollowerUncertainty() time.Duration { return r.follower.query.clockUncertainty }

func (r *Reader) newFollowerChecker() followerChecker {
	f := r.follower
	if r.db.SQL.Traits.FollowerReads {
		return newStaleReadChecker(f.query, r.db, &f.lastVideo)
	}

	return &standbyChecker{
		pool:    r.db.FollowerPool,
		primary: r.db.Primary,
		text:    r.db.SQL.Text("follow_standby"),
		clock:   r.db.Clock(),
		minAsOf: f.minAsOf,
		maxAge:  r.db.MaxAge(),
		timeout: r.db.Timeouts.StandbyCheck,
	}
}

// countSQL holds the statement that reads counter shards.
type countSQL struct {
	text string
	// unprepared is set if the SQL text contains a timestamp. The text then changes too often to be
	// worth a prepared statement.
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
	source    storage.Source
	pool      *pgsession.Pool
	statement countSQL
	db        *sqldb.DB
	primary   *pgsession.PrimaryTracker // nil on CockroachDB
	// clockUncertainty is the maximum offset between the clocks of the database's nodes. The query's timestamp may
	// come from a clock that is ahead. Subtracting the offset gives a time (the as-of) before which the query has
	// certainly missed no acknowledged write.
	clockUncertainty time.Duration
	timeout          time.Duration
}

// errNoAsOf means that the follower cannot tell how fresh its counts are, so they must not be served.
var errNoAsOf = errors.New("the server is not a standby, or has replayed no heartbeat of the current primary")

func (q *countQuery) onStandby() bool { return q.source == storage.Follower && q.primary != nil }

// query runs the statement and calls add for each row. It returns the database's identity, which changes whenever
// the database may have lost writes. On a standby, query appends the identity to args, and first reads the
// standby's position unless position is nil.
func (q *countQuery) query(
	ctx context.Context, args []any, position *storage.Position, columns []any, add func() error,
) (identity string, err error) {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()

	scan := func(rows pgx.Rows) error {
		_, err := pgx.ForEachRow(rows, columns, add)
		return err
	}

	// Read the database's identity, which a restore changes, before the query. If it were read afterwards, counts
	// from just before a restore could get the new identity, and would be mistaken for current counts.
	identity = q.db.Identity()

	if q.onStandby() {
		batch := &pgx.Batch{}
		if position != nil {
			batch.Queue(q.db.SQL.Text("follow_position")).Query(sqldb.ScanInto(new(int), (*[]int64)(position)))
		}
		batch.Queue(q.statement.text, append(args, identity)...).Query(scan)
		return identity, pgsession.Send(ctx, q.pool, batch)
	}

	reported, err := q.primary.Query(ctx, q.pool, scan, q.statement.text, q.statement.arguments(args...)...)
	return cmp.Or(reported, identity), err
}

func (q *countQuery) read(ctx context.Context, videos []storage.VideoID) ([]storage.CountShards, error) {
	ids := sqldb.Column(videos, func(v storage.VideoID) string { return string(v) })
	counts := make([]storage.CountShards, len(videos))

	var asOf, projected pgtype.Timestamptz
	var place int64
	var state storage.VideoState
	var slot, likes, dislikes, rev pgtype.Int8 // NULL for a video without shards
	columns := []any{&asOf, &projected, &place, &state, &slot, &likes, &dislikes, &rev}

	var position storage.Position
	identity, err := q.query(ctx, []any{ids}, &position, columns, func() error {
		c := &counts[place-1]
		c.Video = state

		if slot.Valid {
			c.Shards = append(c.Shards, storage.CounterShard{
				Slot:     storage.Slot(slot.Int64),
				Likes:    likes.Int64,
				Dislikes: dislikes.Int64,
				Rev:      rev.Int64,
			})
		}
		return q.setAsOf(c, asOf, projected) // checked in every row, because a standby may be promoted between two rows
	})
	if err != nil {
		return nil, err
	}

	if q.source == storage.Follower && !q.onStandby() {
		// CockroachDB's timestamps order its snapshots. now() is rounded to microseconds, so subtract one:
		// a poll with the same rounded time may have a later snapshot than this read.
		position = storage.Position{asOf.Time.UnixMicro() - 1}
	}

	for i := range counts {
		counts[i].Identity = identity
		counts[i].Position = position
	}
	return counts, nil
}

// setAsOf sets the as-of, the projection lag and the source of c. asOf is the snapshot's time, and projected is the
// as-of of the slowest asynchronous slot.
func (q *countQuery) setAsOf(c *storage.CountShards, asOf, projected pgtype.Timestamptz) error {
	if !asOf.Valid {
		return errNoAsOf
	}

	snapshotTime := asOf.Time.Add(-q.clockUncertainty)
	if projected.Valid {
		// The primary and a follower must give one cursor the same as-of, so both subtract only the clock offset.
		countedUntil := projected.Time.Add(-q.db.ClockOffset)
		c.ProjectionLag = max(0, snapshotTime.Sub(countedUntil))
	}
	c.AsOf = snapshotTime.Add(-c.ProjectionLag)
	c.Source = q.source
	return nil
}
