package storage

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

// errReplicasBehind means that this region can read only at timestamps older than the default.
var errReplicasBehind = errors.New("local replicas are behind: this region is partitioned, or its clock is wrong")

const (
	// probeTimeout bounds a probe on the server, so that a blocked probe does not cost a
	// connection. A partitioned region must keep its connections, because new logins may fail.
	probeTimeout = 400 * time.Millisecond
	// probeClientTimeout bounds a probe if the gateway does not even report the timeout.
	probeClientTimeout = 5 * probeTimeout
)

// staleReadChecker finds a timestamp at which CockroachDB serves reads in this region.
type staleReadChecker struct {
	search    staleSearch
	query     countQuery
	sql       *catalog
	clock     *Clock // read only
	lastVideo *lastVideo

	at    time.Time // the timestamp in texts
	texts *countSQL
}

// newStaleReadChecker returns a checker that uses the dedicated pool probes, whose
// statement timeout is probeTimeout.
func newStaleReadChecker(s countQuery, probes *pgxpool.Pool, sql *catalog, clock *Clock, video *lastVideo) *staleReadChecker {
	s.pool, s.timeout = probes, probeClientTimeout
	return &staleReadChecker{query: s, sql: sql, clock: clock, lastVideo: video, texts: &s.texts}
}

func (l *staleReadChecker) check(ctx context.Context) followerStatus {
	found, err := l.search.round(ctx, l.clock.Now(), l)
	if err != nil {
		return followerStatus{state: FollowerDown, cause: err}
	}
	texts, err := l.textsAt(found.at)
	if err != nil {
		return followerStatus{state: FollowerDown, cause: err}
	}
	l.at, l.texts = found.at, texts
	v := followerStatus{state: FollowerUp, asOf: found.asOf.Add(-l.query.clockUncertainty), texts: texts}
	if !found.at.IsZero() {
		v.state, v.cause = FollowerLagging, errReplicasBehind
	}
	return v
}

// probe reads the counts of the most recently requested video. It uses the same query as
// requests, which reads one span of each region.
func (l *staleReadChecker) probe(ctx context.Context, at time.Time) (time.Time, error) {
	texts, err := l.textsAt(at)
	if err != nil {
		return time.Time{}, err
	}
	q := l.query
	q.texts = *texts
	counts, err := q.read(ctx, []VideoID{l.lastVideo.get()})
	if err != nil {
		return time.Time{}, err
	}
	return counts[0].SnapshotTime().Add(q.clockUncertainty), nil
}

// textsAt returns the statements that read at a timestamp. It uses whole seconds to limit
// the number of distinct statements. The zero time selects the database's default
// timestamp.
func (l *staleReadChecker) textsAt(at time.Time) (*countSQL, error) {
	switch {
	case at.Equal(l.at):
		return l.texts, nil
	case at.IsZero():
		return &l.query.texts, nil
	}
	past := scope{dialect: l.sql.dialect, at: literal(at.UTC().Format("2006-01-02 15:04:05-07:00"))}
	text, err := past.render(sqlFiles, "sql/follower/follow_many_counter_shards.cockroach.sql")
	return &countSQL{text: text, unprepared: true}, err
}
