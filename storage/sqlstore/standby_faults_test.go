//go:build faults

package sqlstore_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/internal/counts"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// standbyFixture is a store that reaches its primary and its standby through proxies.
type standbyFixture struct {
	followerFixture
	primary, standbyProxy *pgproxy.Proxy
}

// newStandbyFixture creates a fixture on a new database that the standby has already
// replicated.
func newStandbyFixture(t *testing.T, standby *postgres.Standby) standbyFixture {
	t.Helper()
	core, logs := observer.New(zapcore.InfoLevel)
	b := standbyFixture{followerFixture: followerFixture{url: storagetest.URL(t), registry: prometheus.NewRegistry(), logs: logs}}
	var primary, standbyURL string
	b.primary, primary = startProxy(t, b.url)
	b.standbyProxy, standbyURL = startProxy(t, storagetest.StandbyURL(t, standby, b.url))
	b.Store = openWithStandby(t, primary, standbyURL, func(c *sqlstore.Config) {
		c.Registerer, c.Log = b.registry, zap.New(core)
		c.Timeouts.StandbyCheck = sqldb.DefaultTimeouts().StandbyCheck
	})
	return b
}

// awaitFresh waits until the follower returns a count with an as-of after the start of the
// call.
func (b standbyFixture) awaitFresh(t *testing.T) storage.CountShards {
	t.Helper()
	return awaitFollowerCount(t, b.Store, "cat", b.now(t))
}

// requireRejects waits for the state, then requires that follower reads fail with it and
// primary reads succeed.
func (b standbyFixture) requireRejects(t *testing.T, state counts.FollowerState) {
	t.Helper()
	b.awaitState(t, state)
	_, err := b.CountShards(t.Context(), storage.Follower, "cat")
	var refused *counts.FollowerError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, state, refused.State)
	_, err = b.CountChanges(t.Context(), nil, 0)
	require.ErrorAs(t, err, &refused)
	strong, err := b.CountShards(t.Context(), storage.Primary, "cat")
	require.NoError(t, err, "the primary still serves reads")
	require.Equal(t, storage.Primary, strong.Source)
}

func (b standbyFixture) asOf(t *testing.T) time.Time {
	t.Helper()
	return readCounts(t, b.Store, storage.Follower, "cat").AsOf
}

func (b standbyFixture) age(t *testing.T) time.Duration {
	t.Helper()
	asOf := b.asOf(t)
	return b.DB.Clock().Now().Sub(asOf)
}

// setHeartbeat sets the heartbeat ahead of the primary's clock, and returns the new heartbeat.
func (b standbyFixture) setHeartbeat(t *testing.T, ahead time.Duration) (beat time.Time) {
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
	b := newStandbyFixture(t, standby)
	b.awaitFresh(t)
	b.awaitState(t, counts.FollowerUp)

	t.Run("a paused standby serves counts as of the pause", func(t *testing.T) {
		before := b.awaitFresh(t)
		require.NoError(t, standby.PauseReplay(t.Context()))
		result := storagetest.Write(t, b.Store, "cat", "paused", storage.Like)
		b.awaitState(t, counts.FollowerPaused)
		first := b.asOf(t)
		wait.Until(t, "the age grows", func() bool { return b.age(t) > time.Second })
		require.Greater(t, b.metric(t, "likewise_storage_follower_lag_seconds", ""), 0.5)
		held := readCounts(t, b.Store, storage.Follower, "cat")
		require.Equal(t, first, held.AsOf, "the as-of does not advance while replay is paused")
		require.False(t, held.AsOf.After(result.CommittedAt))
		require.Equal(t, sum(before), sum(held))

		require.NoError(t, standby.ResumeReplay(t.Context()))
		got := awaitFollowerCount(t, b.Store, "cat", result.CommittedAt)
		require.Equal(t, sum(before).Likes+1, sum(got).Likes)
		b.awaitState(t, counts.FollowerUp)
		b.requireStatesLoggedOnce(t)
	})

	t.Run("a hanging standby is marked down", func(t *testing.T) {
		hanging := b.standbyProxy.Arm(pgproxy.BlackHole())
		t.Cleanup(hanging.Heal)
		b.requireRejects(t, counts.FollowerDown)
		hanging.Heal()
		b.awaitFresh(t)
		b.awaitState(t, counts.FollowerUp)
	})

	t.Run("the standby serves ageing counts while the primary is down", func(t *testing.T) {
		refusing := b.primary.Arm(pgproxy.Refuse())
		t.Cleanup(refusing.Heal)
		b.primary.ResetAll()
		wait.Until(t, "the heartbeat fails", func() bool { return b.metric(t, "likewise_storage_heartbeat_failing", "") == 1 })
		b.awaitState(t, counts.FollowerLagging)
		require.Greater(t, b.age(t), b.DB.MaxAge())
		refusing.Heal()
		b.awaitFresh(t)
		b.awaitState(t, counts.FollowerUp)
		require.Zero(t, b.metric(t, "likewise_storage_heartbeat_failing", ""))
	})

	t.Run("the primary's clock was set back", func(t *testing.T) {
		// After a clock is set back, the last heartbeat is in the future.
		ahead := b.setHeartbeat(t, 30*time.Second)
		b.requireRejects(t, counts.FollowerClockAhead)
		// Correct the heartbeat row. The node remembers the future timestamp that it saw, and must keep rejecting the
		// standby until the heartbeat has passed that timestamp.
		now := b.setHeartbeat(t, 0)
		standbyConn := storagetest.Conn(t, storagetest.StandbyURL(t, standby, b.url))
		wait.Until(t, "the standby replays the reset heartbeat", func() (replayed bool) {
			require.NoError(t, standbyConn.QueryRow(t.Context(), "SELECT beat_at BETWEEN $1 AND $2 FROM heartbeat", now, ahead.Add(-time.Second)).Scan(&replayed))
			return replayed
		})
		b.requireRejects(t, counts.FollowerClockAhead)
		// Only a node that saw the heartbeat dated 30 s ahead rejects the standby. A new node reads from it.
		awaitFollowerCount(t, openWithStandby(t, b.url, storagetest.StandbyURL(t, standby, b.url)), "cat", now)
	})

	t.Run("a promoted standby is no longer read", func(t *testing.T) {
		_, err := storagetest.Conn(t, standby.URL("postgres")).Exec(t.Context(), "SELECT pg_promote()")
		require.NoError(t, err)
		b.requireRejects(t, counts.FollowerPromoted)
	})
}
