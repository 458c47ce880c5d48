package sqlstore_test

import (
	"context"
	"errors"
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
	"likewise/e2e/harness/pgproxy"
	"likewise/storage"
	"likewise/storage/counts"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// followerFixture is a store that reads counts from a standby. It reaches the primary and the
// standby through proxies.
type followerFixture struct {
	*sqlstore.Store
	url      string // connects to the primary without a proxy
	standby  *postgres.Standby
	primary  *pgproxy.Proxy
	replica  *pgproxy.Proxy
	registry *prometheus.Registry
	logs     *observer.ObservedLogs
}

// newFollowerFixture creates a fixture on a new database that the standby has already
// replicated.
func newFollowerFixture(t *testing.T, standby *postgres.Standby) followerFixture {
	t.Helper()
	core, logs := observer.New(zapcore.InfoLevel)
	b := followerFixture{url: storagetest.URL(t), standby: standby, registry: prometheus.NewRegistry(), logs: logs}
	var primary, replica string
	b.primary, primary = startProxy(t, b.url)
	b.replica, replica = startProxy(t, storagetest.StandbyURL(t, standby, b.url))
	b.Store = openWithReplica(t, primary, replica, func(c *sqlstore.Config) {
		c.Registerer, c.Log = b.registry, zap.New(core)
	})
	return b
}

// awaitFresh waits until the follower returns a count with an as-of after the start of the
// call.
func (b followerFixture) awaitFresh(t *testing.T) storage.CountShards {
	t.Helper()
	return awaitFollowerCount(t, b.Store, "cat", b.now(t))
}

// now reads the primary's clock, bypassing the proxy.
func (b followerFixture) now(t *testing.T) (now time.Time) {
	t.Helper()
	require.NoError(t, storagetest.Conn(t, b.url).QueryRow(t.Context(), "SELECT clock_timestamp()").Scan(&now))
	return now
}

// awaitState waits until the follower's state metric reports the state.
func (b followerFixture) awaitState(t *testing.T, state counts.FollowerState) {
	t.Helper()
	until(t, func() bool { return b.metric(t, "likewise_storage_follower_state", state.String()) == 1 },
		"the follower becomes %s", state)
}

// requireRejects waits for the state, then requires that follower reads fail with it and
// primary reads succeed.
func (b followerFixture) requireRejects(t *testing.T, state counts.FollowerState) {
	t.Helper()
	b.awaitState(t, state)
	_, err := b.CountShards(t.Context(), storage.Follower, "cat")
	var refused *counts.FollowerError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, state, refused.State)
	strong, err := b.CountShards(t.Context(), storage.Primary, "cat")
	require.NoError(t, err, "the primary still serves reads")
	require.Equal(t, storage.Primary, strong.Source)
}

// metric returns the value of a gauge or counter. A non-empty label selects the series by its
// first label value.
func (b followerFixture) metric(t *testing.T, name, label string) float64 {
	t.Helper()
	families, err := b.registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() != name {
			continue
		}
		for _, m := range family.GetMetric() {
			if label == "" || m.GetLabel()[0].GetValue() == label {
				return m.GetGauge().GetValue() + m.GetCounter().GetValue() // the getter of the other type returns 0
			}
		}
	}
	t.Fatalf("no metric %s of %q", name, label)
	return 0
}

// requireStatesLoggedOnce requires that the log names no state twice in a row.
func (b followerFixture) requireStatesLoggedOnce(t *testing.T) {
	t.Helper()
	var states []any
	for _, entry := range b.logs.All() {
		if state, ok := entry.ContextMap()["state"]; ok {
			states = append(states, state)
		}
	}
	require.NotEmpty(t, states)
	require.Equal(t, slices.Compact(slices.Clone(states)), states)
}

func (b followerFixture) asOf(t *testing.T) time.Time {
	t.Helper()
	got, err := b.CountShards(t.Context(), storage.Follower, "cat")
	require.NoError(t, err)
	return got.AsOf
}

func (b followerFixture) age(t *testing.T) time.Duration {
	t.Helper()
	asOf := b.asOf(t)
	return b.Clock().Now().Sub(asOf)
}

// setHeartbeat sets the heartbeat ahead of the primary's clock, and returns the new heartbeat.
func (b followerFixture) setHeartbeat(t *testing.T, ahead time.Duration) (beat time.Time) {
	t.Helper()
	text := "UPDATE heartbeat SET beat_at = clock_timestamp() + $1::INT8 * INTERVAL '1 microsecond' RETURNING beat_at"
	require.NoError(t, storagetest.Conn(t, b.url).QueryRow(t.Context(), text, ahead.Microseconds()).Scan(&beat))
	return beat
}

