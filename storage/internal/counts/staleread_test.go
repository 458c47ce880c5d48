package counts

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage/sqldb"
)

// probeTimeout is how long a read at an unreadable timestamp blocks.
const probeTimeout = 500 * time.Millisecond

// fakeReplicas serves reads at or before its closed timestamp. Other reads time out.
type fakeReplicas struct {
	closed  time.Duration // lag of the closed timestamp behind the current time
	stopped time.Time     // if set, the closed timestamp is frozen at this time
	lost    []time.Time   // timestamps that are no longer readable
	err     error         // if set, every probe fails immediately with this error
	probed  []time.Time
}

var errFakeProbeTimeout = errors.New("probe timed out")

const followerDelay = 4200 * time.Millisecond // age of follower_read_timestamp()

func (r *fakeReplicas) probe(ctx context.Context, at time.Time) (time.Time, error) {
	r.probed = append(r.probed, at)
	if r.err != nil {
		return time.Time{}, r.err
	}
	asOf := at
	if at.IsZero() {
		asOf = time.Now().Add(-followerDelay)
	}
	closed := time.Now().Add(-r.closed)
	if !r.stopped.IsZero() {
		closed = r.stopped
	}
	if asOf.After(closed) || slices.ContainsFunc(r.lost, at.Equal) || time.Since(asOf) >= followerHistory {
		time.Sleep(probeTimeout) //nolint:forbidigo // advances the fake clock of synctest
		return time.Time{}, errFakeProbeTimeout
	}
	return asOf, nil
}

// searchRound runs one round of the search. It returns the readable time and its age.
func searchRound(t *testing.T, l *staleSearch, r *fakeReplicas) (readableTime, time.Duration) {
	t.Helper()
	r.probed = nil
	found, err := l.round(t.Context(), time.Now(), r)
	require.NoError(t, err)
	return found, time.Since(found.asOf)
}

func truncateToSecond(t time.Time) time.Time { return t.Truncate(time.Second) }

func elapse(d time.Duration) { time.Sleep(d) } //nolint:forbidigo // advances the fake clock of synctest

