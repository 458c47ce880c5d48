package routing

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

// R40
func TestNodesFindEachOtherAndAgreeOnHomeNodes(t *testing.T) {
	t.Parallel()
	n1, n2, n3 := startThree(t, newWires())
	for s := range Slots {
		home, ok := n1.Map().HomeNode(Slot(s))
		require.True(t, ok)
		for _, n := range []*node{n2, n3} {
			other, ok := n.Map().HomeNode(Slot(s))
			require.True(t, ok)
			require.Equal(t, home, other, "slot %d", s)
		}
	}
	// R57: nothing readable is on the wire.
	for _, n := range []*node{n1, n2, n3} {
		require.False(t, n.wire.readable.Load())
	}
}

// R44
func TestANodeLeavesTheMapBeforeItStops(t *testing.T) {
	t.Parallel()
	n1, n2, n3 := startThree(t, newWires())

	ctx, cancel := context.WithTimeout(t.Context(), soon)
	defer cancel()
	require.NoError(t, n3.Leave(ctx))
	require.True(t, is("node-3", Leaving)(n3.Map()), "its own map at once")
	for _, n := range []*node{n1, n2} {
		m := n.sees(t, "node-3 leaving", is("node-3", Leaving))
		require.False(t, m.Alive("c"))
	}

	require.NoError(t, n3.stop(), "a cancelled Run is a clean stop")
	for _, n := range []*node{n1, n2} {
		n.sees(t, "node-3 gone", is("node-3", Dead))
	}
}

func TestRunAnnouncesThatItLeaves(t *testing.T) {
	t.Parallel()
	n1, _, n3 := startThree(t, newWires())
	go func() { _ = n3.stop() }()
	n1.sees(t, "node-3 not ready", func(m *Map) bool { return !m.Alive("c") })
	require.NoError(t, n3.stop())
	m := n1.sees(t, "node-3 gone", is("node-3", Dead))
	require.Equal(t, Leaving, n1.entry("node-3").State, "it said so: %+v", m.Nodes())
}

// entry returns what a node has heard of another.
func (n *node) entry(name string) Node {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.known.current()[name]
}

func TestARestartTakesOverAtTheSameAddress(t *testing.T) {
	t.Parallel()
	w := newWires()
	n1, n2, n3 := startThree(t, w)
	require.NoError(t, n3.stop())

	registry := prometheus.NewRegistry()
	heir, err := NewGossip(GossipConfig{
		Self:       Node{Name: "node-3", Region: "c", Incarnation: 2},
		BindAddr:   n3.addr,
		Seeds:      []string{n1.addr, n2.addr},
		Key:        testKey,
		Topology:   n3.cfg.Topology,
		Initial:    n3.cfg.Initial,
		Registerer: registry,
	})
	require.NoError(t, err)
	heir.tune = quick
	n := &node{Gossip: heir, addr: n3.addr}
	n.run(t)
	n1.sees(t, "the heir joining", is("node-3", Joining))
	heir.SetState(Ready)
	n1.sees(t, "the heir ready", is("node-3", Ready))

	n.sees(t, "three ready nodes", func(m *Map) bool { return len(m.Route(0)) == 3 })
	problems, err := testutil.GatherAndLint(registry)
	require.NoError(t, err)
	require.Empty(t, problems)
}

func idle(t *testing.T) *Gossip {
	t.Helper()
	g, err := NewGossip(GossipConfig{
		Self:     Node{Name: "node-1", Region: "a", Incarnation: 1},
		BindAddr: "127.0.0.1:0",
		Key:      testKey,
		Topology: func(context.Context) (Topology, error) { return Topology{}, errors.New("not asked") },
		Initial:  threeRegions(t, 1),
	})
	require.NoError(t, err)
	return g
}

func TestNotifyMsgNeverBlocks(t *testing.T) {
	t.Parallel()
	g := idle(t) // nobody reads the inbox
	const surplus = 10
	message := encode(sixNodes())
	for range inboxSize + surplus {
		delegate{g}.NotifyMsg(message)
	}
	require.InDelta(t, surplus, testutil.ToFloat64(g.metrics.dropped.WithLabelValues(dropInboxFull)), 0)
}

func TestWhatCannotBeReadIsDroppedAndCounted(t *testing.T) {
	t.Parallel()
	g := idle(t)
	g.hear([]byte("garbage"))
	require.InDelta(t, 1, testutil.ToFloat64(g.metrics.dropped.WithLabelValues(dropUnreadable)), 0)
	require.Len(t, g.Map().Nodes(), 1)
}

func TestANodeKnowsItsOwnStateAtOnce(t *testing.T) {
	t.Parallel()
	g := idle(t)
	require.False(t, g.Map().Alive("a"), "a node that joins is not ready")
	g.SetState(Ready)
	require.True(t, g.Map().Alive("a"))
	require.NoError(t, g.Leave(t.Context()), "alone, there is nobody to tell")
	require.False(t, g.Map().Alive("a"))
	require.Panics(t, func() { g.SetState(Dead) })
}

func TestWaitingEndsWithTheContext(t *testing.T) {
	t.Parallel()
	g := idle(t)
	cause := errors.New("enough")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	_, err := g.Refresh(ctx, 9)
	require.ErrorIs(t, err, cause)
	_, err = g.Addr(ctx)
	require.ErrorIs(t, err, cause)
}

func TestRunSaysWhyItCannotBind(t *testing.T) {
	t.Parallel()
	n1 := start(t, newWires(), spec{name: "node-1"})
	g := idle(t)
	g.cfg.BindAddr = n1.addr
	require.ErrorContains(t, g.Run(t.Context()), "starting gossip on "+n1.addr)
}

func TestGossipConfigErrorsNameTheField(t *testing.T) {
	t.Parallel()
	_, err := NewGossip(GossipConfig{
		Self:          Node{Name: "node 1"},
		BindAddr:      "localhost",
		AdvertiseAddr: "example.com:1",
		Seeds:         []string{"10.0.0.1", "10.0.0.2:0", "10.0.0.3:7946"},
		Key:           []byte("short"),
		RejoinEvery:   -1,
	})
	for _, want := range []string{
		`name "node 1": must be`, `region "": must be`, "incarnation is 0: draw one from the database",
		`BindAddr "localhost": must be IP:port`, `AdvertiseAddr "example.com:1": must be an IP`,
		`Seeds: seed "10.0.0.1": must be host:port`, `Seeds: seed "10.0.0.2:0"`,
		"Key: must be 16, 24 or 32 bytes, the same on every node; it has 5",
		"Topology: is required", "Initial: is required", "RejoinEvery",
	} {
		require.ErrorContains(t, err, want)
	}
	require.NotContains(t, err.Error(), "10.0.0.3", "a good seed is not an error")
	require.NotContains(t, err.Error(), "short", "a key is never printed")
}

func TestMemberlistsLinesBecomeLogEntries(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zapcore.DebugLevel)
	w := newLogWriter(zap.New(core))
	for _, line := range []string{"[DEBUG] memberlist: a\n", "[WARN] memberlist: b\n", "[ERR] memberlist: c\n", "d\n"} {
		n, err := w.Write([]byte(line))
		require.NoError(t, err)
		require.Len(t, line, n)
	}
	var got []string
	for _, e := range logs.All() {
		require.Equal(t, "memberlist", e.Message)
		got = append(got, fmt.Sprint(e.Level, " ", e.ContextMap()["detail"]))
	}
	require.Equal(t, []string{"debug a", "warn b", "warn c", "info d"}, got)
}