// R42, R43: the store detects each fault of a standby, and the as-of of counts stays correct.
// The store uses the standby again soon after it recovers.
func TestStandbyUnderFaults(t *testing.T) {
	t.Parallel()
	standby := storagetest.Standby(t)
	b := newFollowerFixture(t, standby)
	b.awaitFresh(t)
	b.awaitState(t, counts.FollowerUp)

	t.Run("a paused standby serves counts as of the pause", func(t *testing.T) {
		before := b.awaitFresh(t)
		require.NoError(t, standby.PauseReplay(t.Context()))
		result, err := b.Set(t.Context(), set("cat", "paused", storage.Like))
		require.NoError(t, err)
		b.awaitState(t, counts.FollowerPaused)
		first := b.asOf(t)
		until(t, func() bool { return b.age(t) > 3*time.Second }, "the age grows")
		require.Greater(t, b.metric(t, "likewise_storage_follower_lag_seconds", ""), 2.0)
		held, err := b.CountShards(t.Context(), storage.Follower, "cat")
		require.NoError(t, err)
		require.Equal(t, first, held.AsOf, "the as-of does not advance while replay is paused")
		require.False(t, held.AsOf.After(result.CommittedAt))
		require.Equal(t, sum(before), sum(held))

		require.NoError(t, standby.ResumeReplay(t.Context()))
		got := awaitFollowerCount(t, b.Store, "cat", result.CommittedAt)
		require.Equal(t, sum(before).Likes+1, sum(got).Likes)
		b.awaitState(t, counts.FollowerUp)
		b.requireStatesLoggedOnce(t)
	})

	t.Run("a hanging standby does not block callers", func(t *testing.T) {
		hanging := b.replica.Arm(pgproxy.BlackHole())
		t.Cleanup(hanging.Heal)
		b.requireRejects(t, counts.FollowerDown)
		const reads = "likewise_storage_follower_reads_total"
		tried, refused := b.metric(t, reads, "failed"), b.metric(t, reads, "refused")
		for range 20 {
			_, err := b.CountShards(t.Context(), storage.Follower, "cat")
			require.Error(t, err)
		}
		require.InDelta(t, tried, b.metric(t, reads, "failed"), 0, "no read is sent to the hanging standby")
		require.InDelta(t, refused+20, b.metric(t, reads, "refused"), 0)
		hanging.Heal()
		b.awaitFresh(t)
		b.awaitState(t, counts.FollowerUp)
	})

	t.Run("a read reports a recovery conflict", func(t *testing.T) {
		var err error
		until(t, func() bool { // the read may time out before the conflict arises
			err = readWithRecoveryConflict(t, b)
			b.awaitFresh(t)
			canceled, ok := errors.AsType[*pgconn.PgError](err)
			return ok && canceled.SQLState() == "40001"
		}, "replay cancels a read")
		var refused *counts.FollowerError
		require.ErrorAs(t, err, &refused)
		require.Equal(t, counts.FollowerDown, refused.State)
	})

	t.Run("the standby serves ageing counts while the primary is down", func(t *testing.T) {
		refusing := b.primary.Arm(pgproxy.Refuse())
		t.Cleanup(refusing.Heal)
		b.primary.ResetAll()
		until(t, func() bool { return b.metric(t, "likewise_storage_heartbeat_failing", "") == 1 }, "the heartbeat fails")
		first := b.age(t)
		until(t, func() bool { return b.age(t) > first+2*time.Second }, "the age grows")
		b.awaitState(t, counts.FollowerLagging)
		refusing.Heal()
		b.awaitFresh(t)
		b.awaitState(t, counts.FollowerUp)
		require.Zero(t, b.metric(t, "likewise_storage_heartbeat_failing", ""))
	})

	t.Run("the primary's clock was set back", func(t *testing.T) {
		// After a clock is set back, the last heartbeat is in the future.
		ahead := b.setHeartbeat(t, 30*time.Second)
		b.requireRejects(t, counts.FollowerClockAhead)
		// Resetting the heartbeat does not help: the node still distrusts every as-of up to the future
		// heartbeat.
		now := b.setHeartbeat(t, 0)
		standbyConn := storagetest.Conn(t, storagetest.StandbyURL(t, standby, b.url))
		until(t, func() (replayed bool) {
			require.NoError(t, standbyConn.QueryRow(t.Context(), "SELECT beat_at BETWEEN $1 AND $2 FROM heartbeat", now, ahead.Add(-time.Second)).Scan(&replayed))
			return replayed
		}, "the standby replays the reset heartbeat")
		b.requireRejects(t, counts.FollowerClockAhead)
		// A new node never saw the future heartbeat, so it trusts the standby.
		awaitFollowerCount(t, openWithReplica(t, b.url, storagetest.StandbyURL(t, standby, b.url)), "cat", now)
	})

	t.Run("a promoted standby is no longer read", func(t *testing.T) {
		_, err := storagetest.Conn(t, standby.URL("postgres")).Exec(t.Context(), "SELECT pg_promote()")
		require.NoError(t, err)
		b.requireRejects(t, counts.FollowerPromoted)
	})

	t.Run("a stopped standby is marked down", func(t *testing.T) {
		require.NoError(t, standby.Close(t.Context()))
		b.requireRejects(t, counts.FollowerDown)
	})
}

