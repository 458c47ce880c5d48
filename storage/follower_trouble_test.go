package storage_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/deploy/local/postgres"
	"likewise/e2e/fault/pgproxy"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// followerBundle is a store that follows a standby, and reaches both servers
// through proxies.
type followerBundle struct {
	*storage.Store
	url      string // of the primary, beside the proxies
	standby  *postgres.Standby
	primary  *pgproxy.Proxy
	replica  *pgproxy.Proxy
	registry *prometheus.Registry
	logs     *observer.ObservedLogs
}

// followed is a bundle of its own, on a database that is replicated already.
func followed(t *testing.T, standby *postgres.Standby) followerBundle {
	t.Helper()
	core, logs := observer.New(zapcore.InfoLevel)
	b := followerBundle{url: storagetest.URL(t), standby: standby, registry: prometheus.NewRegistry(), logs: logs}
	var primary, replica string
	b.primary, primary = through(t, b.url)
	b.replica, replica = through(t, storagetest.On(t, standby, b.url))
	b.Store = following(t, primary, replica, func(c *storage.Config) {
		c.Registerer, c.Log = b.registry, zap.New(core)
	})
	return b
}

// up waits until the follower answers as of a time after the present.
func (b followerBundle) up(t *testing.T) storage.CountShards {
	t.Helper()
	return answers(t, b.Store, "cat", b.now(t))
}

// now is the primary's time, beside the proxy.
func (b followerBundle) now(t *testing.T) (now time.Time) {
	t.Helper()
	require.NoError(t, storagetest.Conn(t, b.url).QueryRow(t.Context(), "SELECT clock_timestamp()").Scan(&now))
	return now
}

// becomes waits until the follower is seen to be in a state.
func (b followerBundle) becomes(t *testing.T, state storage.FollowerState) {
	t.Helper()
	until(t, func() bool { return b.metric(t, "likewise_storage_follower_state", state.String()) == 1 },
		"the follower becomes %s", state)
}

// refuses waits until the follower says that it cannot answer.
func (b followerBundle) refuses(t *testing.T, state storage.FollowerState) {
	t.Helper()
	b.becomes(t, state)
	_, err := b.CountShards(t.Context(), storage.Follower, "cat")
	var refused *storage.FollowerError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, state, refused.State)
	strong, err := b.CountShards(t.Context(), storage.Writer, "cat")
	require.NoError(t, err, "the writer's side answers")
	require.Equal(t, storage.Writer, strong.Side)
}

// metric is the value of a metric, with a label of this value if one is given.
func (b followerBundle) metric(t *testing.T, name, label string) float64 {
	t.Helper()
	families, err := b.registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() != name {
			continue
		}
		for _, m := range family.GetMetric() {
			if label == "" || m.GetLabel()[0].GetValue() == label {
				return m.GetGauge().GetValue() + m.GetCounter().GetValue() // it is one of them
			}
		}
	}
	t.Fatalf("no metric %s of %q", name, label)
	return 0
}

// toldOnce demands that the log names no state twice in a row.
func (b followerBundle) toldOnce(t *testing.T) {
	t.Helper()
	var states []any
	for _, entry := range b.logs.All() {
		if state, of := entry.ContextMap()["state"]; of {
			states = append(states, state)
		}
	}
	require.NotEmpty(t, states)
	require.Equal(t, slices.Compact(slices.Clone(states)), states)
}

func (b followerBundle) asOf(t *testing.T) time.Time {
	t.Helper()
	got, err := b.CountShards(t.Context(), storage.Follower, "cat")
	require.NoError(t, err)
	return got.AsOf
}

func (b followerBundle) age(t *testing.T) time.Duration {
	t.Helper()
	asOf := b.asOf(t)
	return b.Clock().Now().Sub(asOf)
}

// beats sets the heartbeat ahead of the primary's clock, and returns it.
func (b followerBundle) beats(t *testing.T, ahead time.Duration) (beat time.Time) {
	t.Helper()
	text := "UPDATE heartbeat SET beat_at = clock_timestamp() + $1::INT8 * INTERVAL '1 microsecond' RETURNING beat_at"
	require.NoError(t, storagetest.Conn(t, b.url).QueryRow(t.Context(), text, ahead.Microseconds()).Scan(&beat))
	return beat
}

