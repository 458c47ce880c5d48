package routing

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

// database is one whose topology changes behind the nodes' backs, and that can
// be out of reach.
type database struct {
	holds atomic.Pointer[Topology] // nil: it is out of reach
	reads atomic.Int64
}

func (d *database) put(t Topology) { d.holds.Store(&t) }

func (d *database) read(context.Context) (Topology, error) {
	d.reads.Add(1)
	if t := d.holds.Load(); t != nil {
		return *t, nil
	}
	return Topology{}, errors.New("connection refused")
}

// twoRegions is what topology epoch 2 of these tests is.
func twoRegions(t *testing.T) Topology {
	t.Helper()
	moved, err := NewTopology(2, Contiguous([]Region{"a", "b"}))
	require.NoError(t, err)
	return moved
}

func epoch(n int64) func(*Map) bool {
	return func(m *Map) bool { return m.Topology().Epoch == n }
}

// Whoever changes the topology tells no node. One node sees it, the others hear
// of it from that one, although they do not look.
func TestATopologyThatNobodyToldOfIsSeen(t *testing.T) {
	t.Parallel()
	var db database
	db.put(threeRegions(t, 1))
	w := newWires()
	n1 := start(t, w, spec{name: "node-1", state: Ready, topology: db.read, look: 50 * time.Millisecond})
	n2 := start(t, w, spec{name: "node-2", state: Ready, topology: db.read, look: time.Hour, seeds: []*node{n1}})
	n2.sees(t, "two ready nodes", func(m *Map) bool { return len(m.Route(0)) == 2 })
	require.EqualValues(t, 1, n1.Map().Topology().Epoch)

	db.put(twoRegions(t))
	for _, n := range []*node{n1, n2} {
		m := n.sees(t, "epoch 2", epoch(2))
		require.Equal(t, Region("b"), m.Topology().Home(255))
	}
	require.Zero(t, testutil.ToFloat64(n1.metrics.readsFailed))
	require.Zero(t, testutil.ToFloat64(n2.metrics.readsFailed))
	n1.logged(t, "topology changed")
}

// Nobody looks by himself here: one is told of the epoch, and the others hear it.
func TestATopologyEpochSpreads(t *testing.T) {
	t.Parallel()
	old := threeRegions(t, 1)
	moved, err := NewTopology(2, Contiguous([]Region{"a", "b"}))
	require.NoError(t, err)

	// The database holds the new topology; reads of node-3 fail, lag, and then
	// work.
	read := func(context.Context) (Topology, error) { return moved, nil }
	var reads atomic.Int64
	lagging := func(context.Context) (Topology, error) {
		switch reads.Add(1) {
		case 1:
			return Topology{}, errors.New("connection refused")
		case 2:
			return old, nil
		default:
			return moved, nil
		}
	}
	w := newWires()
	n1 := start(t, w, spec{name: "node-1", state: Ready, look: time.Hour, topology: read})
	n2 := start(t, w, spec{name: "node-2", state: Ready, look: time.Hour, topology: read, seeds: []*node{n1}})
	n3 := start(t, w, spec{name: "node-3", state: Ready, look: time.Hour, topology: lagging, seeds: []*node{n1}})
	for _, n := range []*node{n1, n2, n3} {
		m := n.sees(t, "three ready nodes", func(m *Map) bool { return len(m.Route(0)) == 3 })
		require.EqualValues(t, 1, m.Topology().Epoch, "nobody has read without a reason")
	}

	ctx, cancel := context.WithTimeout(t.Context(), soon)
	defer cancel()
	m, err := n1.Refresh(ctx, 2)
	require.NoError(t, err)
	require.EqualValues(t, 2, m.Topology().Epoch)
	for _, n := range []*node{n2, n3} {
		m := n.sees(t, "epoch 2", func(m *Map) bool { return m.Topology().Epoch == 2 })
		require.Equal(t, Region("b"), m.Topology().Home(255))
	}
	require.InDelta(t, 2, testutil.ToFloat64(n3.metrics.readsFailed), 0)
	n1.sees(t, "that all go by epoch 2", func(m *Map) bool {
		for _, n := range m.Nodes() {
			if n.TopologyEpoch != 2 {
				return false
			}
		}
		return true
	})
}

