package storage

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

// errPast means that only what was some time ago can be read here.
var errPast = errors.New("local replicas do not keep up: this region is cut off, or its clock is")

const (
	// probeTimeout bounds a probe: on the database's side, so that one that hangs
	// costs no connection. A region that is cut off lives on those that it has, as
	// it may not be able to log in.
	probeTimeout = 400 * time.Millisecond
	// probePatience is for a gateway that does not even say that time is up.
	probePatience = 5 * probeTimeout
)

// ladderLooker finds out as of when CockroachDB answers in this region.
type ladderLooker struct {
	ladder ladder
	sum    sum
	sql    *catalog
	clock  *Clock // read only
	asked  *lastAsked

	at    time.Time // what texts name
	texts *sumTexts
}

// newLadderLooker probes on a pool of its own, whose sessions end statements after
// probeTimeout.
func newLadderLooker(s sum, probes *pgxpool.Pool, sql *catalog, clock *Clock, asked *lastAsked) *ladderLooker {
	s.pool, s.timeout = probes, probePatience
	return &ladderLooker{sum: s, sql: sql, clock: clock, asked: asked, texts: &s.texts}
}

func (l *ladderLooker) look(ctx context.Context) view {
	found, err := l.ladder.round(ctx, l.clock.Now(), l)
	if err != nil {
		return view{state: FollowerDown, cause: err}
	}
	texts, err := l.textsAt(found.at)
	if err != nil {
		return view{state: FollowerDown, cause: err}
	}
	l.at, l.texts = found.at, texts
	v := view{state: FollowerUp, asOf: found.asOf.Add(-l.sum.doubt), texts: texts}
	if !found.at.IsZero() {
		v.state, v.cause = FollowerLagging, errPast
	}
	return v
}

// probe reads the counts that were asked for last, in the very way of requests:
// one span of each region.
func (l *ladderLooker) probe(ctx context.Context, at time.Time) (time.Time, error) {
	texts, err := l.textsAt(at)
	if err != nil {
		return time.Time{}, err
	}
	q := l.sum
	q.texts = *texts
	counts, err := q.one(ctx, l.asked.get())
	if err != nil {
		return time.Time{}, err
	}
	return counts.SnapshotTime().Add(q.doubt), nil
}

// textsAt are the statements that read as of a time: whole seconds, so that few
// texts are sent; the zero time is the database's own choice.
func (l *ladderLooker) textsAt(at time.Time) (*sumTexts, error) {
	switch {
	case at.Equal(l.at):
		return l.texts, nil
	case at.IsZero():
		return &l.sum.texts, nil
	}
	past := scope{dialect: l.sql.dialect, at: literal(at.UTC().Format("2006-01-02 15:04:05-07:00"))}
	one, err := past.named(followCounterShards)
	if err != nil {
		return nil, err
	}
	many, err := past.named(followManyCounterShards)
	if err != nil {
		return nil, err
	}
	return &sumTexts{one: one, many: many, changing: true}, nil
}

// named renders one of the dialect's own statements.
func (s scope) named(name statement) (string, error) {
	return s.render(sqlFiles, fmt.Sprintf("sql/%s.%s.sql", name, s.dialect.name))
}