// R42, R43: what is wrong with a standby is noticed, its answers are as old as
// they say, and it is of use again soon after it is well.
func TestAStandbyInTrouble(t *testing.T) {
	t.Parallel()
	standby := storagetest.Standby(t)
	b := followed(t, standby)
	b.up(t)
	b.becomes(t, storage.FollowerUp)

	t.Run("paused, it answers as of then", func(t *testing.T) {
		before := b.up(t)
		require.NoError(t, standby.PauseReplay(t.Context()))
		result, err := b.Set(t.Context(), set("cat", "paused", storage.Like))
		require.NoError(t, err)
		b.becomes(t, storage.FollowerPaused)
		first := b.asOf(t)
		until(t, func() bool { return b.age(t) > 3*time.Second }, "the age grows")
		require.Greater(t, b.metric(t, "likewise_storage_follower_lag_seconds", ""), 2.0)
		held, err := b.CountShards(t.Context(), storage.Follower, "cat")
		require.NoError(t, err)
		require.Equal(t, first, held.AsOf, "as time does: nothing is replayed")
		require.False(t, held.AsOf.After(result.CommittedAt))
		require.Equal(t, sum(before), sum(held))

		require.NoError(t, standby.ResumeReplay(t.Context()))
		got := answers(t, b.Store, "cat", result.CommittedAt)
		require.Equal(t, sum(before).Likes+1, sum(got).Likes)
		b.becomes(t, storage.FollowerUp)
		b.toldOnce(t)
	})

	t.Run("hanging, it does not hold callers up", func(t *testing.T) {
		hanging := b.replica.Arm(pgproxy.BlackHole())
		t.Cleanup(hanging.Heal)
		b.refuses(t, storage.FollowerDown)
		const reads = "likewise_storage_follower_reads_total"
		tried, refused := b.metric(t, reads, "failed"), b.metric(t, reads, "refused")
		for range 20 {
			_, err := b.CountShards(t.Context(), storage.Follower, "cat")
			require.Error(t, err)
		}
		require.InDelta(t, tried, b.metric(t, reads, "failed"), 0, "nobody waits for it")
		require.InDelta(t, refused+20, b.metric(t, reads, "refused"), 0)
		hanging.Heal()
		b.up(t)
		b.becomes(t, storage.FollowerUp)
	})

	t.Run("a read that meets a recovery conflict says so", func(t *testing.T) {
		err := conflicting(t, b)
		var refused *storage.FollowerError
		require.ErrorAs(t, err, &refused)
		require.Equal(t, storage.FollowerDown, refused.State)
		var canceled *pgconn.PgError
		require.ErrorAs(t, err, &canceled)
		require.Equal(t, "40001", canceled.SQLState())
		b.up(t)
	})

	t.Run("with the primary away, it answers and grows older", func(t *testing.T) {
		refusing := b.primary.Arm(pgproxy.Refuse())
		t.Cleanup(refusing.Heal)
		b.primary.ResetAll()
		until(t, func() bool { return b.metric(t, "likewise_storage_pulse_failing", "") == 1 }, "the pulse fails")
		first := b.age(t)
		until(t, func() bool { return b.age(t) > first+2*time.Second }, "the age grows")
		b.becomes(t, storage.FollowerLagging)
		refusing.Heal()
		b.up(t)
		b.becomes(t, storage.FollowerUp)
		require.Zero(t, b.metric(t, "likewise_storage_pulse_failing", ""))
	})

	t.Run("the primary's clock was set back", func(t *testing.T) {
		// A heartbeat of a time still to come is what that looks like.
		ahead := b.beats(t, 30*time.Second)
		b.refuses(t, storage.FollowerAhead)
		// Whoever pulls it back does not undo what it has promised.
		now := b.beats(t, 0)
		copied := storagetest.Conn(t, storagetest.On(t, standby, b.url))
		until(t, func() (replayed bool) {
			require.NoError(t, copied.QueryRow(t.Context(), "SELECT beat_at BETWEEN $1 AND $2 FROM heartbeat", now, ahead.Add(-time.Second)).Scan(&replayed))
			return replayed
		}, "the standby replays it")
		b.refuses(t, storage.FollowerAhead)
		// A node that starts now believes it.
		answers(t, following(t, b.url, storagetest.On(t, standby, b.url)), "cat", now)
	})

	t.Run("promoted, it answers no more", func(t *testing.T) {
		_, err := storagetest.Conn(t, standby.URL("postgres")).Exec(t.Context(), "SELECT pg_promote()")
		require.NoError(t, err)
		b.refuses(t, storage.FollowerPromoted)
	})

	t.Run("gone, it is noticed", func(t *testing.T) {
		require.NoError(t, standby.Close(t.Context()))
		b.refuses(t, storage.FollowerDown)
	})
}

