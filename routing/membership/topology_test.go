package membership

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/routing"
)

// maxPollInterval is pollInterval plus the largest jitter.
const maxPollInterval = 2500 * time.Millisecond

func uses(t routing.Topology) func(*snapshot) bool {
	return func(s *snapshot) bool { return s.routes.Topology().Hash() == t.Hash() }
}

// R46
func TestGossipPicksUpTopologyChangesFromTheDatabase(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		nodes := c.startAll("a-1", "b-1")
		// The stored topology changes three times. First the epoch rises to 3. Then a simulated restore lowers the
		// epoch to 2. A second restore keeps epoch 2, but changes the regions.
		for i, stored := range []routing.Topology{newTopology(t, 3), newTopology(t, 2), newTopology(t, 2, "a", "b")} {
			c.db.set(stored)
			awaitAll(nodes, maxPollInterval+time.Millisecond, uses(stored))
			advance(10 * time.Second)
			for _, n := range nodes {
				agree, _ := n.latest.Load().topologyVote()
				require.Len(t, agree, 2, "both entries name the new topology")
				require.InDelta(t, stored.Epoch, testutil.ToFloat64(n.metrics.highestEpoch), 0)
				require.Equal(t, i+1, n.logCount("topology changed"))
				if i == 0 {
					require.Zero(t, testutil.ToFloat64(n.metrics.readFailures))
				}
			}
		}
	})
}

func TestTopologyEpochSpreadsByGossip(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		first := c.startAll("a-1")[0]
		lagging := newDatabase(newTopology(t, 1))
		second := c.start(nodeSpec{name: "b-1", db: lagging, seeds: []string{first.addr}})
		advance(admissionPeriod + time.Second)

		moved, start := newTopology(t, 2, "a", "b"), time.Now()
		c.db.set(moved)
		m, err := first.Refresh(t.Context(), 2)
		require.NoError(t, err)
		require.Equal(t, moved, m.Topology())
		require.Zero(t, time.Since(start), "Refresh does not wait for the next poll")

		// The second node learns of epoch 2 by gossip, but its database still returns epoch 1, which counts as a
		// failed read. Regular polls are 2 s apart, so three failed reads in one second prove that the node retries
		// early.
		awaitAll([]*testNode{second}, time.Second, (*snapshot).behind)
		advance(time.Second)
		require.GreaterOrEqual(t, testutil.ToFloat64(second.metrics.readFailures), 3.0)
		lagging.fail()
		advance(time.Minute)
		require.Equal(t, 3, second.logCount("cannot read the topology"), "at the first failure, after 10 s and after 30 s")

		lagging.set(moved)
		awaitAll([]*testNode{second}, 2*maxRetryDelay, uses(moved))
	})
}

// runSingle runs a Single until the test ends. Call it in a synctest bubble.
func runSingle(t *testing.T, read func(context.Context) (routing.Topology, error)) (*Single, *observer.ObservedLogs) {
	t.Helper()
	core, logs := observer.New(zapcore.InfoLevel)
	s, err := NewSingle(SingleConfig{
		Self: routing.Node{Name: "only", Region: "a"}, Topology: read, Initial: newTopology(t, 1),
		Log: zap.New(core), Registerer: prometheus.NewRegistry(),
	})
	require.NoError(t, err)
	result := make(chan error, 1)
	go func() { result <- s.Run(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-result) })
	return s, logs
}

func TestSinglePicksUpTopologyChangesFromTheDatabase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := newDatabase(newTopology(t, 1))
		s, _ := runSingle(t, db.read)
		advance(time.Minute)
		require.InDelta(t, 30, db.reads.Load(), 6)

		db.set(newTopology(t, 2, "a", "b"))
		advance(maxPollInterval)
		require.EqualValues(t, 2, s.Map().Topology().Epoch)
		require.InDelta(t, 1, s.Map().HomeShare("only"), 0)

		db.set(newTopology(t, 1)) // R46: the database was restored
		advance(maxPollInterval)
		require.EqualValues(t, 1, s.Map().Topology().Epoch)
	})
}

func TestSingleLogsEachDatabaseOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := new(database)
		s, logs := runSingle(t, db.read)
		advance(time.Minute)
		require.InDelta(t, db.reads.Load(), testutil.ToFloat64(s.reader.failures), 0)
		db.set(newTopology(t, 1))
		advance(time.Minute)
		db.fail()
		advance(time.Minute)

		var messages []string
		for _, e := range logs.All() {
			messages = append(messages, e.Message)
		}
		const failing = "cannot read the topology; using the last one and retrying"
		require.Equal(t, []string{failing, "reading the topology works again", failing}, slices.Compact(messages))
	})
}

func TestTopologyReadTimesOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hang := func(ctx context.Context) (routing.Topology, error) {
			<-ctx.Done()
			return routing.Topology{}, context.Cause(ctx)
		}
		reader := newTopologyReader(hang, zap.NewNop(), newReadFailures(nil))
		ctx, cancel := context.WithTimeout(t.Context(), readTimeout+time.Second)
		defer cancel()
		start := time.Now()
		reader.poll(ctx, routing.Topology{}, nil)
		require.Equal(t, readTimeout, time.Since(start))

		reader.poll(ctx, routing.Topology{}, nil)
		require.InDelta(t, 1, testutil.ToFloat64(reader.failures), 0, "a read that ends because the node stops is not a failure")
	})
}

func TestJitterVariesThePollIntervalByUpTo25Percent(t *testing.T) {
	t.Parallel()
	var delays []time.Duration
	for range 1000 {
		delays = append(delays, jitter(pollInterval))
	}
	require.GreaterOrEqual(t, slices.Min(delays), 1500*time.Millisecond)
	require.LessOrEqual(t, slices.Max(delays), maxPollInterval)
	require.Greater(t, slices.Max(delays)-slices.Min(delays), 500*time.Millisecond)
}
