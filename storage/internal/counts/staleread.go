package counts

import (
	"context"
	"errors"
	"time"

	"likewise/storage"
	"likewise/storage/sqldb"
)

// followerHistory is how long CockroachDB keeps old versions of counter shards: the
// table's gc.ttlseconds. A replica rejects older reads even if it still has the data.
const followerHistory = time.Hour

// historyMargin is how much newer a read's timestamp must be than the oldest row versions that
// CockroachDB keeps. Otherwise the versions could expire while the read runs.
const historyMargin = time.Minute

// staleReadAges returns the timestamp ages to try when a read at the default timestamp,
// follower_read_timestamp(), fails.
func staleReadAges() []time.Duration {
	return []time.Duration{10 * time.Second, 30 * time.Second, time.Minute, 5 * time.Minute, 30 * time.Minute}
}

// prober reads counts from the follower at a timestamp, like a request, and returns the
// result's as-of. The zero time selects the database's default timestamp.
type prober interface {
	probe(ctx context.Context, at time.Time) (asOf time.Time, err error)
}

// readableTime is a timestamp at which follower reads succeed.
type readableTime struct {
	// at is the value for AS OF SYSTEM TIME. Zero selects the database's default.
	at time.Time
	// asOf is the as-of of a read at that timestamp.
	asOf time.Time
}

// staleSearch finds the newest timestamp that a partitioned region can read. The region's replicas
// serve reads up to the last timestamp that was closed before the partition. Reads at later timestamps
// block until they time out, so the search probes in the background and requests never have to wait
// for such a timeout. A replica that has served a timestamp keeps serving it and all earlier ones. The
// search therefore remembers the newest whole second that succeeded, and tries newer ones.
//
// It is a state machine that advances with each round of trial reads.
type staleSearch struct {
	best  time.Time // the newest whole second that was readable; zero: none
	tries int       // counts the trial reads at newer timestamps
}

// round tries follower reads until one timestamp is readable. now is the database's time, or zero if
// unknown. If all reads fail, round returns the last error.
func (l *staleSearch) round(ctx context.Context, now time.Time, p prober) (readableTime, error) {
	asOf, err := p.probe(ctx, time.Time{})
	if err == nil {
		l.best, l.tries = asOf.Truncate(time.Second), 0
		return readableTime{asOf: asOf}, nil
	}
	if now.IsZero() {
		return readableTime{}, err
	}
	if l.best.Before(now.Add(historyMargin - followerHistory)) {
		l.best = time.Time{}
	}
	if l.best.IsZero() {
		return l.search(ctx, now, p, err)
	}
	if at := l.newer(now); !at.IsZero() {
		if _, err := p.probe(ctx, at); err == nil {
			l.best = at
			return l.result(), nil
		}
	}
	if _, err := p.probe(ctx, l.best); err != nil {
		l.best = time.Time{} // the replica that served it is gone: search again in the next round
		return readableTime{}, err
	}
	return l.result(), nil
}

func (l *staleSearch) result() readableTime { return readableTime{at: l.best, asOf: l.best} }

// newer returns a timestamp to try that is after the newest one known to be readable, or zero if
// there is none. Successive calls rotate through the candidates.
func (l *staleSearch) newer(now time.Time) time.Time {
	var candidates []time.Time
	for _, step := range staleReadAges() {
		if at := now.Add(-step).Truncate(time.Second); at.After(l.best) {
			candidates = append(candidates, at)
		}
	}
	if len(candidates) == 0 {
		return time.Time{}
	}
	l.tries++
	return candidates[l.tries%len(candidates)]
}

// search finds a timestamp at which the local replicas can serve counts. It tries reads at increasingly old timestamps.
func (l *staleSearch) search(ctx context.Context, now time.Time, p prober, err error) (readableTime, error) {
	for _, step := range staleReadAges() {
		at := now.Add(-step).Truncate(time.Second)
		if _, err = p.probe(ctx, at); err == nil {
			l.best = at
			return l.result(), nil
		}
	}
	return readableTime{}, err
}

// errReplicasBehind means that this region's replicas serve only timestamps older than follower_read_timestamp().
var errReplicasBehind = errors.New("local replicas are behind: this region is partitioned, or its clock is wrong")

// staleReadChecker finds a timestamp at which CockroachDB serves reads in this region.
type staleReadChecker struct {
	search    staleSearch
	query     countQuery
	sql       *sqldb.Catalog
	clock     *storage.Clock // read only
	lastVideo *lastVideo

	at        time.Time // the AS OF SYSTEM TIME of the current count query; zero: the database's default
	statement *countSQL
}

// newStaleReadChecker returns a health check for CockroachDB's follower reads. Its trial reads
// may block, so they use their own connection pool, which has a short statement timeout.
func newStaleReadChecker(s countQuery, db *sqldb.DB, video *lastVideo) *staleReadChecker {
	s.pool, s.timeout = db.Probes, 5*db.Timeouts.Probe // expires if the server does not even report its statement timeout
	return &staleReadChecker{query: s, sql: db.SQL, clock: db.Clock(), lastVideo: video, statement: &s.statement}
}

func (l *staleReadChecker) check(ctx context.Context) followerStatus {
	found, err := l.search.round(ctx, l.clock.Now(), l)
	if err != nil {
		return followerStatus{state: FollowerDown, cause: err}
	}
	statement, err := l.statementAt(found.at)
	if err != nil {
		return followerStatus{state: FollowerDown, cause: err}
	}
	l.at, l.statement = found.at, statement
	v := followerStatus{state: FollowerUp, asOf: found.asOf.Add(-l.query.clockUncertainty), statement: statement}
	if !found.at.IsZero() {
		v.state, v.cause = FollowerLagging, errReplicasBehind
	}
	return v
}

// probe reads the counts of the most recently requested video. It uses the same query as client
// requests, so it reads rows of every region, as they do.
func (l *staleReadChecker) probe(ctx context.Context, at time.Time) (time.Time, error) {
	statement, err := l.statementAt(at)
	if err != nil {
		return time.Time{}, err
	}
	q := l.query
	q.statement = *statement
	counts, err := q.read(ctx, []storage.VideoID{l.lastVideo.get()})
	if err != nil {
		return time.Time{}, err
	}
	return counts[0].SnapshotTime().Add(q.clockUncertainty), nil
}

// statementAt returns the statement that reads at a timestamp. It uses whole seconds to limit
// the number of distinct statements. The zero time selects the database's default
// timestamp.
func (l *staleReadChecker) statementAt(at time.Time) (*countSQL, error) {
	switch {
	case at.Equal(l.at):
		return l.statement, nil
	case at.IsZero():
		return &l.query.statement, nil
	}
	past := sqldb.Scope{Dialect: l.sql.Traits, At: sqldb.Literal(at.UTC().Format("2006-01-02 15:04:05-07:00"))}
	text, err := sqldb.Render(sqldb.Files, "sql/follower/follow_many_counter_shards.cockroach.sql", past)
	return &countSQL{text: text, unprepared: true}, err
}
