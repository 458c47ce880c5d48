//go:build environments

package sqlstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/e2e/harness/fakecockroach"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/internal/counts"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// readAt returns the AS OF SYSTEM TIME expressions of the count queries that contain
// substring, in the order sent. It skips the first n statements.
func (e *emulated) readAt(n int, substring string) (times []string) {
	for _, text := range e.Sent()[n:] {
		if _, at, found := strings.Cut(text, "AS OF SYSTEM TIME "); found && strings.Contains(text, "counter_shards") && strings.Contains(text, substring) {
			times = append(times, strings.TrimSpace(at))
		}
	}
	return times
}

const newest = "follower_read_timestamp()"

// R42, R43: on CockroachDB, a node reads counts from the replicas in its own region. During a network partition these
// replicas get no updates. The node then serves counts at an older timestamp that the replicas can answer without
// waiting. After the partition heals, the node serves fresh counts again.
func TestCockroachPartitionedRegionServesStaleReads(t *testing.T) {
	t.Parallel()
	const staleness, offset = time.Second, 250 * time.Millisecond
	e := onCockroach(t, func(o *fakecockroach.Options) { o.Staleness = staleness })
	core, logs := observer.New(zapcore.InfoLevel)
	b := followerFixture{url: e.direct, registry: prometheus.NewRegistry(), logs: logs}
	b.Store = e.open(t, func(c *sqlstore.Config) {
		c.MaxClockOffset, c.Registerer, c.Log = offset, b.registry, zap.New(core)
		c.Timeouts.Probe = sqldb.DefaultTimeouts().Probe
	})
	result := storagetest.Write(t, b.Store, "cat", "ann", storage.Like)
	got := awaitFollowerCount(t, b.Store, "cat", result.CommittedAt)
	require.Equal(t, storage.Follower, got.Source)
	require.Equal(t, storage.Tally{Likes: 1}, sum(got))
	require.GreaterOrEqual(t, b.now(t).Sub(got.AsOf), staleness+offset, "the as-of is the read timestamp minus the maximum clock offset")
	b.awaitState(t, counts.FollowerUp)
	require.Equal(t, newest, e.readAt(0, "")[0])
	require.False(t, b.DB.Clock().Now().Before(result.CommittedAt), "the store's clock follows the primary")

	// Refuse new connections, as a partitioned region may. The test then fails if the store's health checks close the
	// existing connections.
	e.Inject(fakecockroach.Rule{On: "^CONNECT$", Do: fakecockroach.FailAndClose("57P03"), Times: fakecockroach.Always})
	e.Freeze()
	cut, frozen := b.now(t), len(e.Sent())
	// The store's health checks (probes) run one after another. So when a second probe begins, the store has processed
	// the first probe that ran during the partition.
	wait.Until(t, "two probes begin", func() bool { return len(e.readAt(frozen, newest)) > 1 })
	b.awaitState(t, counts.FollowerLagging)
	asked, failed := len(e.Sent()), b.metric(t, "likewise_storage_follower_reads_total", "failed")
	for range 20 {
		many := awaitFollowerCounts(t, b.Store, "cat", "dog")
		require.Equal(t, storage.Follower, many[0].Source)
		require.Equal(t, many[0].AsOf, many[1].AsOf)
		require.True(t, many[0].AsOf.Before(cut), "the as-of is before the partition")
		second := many[0].AsOf.Add(offset + time.Microsecond)
		require.Equal(t, second.Truncate(time.Second), second, "a whole second")
	}
	// No follower read failed. So no request first tried the newest timestamp, which times out during the partition.
	require.GreaterOrEqual(t, len(e.readAt(asked, "")), 20)
	require.InDelta(t, failed, b.metric(t, "likewise_storage_follower_reads_total", "failed"), 0)
	require.Greater(t, b.metric(t, "likewise_storage_follower_lag_seconds", ""), staleness.Seconds())
	b.requireStatesLoggedOnce(t)

	_, err := b.CountChanges(t.Context(), nil, 0)
	require.Error(t, err)
	require.Empty(t, e.readAt(0, "sequence_number"), "a poll would block, so the store sends none")

	e.Thaw()
	awaitFollowerCount(t, b.Store, "cat", cut)
	b.awaitState(t, counts.FollowerUp)
}

// R42
func TestCockroachCountChanges(t *testing.T) {
	t.Parallel()
	e := onCockroach(t, func(o *fakecockroach.Options) { o.Staleness = time.Millisecond })
	testCountChanges(t, e.open(t), e.direct)
}

// awaitFollowerCounts retries until the follower returns the counts. On a busy machine the follower's health check can
// time out, and follower reads then fail until the next check.
func awaitFollowerCounts(t *testing.T, s *sqlstore.Store, videos ...storage.VideoID) (got []storage.CountShards) {
	t.Helper()
	wait.Until(t, "the follower answers", func() bool {
		var err error
		got, err = s.CountShardsOf(t.Context(), storage.Follower, videos)
		return err == nil
	})
	return got
}