// R43: a partitioned region finds the newest timestamp that it can read.
func TestStaleReadSearch(t *testing.T) {
	t.Parallel()
	bubble := func(name string, test func(*testing.T, *staleSearch, *fakeReplicas)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, &staleSearch{}, &fakeReplicas{closed: 3 * time.Second}) })
		})
	}

	bubble("uses follower_read_timestamp() while it is readable", func(t *testing.T, l *staleSearch, r *fakeReplicas) {
		for range 3 {
			found, age := searchRound(t, l, r)
			require.Zero(t, found.at)
			require.Equal(t, followerDelay, age)
			require.Len(t, r.probed, 1)
			elapse(followerCheckInterval)
		}
	})

	bubble("uses the last readable second during a partition", func(t *testing.T, l *staleSearch, r *fakeReplicas) {
		searchRound(t, l, r)
		answered := truncateToSecond(time.Now().Add(-followerDelay))
		r.stopped = time.Now().Add(-r.closed)
		elapse(2 * time.Second)

		began := time.Now()
		found, _ := searchRound(t, l, r)
		require.Equal(t, readableTime{answered, answered}, found)
		require.LessOrEqual(t, time.Since(began), probeTimeout, "one timeout, for follower_read_timestamp()")
	})

	bubble("keeps the timestamp during a partition until its history expires", func(t *testing.T, l *staleSearch, r *fakeReplicas) {
		searchRound(t, l, r)
		answered := truncateToSecond(time.Now().Add(-followerDelay))
		r.stopped = answered
		cut := time.Now()
		for time.Since(cut) < followerHistory-2*historyMargin {
			found, age := searchRound(t, l, r)
			require.Equal(t, answered, found.at)
			require.LessOrEqual(t, age, followerHistory-historyMargin)
			elapse(20 * time.Second)
		}
		elapse(2 * historyMargin)
		r.probed = nil
		_, err := l.round(t.Context(), time.Now(), r)
		require.ErrorIs(t, err, errFakeProbeTimeout, "older than history")
		for _, at := range r.probed {
			require.True(t, at.IsZero() || time.Since(at) < followerHistory, "asked for %s", time.Since(at))
		}
	})

	bubble("follows replicas that lag", func(t *testing.T, l *staleSearch, r *fakeReplicas) {
		searchRound(t, l, r)
		r.closed = 7 * time.Second
		elapse(r.closed) // the closed timestamp never moves backwards
		for range 100 {
			_, age := searchRound(t, l, r)
			require.LessOrEqual(t, age, 17*time.Second)
			elapse(time.Second)
		}
	})

	bubble("probes one newer timestamp per round", func(t *testing.T, l *staleSearch, r *fakeReplicas) {
		searchRound(t, l, r)
		r.stopped = time.Now().Add(-r.closed)
		elapse(10 * time.Minute)
		tried := map[time.Duration]bool{}
		for range 8 {
			searchRound(t, l, r)
			require.Len(t, r.probed, 3, "follower_read_timestamp(), a newer timestamp, and the timestamp in use")
			tried[time.Since(r.probed[1]).Truncate(5*time.Second)] = true
			elapse(followerCheckInterval)
		}
		require.Len(t, tried, 4, "every smaller age is probed: %v", tried)
	})

	bubble("recovers immediately when the partition heals", func(t *testing.T, l *staleSearch, r *fakeReplicas) {
		searchRound(t, l, r)
		r.stopped = time.Now().Add(-r.closed)
		elapse(time.Minute)
		found, _ := searchRound(t, l, r)
		require.NotZero(t, found.at)
		r.stopped = time.Time{}
		found, age := searchRound(t, l, r)
		require.Zero(t, found.at)
		require.Equal(t, followerDelay, age)
	})

	bubble("finds a readable timestamp when the node starts during a partition", func(t *testing.T, l *staleSearch, r *fakeReplicas) {
		r.stopped = time.Now().Add(-45 * time.Second)
		found, age := searchRound(t, l, r)
		require.Equal(t, found.at, found.asOf)
		require.GreaterOrEqual(t, age, 45*time.Second)
		require.Less(t, age, 65*time.Second, "one minute plus the probe timeouts")
	})

	bubble("searches again when the timestamp in use becomes unreadable", func(t *testing.T, l *staleSearch, r *fakeReplicas) {
		searchRound(t, l, r)
		r.stopped = time.Now().Add(-r.closed)
		elapse(2 * time.Minute)
		found, _ := searchRound(t, l, r)
		r.lost = []time.Time{found.at}
		_, err := l.round(t.Context(), time.Now(), r)
		require.ErrorIs(t, err, errFakeProbeTimeout)
		found, age := searchRound(t, l, r)
		require.NotZero(t, found.at)
		require.Less(t, age, 6*time.Minute)
	})

	bubble("returns only timestamps whose probe succeeded", func(t *testing.T, l *staleSearch, r *fakeReplicas) {
		rng := rand.New(rand.NewPCG(1, 2))
		for range 2000 {
			if r.stopped.IsZero() && rng.IntN(20) == 0 {
				r.stopped = time.Now().Add(-r.closed)
			} else if rng.IntN(40) == 0 {
				r.stopped = time.Time{}
			}
			elapse(time.Duration(rng.Int64N(int64(20 * time.Second))))
			began := time.Now()
			r.probed = nil
			found, err := l.round(t.Context(), began, r)
			require.LessOrEqual(t, time.Since(began), 6*probeTimeout)
			if err != nil {
				require.False(t, r.stopped.IsZero())
				continue
			}
			last := r.probed[len(r.probed)-1]
			require.Equal(t, found.at, last, "the result is the timestamp of the last probe")
			require.Equal(t, found.at.IsZero(), r.stopped.IsZero() || len(r.probed) == 1)
			require.Less(t, time.Since(found.asOf), followerHistory)
		}
	})

	bubble("fails while the tables are missing", func(t *testing.T, l *staleSearch, r *fakeReplicas) {
		r.err = errors.New("no such table")
		_, err := l.round(t.Context(), time.Now(), r)
		require.ErrorIs(t, err, r.err)
		r.err = nil
		found, _ := searchRound(t, l, r)
		require.Zero(t, found.at)
	})

	bubble("probes no fixed timestamp while the database time is unknown", func(t *testing.T, l *staleSearch, r *fakeReplicas) {
		r.closed = time.Minute
		_, err := l.round(t.Context(), time.Time{}, r)
		require.ErrorIs(t, err, errFakeProbeTimeout)
		require.Equal(t, []time.Time{{}}, r.probed)
	})
}

// A stale read at a fixed timestamp contains that timestamp as a literal in whole seconds, and is not prepared.
func TestStaleReadSQLUsesTimestampLiteral(t *testing.T) {
	t.Parallel()
	sql, err := sqldb.NewCatalog(sqldb.CockroachDB.Traits())
	require.NoError(t, err)
	l := newStaleReadChecker(countQuery{statement: countSQL{text: withAsOf(sql.Text("follow_many_counter_shards"))}}, &sqldb.DB{SQL: sql}, &lastVideo{})

	live, err := l.statementAt(time.Time{})
	require.NoError(t, err)
	require.False(t, live.unprepared)
	require.Contains(t, live.text, "AS OF SYSTEM TIME follower_read_timestamp()")

	at := time.Date(2026, 11, 30, 11, 15, 7, 0, time.FixedZone("CET", 3600))
	past, err := l.statementAt(at)
	require.NoError(t, err)
	require.True(t, past.unprepared)
	require.Contains(t, past.text, "AS OF SYSTEM TIME '2026-11-30 10:15:07+00:00'")
	require.Equal(t, live.text, strings.ReplaceAll(past.text, "'2026-11-30 10:15:07+00:00'", "follower_read_timestamp()"))
}