// aloneOn runs an Alone on db. Call it in a bubble.
func aloneOn(t *testing.T, db *database) (*Alone, *observer.ObservedLogs) {
	t.Helper()
	core, logs := observer.New(zapcore.InfoLevel)
	registry := prometheus.NewRegistry()
	a, err := NewAlone(AloneConfig{
		Self: Node{Name: "only", Region: "a"}, Topology: db.read, Initial: threeRegions(t, 1), Log: zap.New(core), Registerer: registry,
	})
	require.NoError(t, err)
	problems, err := testutil.GatherAndLint(registry)
	require.NoError(t, err)
	require.Empty(t, problems)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-ended)
	})
	return a, logs
}

// pass lets time go by in a bubble.
func pass(t *testing.T, d time.Duration) {
	t.Helper()
	require.True(t, wait(t.Context(), d))
}

func TestANodeAloneFollowsTheTopology(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var db database
		db.put(threeRegions(t, 1))
		a, _ := aloneOn(t, &db)
		pass(t, time.Minute)
		require.EqualValues(t, 1, a.Map().Topology().Epoch)
		require.InDelta(t, 30, db.reads.Load(), 6)

		db.put(twoRegions(t))
		pass(t, 2500*time.Millisecond)
		require.EqualValues(t, 2, a.Map().Topology().Epoch)
		home, ok := a.Map().HomeNode(255)
		require.True(t, ok)
		require.Equal(t, "only", home.Name, "it serves whatever the topology says")

		db.put(threeRegions(t, 1)) // R46: the database was restored
		pass(t, 2500*time.Millisecond)
		require.EqualValues(t, 1, a.Map().Topology().Epoch)
	})
}

func TestReadsThatFailAreToldOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var db database
		a, logs := aloneOn(t, &db)
		told := func() (messages []string) {
			for _, e := range logs.All() {
				messages = append(messages, e.Message)
			}
			return messages
		}
		const failing = "topology not read; going by the last one and trying again"
		pass(t, time.Minute)
		require.Equal(t, []string{failing}, told())
		require.InDelta(t, db.reads.Load(), testutil.ToFloat64(a.reads.failed), 0)

		db.put(threeRegions(t, 1))
		pass(t, time.Minute)
		db.holds.Store(nil)
		pass(t, time.Minute)
		require.Equal(t, []string{failing, "topology read again", failing}, told())
	})
}

func TestAReadThatHangsIsGivenUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zapcore.InfoLevel)
		hang := func(ctx context.Context) (Topology, error) {
			<-ctx.Done()
			return Topology{}, context.Cause(ctx)
		}
		reads := &topologyReader{read: hang, log: zap.New(core), failed: newReadsFailed()}
		began := time.Now()
		reads.once(t.Context(), func(Topology) error { return nil })
		require.Equal(t, readTimeout, time.Since(began))
		require.Equal(t, 1, logs.Len())

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		(&topologyReader{read: hang, log: zap.New(core), failed: newReadsFailed()}).once(ctx, func(Topology) error { return nil })
		require.Equal(t, 1, logs.Len(), "a node that stops has nothing to tell")
	})
}

func TestLooksAreSpread(t *testing.T) {
	t.Parallel()
	var pauses []time.Duration
	for range 1000 {
		pauses = append(pauses, jittered(2*time.Second))
	}
	require.GreaterOrEqual(t, slices.Min(pauses), 1500*time.Millisecond)
	require.LessOrEqual(t, slices.Max(pauses), 2500*time.Millisecond)
	require.Greater(t, slices.Max(pauses)-slices.Min(pauses), 500*time.Millisecond)
}