// readWithRecoveryConflict blocks a read on the standby while the read holds a lock that
// replay needs. Replay cancels the read, and the read's error is returned.
func readWithRecoveryConflict(t *testing.T, b followerFixture) error {
	t.Helper()
	tx, err := storagetest.Conn(t, b.url).Begin(t.Context())
	require.NoError(t, err)
	lock := func(table string) {
		_, err := tx.Exec(t.Context(), "LOCK TABLE "+table+" IN ACCESS EXCLUSIVE MODE")
		require.NoError(t, err)
	}
	t.Cleanup(func() { _ = tx.Rollback(context.WithoutCancel(t.Context())) })
	standbyConn := storagetest.Conn(t, storagetest.StandbyURL(t, b.standby, b.url))
	await := func(locks string) {
		until(t, func() (exists bool) {
			text := "SELECT EXISTS (SELECT FROM pg_locks WHERE relation = 'counter_shards'::regclass AND " + locks + ")"
			require.NoError(t, standbyConn.QueryRow(t.Context(), text).Scan(&exists))
			return exists
		}, "a lock exists: %s", locks)
	}
	lock("counter_shards")
	await("mode = 'AccessExclusiveLock'")
	failed := make(chan error, 1)
	go func() {
		_, err := b.CountShards(t.Context(), storage.Follower, "cat")
		failed <- err
	}()
	await("NOT granted") // the read already holds its lock on videos
	lock("videos")
	err = <-failed
	require.NoError(t, tx.Rollback(t.Context()))
	return err
}

// The store reads no counts from a replica of a different database.
func TestReplicaOfWrongDatabaseIsRejected(t *testing.T) {
	t.Parallel()
	other := storagetest.URL(t)
	storagetest.Open(t, other) // writes heartbeats
	standby := storagetest.SharedStandby(t)
	b := newFollowerFixture(t, standby)
	b.awaitFresh(t)
	awaitFollowerError(t, openWithReplica(t, b.url, storagetest.StandbyURL(t, standby, other)), counts.FollowerWrongDatabase)

	t.Run("the primary is rejected as a replica too", func(t *testing.T) {
		awaitFollowerError(t, openWithReplica(t, b.url, b.url), counts.FollowerPromoted)
	})
}

// awaitFollowerError waits until follower reads fail with the wanted state. Earlier reads must
// fail too, but may report another state if the follower is slow.
func awaitFollowerError(t *testing.T, s *sqlstore.Store, want counts.FollowerState) {
	t.Helper()
	until(t, func() bool {
		_, err := s.CountShards(t.Context(), storage.Follower, "cat")
		var refused *counts.FollowerError
		require.ErrorAs(t, err, &refused)
		return refused.State == want
	}, "the follower is %s", want)
}

// A node starts while its standby is down, and uses the standby once it is up.
func TestNodeStartsWhileStandbyIsDown(t *testing.T) {
	t.Parallel()
	standby := storagetest.SharedStandby(t)
	at := storagetest.URL(t)
	replicaURL := storagetest.StandbyURL(t, standby, at)
	proxy, proxied := startProxy(t, replicaURL)
	outage := proxy.Arm(pgproxy.Refuse())

	s := openWithReplica(t, at, proxied)
	_, err := s.CountShards(t.Context(), storage.Follower, "cat")
	var refused *counts.FollowerError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, counts.FollowerDown, refused.State)
	_, err = s.Set(t.Context(), set("cat", "ann", storage.Like))
	require.NoError(t, err)
	outage.Heal()
	require.Equal(t, storage.Follower, awaitFollowerCount(t, s, "cat", time.Time{}).Source)
}

// Without a follower, the primary serves follower reads and is reported as their source.
func TestFollowerReadUsesPrimaryWithoutReplica(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "CockroachDB always has followers")
	s := storagetest.Store(t)
	got, err := s.CountShards(t.Context(), storage.Follower, "cat")
	require.NoError(t, err)
	require.Equal(t, storage.Primary, got.Source)
	many, err := s.CountShardsOf(t.Context(), storage.Follower, []storage.VideoID{"cat"})
	require.NoError(t, err)
	require.Equal(t, storage.Primary, many[0].Source)
	require.False(t, s.Clock().Now().Before(got.AsOf), "the store's clock follows the primary")
}

// All nodes update one heartbeat row. The heartbeat is never much older than 400 ms, and never
// goes backwards.
func TestHeartbeatAdvancesWithSeveralNodes(t *testing.T) {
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
			require.True(t, last.IsZero() || beat.Sub(last) >= 400*time.Millisecond, "heartbeats are at least 400 ms apart")
			last = beat
			beats++
		}
		return beats > 5
	}, "the heartbeat advances")
}
