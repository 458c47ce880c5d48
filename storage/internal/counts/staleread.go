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

// staleReadAges returns how far into the past to try AS OF SYSTEM TIME reads, when a read at CockroachDB's
// follower_read_timestamp() fails.
func staleReadAges() []time.Duration {
	return []time.Duration{10 * time.Second, 30 * time.Second, time.Minute, 5 * time.Minute, 30 * time.Minute}
}

// prober runs a trial read of counts on the local replicas, at a given timestamp. It returns the time up to which
// the result includes all writes. The zero time selects follower_read_timestamp().
type prober interface {
	probe(ctx context.Context, at time.Time) (asOf time.Time, err error)
}

// readableTime is a timestamp at which follower reads succeed.
type readableTime struct {
	// at is the value for AS OF SYSTEM TIME. Zero selects the database's default.
	at time.Time
	// asOf is the time up to which a read at that timestamp includes all writes.
	asOf time.Time
}

// staleSearch finds the newest timestamp at which a region can still read during a network partition. CockroachDB's
// replicas serve reads only up to their closed timestamp, the time up to which they have all writes. During a
// partition that timestamp stops advancing, and reads at later timestamps block until they time out. The search runs
// in the background, so that no request waits for such a timeout. A timestamp that a replica has served stays
// readable there, so the search remembers its newest success and tries only to improve on it.
//
// It is a state machine that advances with each round of trial reads.
type staleSearch struct {
	best  time.Time // the newest whole second that was readable; zero: none
	tries int       // counts the trial reads at newer timestamps
}

// round tries follower reads until one timestamp is readable. now is the database's time, or zero if
// unknown. If all reads fail, round returns the last error.
func (s *staleSearch) round(ctx context.Context, now time.Time, p prober) (readableTime, error) {
	asOf, err := p.probe(ctx, time.Time{})
	if err == nil {
		s.best = asOf.Truncate(time.Second)
		s.tries = 0
		return readableTime{asOf: asOf}, nil
	}
	if now.IsZero() {
		return readableTime{}, err
	}

	if s.best.Before(now.Add(historyMargin - followerHistory)) {
		s.best = time.Time{} // too old to read: CockroachDB will soon garbage-collect that time's row versions
	}
	if s.best.IsZero() {
		return s.search(ctx, now, p)
	}

	if at := s.newer(now); !at.IsZero() {
		if _, err := p.probe(ctx, at); err == nil {
			s.best = at
			return s.result(), nil
		}
	}

	if _, err := p.probe(ctx, s.best); err != nil {
		s.best = time.Time{} // the replica that served this timestamp is gone, so the next round searches again
		return readableTime{}, err
	}
	return s.result(), nil
}

func (s *staleSearch) result() readableTime { return readableTime{at: s.best, asOf: s.best} }

// newer returns a timestamp to try that is after the newest one known to be readable, or zero if
// there is none. Successive calls rotate through the candidates.
func (s *staleSearch) newer(now time.Time) time.Time {
	var candidates []time.Time
	for _, step := range staleReadAges() {
		if at := now.Add(-step).Truncate(time.Second); at.After(s.best) {
			candidates = append(candidates, at)
		}
	}
	if len(candidates) == 0 {
		return time.Time{}
	}

	s.tries++
	return candidates[s.tries%len(candidates)]
}

// search finds a timestamp at which the local replicas can serve counts. It tries reads at increasingly old timestamps.
func (s *staleSearch) search(ctx context.Context, now time.Time, p prober) (readableTime, error) {
	var err error
	for _, age := range staleReadAges() {
		at := now.Add(-age).Truncate(time.Second)
		_, err = p.probe(ctx, at)
		if err == nil {
			s.best = at
			return s.result(), nil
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
	clock     *storage.Clock // the database's time; the checker never updates it
	lastVideo *lastVideo

	at        time.Time // the AS OF SYSTEM TIME of the current count query; zero: the database's default
	statement *countSQL
}

// newStaleReadChecker returns a health check for CockroachDB's follower reads. Its trial reads
// may block, so they use their own connection pool, which has a short statement timeout.
func newStaleReadChecker(query countQuery, db *sqldb.DB, video *lastVideo) *staleReadChecker {
	query.pool = db.Probes
	// The server's statement timeout normally fires first. This longer client-side timeout covers a server that
	// hangs.
	query.timeout = 5 * db.Timeouts.Probe

	return &staleReadChecker{query: query, sql: db.SQL, clock: db.Clock(), lastVideo: video, statement: &query.statement}
}

func (s *staleReadChecker) check(ctx context.Context) followerStatus {
	found, err := s.search.round(ctx, s.clock.Now(), s)
	if err != nil {
		return followerStatus{state: FollowerDown, cause: err}
	}

	statement, err := s.statementAt(found.at)
	if err != nil {
		return followerStatus{state: FollowerDown, cause: err}
	}
	s.at = found.at
	s.statement = statement

	status := followerStatus{state: FollowerUp, asOf: found.asOf.Add(-s.query.clockUncertainty), statement: statement}
	if !found.at.IsZero() {
		status.state = FollowerLagging
		status.cause = errReplicasBehind
	}
	return status
}

// probe tests whether counts are readable at a timestamp, using the most recently requested video. It runs the same
// query as client requests, because a simpler query could succeed while another region's rows are unreadable.
func (s *staleReadChecker) probe(ctx context.Context, at time.Time) (time.Time, error) {
	statement, err := s.statementAt(at)
	if err != nil {
		return time.Time{}, err
	}

	q := s.query
	q.statement = *statement
	counts, err := q.read(ctx, []storage.VideoID{s.lastVideo.get()})
	if err != nil {
		return time.Time{}, err
	}
	return counts[0].SnapshotTime().Add(q.clockUncertainty), nil
}

// statementAt returns the statement that reads at a timestamp. It uses whole seconds to limit
// the number of distinct statements. The zero time selects the database's default
// timestamp.
func (s *staleReadChecker) statementAt(at time.Time) (*countSQL, error) {
	switch {
	case at.Equal(s.at):
		return s.statement, nil
	case at.IsZero():
		return &s.query.statement, nil
	}

	past := sqldb.Scope{Dialect: s.sql.Traits, At: sqldb.Literal(at.UTC().Format("2006-01-02 15:04:05-07:00"))}
	text, err := sqldb.Render(sqldb.Files, "sql/follower/follow_many_counter_shards.cockroach.sql", past)
	return &countSQL{text: text, unprepared: true}, err
}