// conflicting has a read wait on the standby while it holds what replay wants:
// replay cancels it.
func conflicting(t *testing.T, b followerBundle) error {
	t.Helper()
	tx, err := storagetest.Conn(t, b.url).Begin(t.Context())
	require.NoError(t, err)
	lock := func(table string) {
		_, err := tx.Exec(t.Context(), "LOCK TABLE "+table+" IN ACCESS EXCLUSIVE MODE")
		require.NoError(t, err)
	}
	t.Cleanup(func() { _ = tx.Rollback(context.WithoutCancel(t.Context())) })
	copied := storagetest.Conn(t, storagetest.On(t, b.standby, b.url))
	await := func(locks string) {
		until(t, func() (there bool) {
			text := "SELECT EXISTS (SELECT FROM pg_locks WHERE relation = 'videos'::regclass AND " + locks + ")"
			require.NoError(t, copied.QueryRow(t.Context(), text).Scan(&there))
			return there
		}, "a lock is there: %s", locks)
	}
	lock("videos")
	await("mode = 'AccessExclusiveLock'")
	failed := make(chan error, 1)
	go func() {
		_, err := b.CountShards(t.Context(), storage.Follower, "cat")
		failed <- err
	}()
	await("NOT granted") // it reads counter_shards already
	lock("counter_shards")
	err = <-failed
	require.NoError(t, tx.Rollback(t.Context()))
	return err
}

// A copy of another database is none.
func TestACopyOfAnotherDatabaseIsNotFollowed(t *testing.T) {
	t.Parallel()
	other := storagetest.URL(t)
	storagetest.Open(t, other) // writes heartbeats
	standby := storagetest.SharedStandby(t)
	b := followed(t, standby)
	b.up(t)
	refusing(t, following(t, b.url, storagetest.On(t, standby, other)), storage.FollowerForeign)

	t.Run("nor is the writer's own server taken for a copy", func(t *testing.T) {
		refusing(t, following(t, b.url, b.url), storage.FollowerPromoted)
	})
}

// refusing waits until a store's follower says why it never answers. Before, it
// may be slow.
func refusing(t *testing.T, s *storage.Store, want storage.FollowerState) {
	t.Helper()
	until(t, func() bool {
		_, err := s.CountShards(t.Context(), storage.Follower, "cat")
		var refused *storage.FollowerError
		require.ErrorAs(t, err, &refused)
		return refused.State == want
	}, "the follower is %s", want)
}

// A node starts without its standby, and uses it when it is there.
func TestANodeStartsWithoutItsStandby(t *testing.T) {
	t.Parallel()
	standby := storagetest.SharedStandby(t)
	at := storagetest.URL(t)
	copied := storagetest.On(t, standby, at)
	proxy, proxied := through(t, copied)
	away := proxy.Arm(pgproxy.Refuse())

	s := following(t, at, proxied)
	_, err := s.CountShards(t.Context(), storage.Follower, "cat")
	var refused *storage.FollowerError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, storage.FollowerDown, refused.State)
	_, err = s.Set(t.Context(), set("cat", "ann", storage.Like))
	require.NoError(t, err)
	away.Heal()
	require.Equal(t, storage.Follower, answers(t, s, "cat", time.Time{}).Side)
}

// Without a follower the writer's side answers in its place, and says so.
func TestWithoutAFollower(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "CockroachDB always has followers")
	s := storagetest.Store(t)
	got, err := s.CountShards(t.Context(), storage.Follower, "cat")
	require.NoError(t, err)
	require.Equal(t, storage.Writer, got.Side)
	many, err := s.CountShardsOf(t.Context(), storage.Follower, []storage.VideoID{"cat"})
	require.NoError(t, err)
	require.Equal(t, storage.Writer, many[0].Side)
	require.False(t, s.Clock().Now().Before(got.AsOf), "its time is the primary's")
}

// Nodes beat in turn: the heartbeat is never much older than 400 ms, and never
// goes back.
func TestTheHeartbeatIsKept(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "there is no heartbeat on CockroachDB")
	url := storagetest.URL(t)
	storagetest.Open(t, url)
	storagetest.Open(t, url)
	conn := storagetest.Conn(t, url)
	var last time.Time
	beats := 0
	until(t, func() bool {
		var beat time.Time
		err := conn.QueryRow(t.Context(), "SELECT beat_at FROM heartbeat WHERE name = 'primary'").Scan(&beat)
		if err != nil {
			require.ErrorIs(t, err, pgx.ErrNoRows)
			return false
		}
		require.False(t, beat.Before(last))
		if beat.After(last) {
			require.True(t, last.IsZero() || beat.Sub(last) >= 400*time.Millisecond, "no more often than needed")
			last = beat
			beats++
		}
		return beats > 5
	}, "the heart beats")
}
