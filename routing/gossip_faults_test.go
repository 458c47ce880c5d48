//go:build faults

package routing

import (
	"context"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
)

func TestAKilledNodeIsNoticed(t *testing.T) {
	t.Parallel()
	n1, n2, n3 := startThree(t, newWires())
	n3.kill()
	for _, n := range []*node{n1, n2} {
		m := n.sees(t, "node-3 dead", is("node-3", Dead))
		require.False(t, m.Alive("c"))
		require.NotEqual(t, Region("c"), m.Serving(255), "its slots go to the next region")
	}
	require.Equal(t, Ready, n1.entry("node-3").State, "it never said that it leaves")
}

func TestARestartTakesOverAtAnotherAddress(t *testing.T) {
	t.Parallel()
	w := newWires()
	n1, n2, n3 := startThree(t, w)
	n3.kill()

	// At once, while the others still take the earlier process for alive.
	heir := start(t, w, spec{name: "node-3", incarnation: 2, region: "c", ip: "127.0.0.2", state: Ready, seeds: []*node{n1}})
	tookOver := func(m *Map) bool {
		node, ok := m.HomeNode(255)
		return ok && node.Name == "node-3" && node.Incarnation == 2 && node.PeerAddr == "peer-of-"+heir.addr
	}
	for _, n := range []*node{n1, n2, heir} {
		n.sees(t, "the heir as home node", tookOver)
	}

	// The late death of the earlier process changes nothing.
	for _, n := range []*node{n1, n2} {
		require.Eventually(t, func() bool {
			return testutil.ToFloat64(n.metrics.conflicts) == 0
		}, soon, 10*time.Millisecond, "the earlier process is noticed to be dead")
		require.True(t, tookOver(n.Map()))
	}
}

// R43: the rejoin loop heals a cut that outlasted memberlist's memory.
func TestALongCutHeals(t *testing.T) {
	t.Parallel()
	w := newWires()
	n1, n2, n3 := startThree(t, w)
	cutUntilForgotten(t, w, n1, n2, n3)
	n3.SetState(Leaving) // what the other side misses meanwhile comes through after
	n3.SetState(Ready)
	w.heal()
	for _, n := range []*node{n1, n2, n3} {
		n.sees(t, "three ready nodes", func(m *Map) bool { return len(m.Route(0)) == 3 })
	}
}

// The negative control: without the loop, nothing heals such a cut. If this
// fails, the test above proves nothing.
func TestALongCutDoesNotHealWithoutRejoining(t *testing.T) {
	t.Parallel()
	w := newWires()
	n1 := start(t, w, spec{name: "node-1", region: "a", state: Ready, rejoin: time.Hour})
	n2 := start(t, w, spec{name: "node-2", region: "b", state: Ready, rejoin: time.Hour, seeds: []*node{n1}})
	n3 := start(t, w, spec{name: "node-3", region: "c", state: Ready, rejoin: time.Hour, seeds: []*node{n1}})
	for _, n := range []*node{n1, n2, n3} {
		n.sees(t, "three ready nodes", func(m *Map) bool { return len(m.Route(0)) == 3 })
	}
	cutUntilForgotten(t, w, n1, n2, n3)
	w.heal()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second) // the loop heals in a tenth of that
	defer cancel()
	_, err := n3.Await(ctx, func(m *Map) bool { return len(m.Route(0)) > 1 })
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

// cutUntilForgotten cuts n3 from the others, and waits until both sides have
// noticed and memberlist has forgotten the other side: it gossips to the dead
// for a while, and then sends it nothing more.
func cutUntilForgotten(t *testing.T, w *wires, n1, n2, n3 *node) {
	t.Helper()
	w.cut(1, n3.addr)
	n1.sees(t, "node-3 dead", is("node-3", Dead))
	n2.sees(t, "node-3 dead", is("node-3", Dead))
	n3.sees(t, "itself alone", func(m *Map) bool { return len(m.Route(0)) == 1 })
	for _, n := range []*node{n1, n2, n3} {
		lost, since := n.wire.lost.Load(), time.Now()
		require.Eventually(t, func() bool {
			if now := n.wire.lost.Load(); now != lost {
				lost, since = now, time.Now()
			}
			return time.Since(since) > time.Second // fifty rounds of gossip
		}, soon, 10*time.Millisecond, "%s goes on sending to the dead", n.addr)
	}
}
