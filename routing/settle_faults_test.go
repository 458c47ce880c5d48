//go:build faults

package routing

import (
	"net"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
)

// What settled before a cut, and meets its namesake after, does not end.
func TestSettledNodesWithOneNameAreReported(t *testing.T) {
	t.Parallel()
	w := newWires()
	n1 := start(t, w, spec{name: "node-1", state: Ready})
	first := start(t, w, spec{name: "node-2", incarnation: 1, state: Ready, seeds: []*node{n1}, settle: young})
	n1.sees(t, "node-2", is("node-2", Ready))
	second := start(t, w, spec{name: "node-2", incarnation: 2, state: Ready, settle: 100 * time.Millisecond})
	second.settles(t)
	third := start(t, w, spec{name: "node-3", state: Ready, seeds: []*node{n1, second}})

	first.logged(t, "another process runs under this node's name; stop one of them, or give it a name of its own")
	for _, n := range []*node{n1, third} {
		n.sees(t, "the later one", func(m *Map) bool { return !notAs("node-2", "peer-of-"+second.addr)(m) })
	}
	require.Eventually(t, func() bool { return testutil.ToFloat64(n1.metrics.conflicts) == 1 }, soon, 10*time.Millisecond)
	first.goesOn(t)
	second.goesOn(t)
}

// R57
func TestAWrongKeyCannotJoin(t *testing.T) {
	t.Parallel()
	w := newWires()
	n1, n2, n3 := startThree(t, w)
	stranger := start(t, w, spec{name: "node-x", state: Ready, key: []byte("0123456789abcdef"), seeds: []*node{n1, n2}, settle: young})
	var refused *SeedsRefusedError
	require.ErrorAs(t, stranger.ends(t), &refused)
	require.ElementsMatch(t, []string{n1.addr, n2.addr}, refused.Seeds)

	stranger.logged(t, "seed not joined; trying again until it is")
	require.Len(t, stranger.Map().Nodes(), 1, "it learns nothing")
	for _, n := range []*node{n1, n2, n3} {
		require.Len(t, n.Map().Nodes(), 3, "nobody hears of it")
		n.goesOn(t)
	}
	require.InDelta(t, 2, testutil.ToFloat64(stranger.metrics.seedsMissing), 0)
}

func TestASeedThatIsDownIsAwaitedForEver(t *testing.T) {
	t.Parallel()
	w := newWires()
	late := newWire(t, w, "127.0.0.1")
	require.NoError(t, late.Shutdown())
	hangs, err := net.Listen("tcp", "127.0.0.1:0") // it takes connections and says nothing, as a process that is stopped
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, hangs.Close()) })

	n := start(t, w, spec{name: "node-1", seeds: []*node{{addr: late.addr}, {addr: hangs.Addr().String()}}, settle: young})
	n.settles(t)
	turned := func() bool { return testutil.ToFloat64(n.metrics.seedsMissing) == 2 }
	require.Never(t, func() bool { n.goesOn(t); return !turned() }, 2*young, 50*time.Millisecond)
}

// A node that has others does not end for a seed that turns it away.
func TestANodeThatHasJoinedDoesNotEndForASeedWithAnotherKey(t *testing.T) {
	t.Parallel()
	w := newWires()
	n1 := start(t, w, spec{name: "node-1", state: Ready})
	stranger := start(t, w, spec{name: "node-x", key: []byte("0123456789abcdef")})
	n2 := start(t, w, spec{name: "node-2", state: Ready, seeds: []*node{stranger, n1}, settle: young})
	n2.sees(t, "node-1", is("node-1", Ready))
	n2.settles(t)
	require.Never(t, func() bool { n2.goesOn(t); return false }, 2*young, 50*time.Millisecond)
	stranger.goesOn(t)
}

func TestOfYoungNodesTheFewGiveWay(t *testing.T) {
	t.Parallel()
	w := newWires()
	odd := start(t, w, spec{name: "node-0", state: Ready, initial: threeRegions(t, 1).From("another database"), settle: 2 * young})
	n1 := start(t, w, spec{name: "node-1", state: Ready, seeds: []*node{odd}, settle: 2 * young})
	n2 := start(t, w, spec{name: "node-2", state: Ready, seeds: []*node{odd}, settle: 2 * young})
	var other *OtherTopologyError
	require.ErrorAs(t, odd.ends(t), &other)
	for _, n := range []*node{n1, n2} {
		n.settles(t)
		n.sees(t, "two ready nodes", func(m *Map) bool { return len(m.Route(0)) == 2 })
	}
}

func TestOfTwoYoungNodesOneGivesWay(t *testing.T) {
	t.Parallel()
	w := newWires()
	n1 := start(t, w, spec{name: "node-1", state: Ready, settle: young})
	n2 := start(t, w, spec{name: "node-2", state: Ready, initial: threeRegions(t, 1).From("another database"), seeds: []*node{n1}, settle: young})
	stays, ends := n1, n2
	if n1.cfg.Initial.hash > n2.cfg.Initial.hash {
		stays, ends = n2, n1
	}
	var other *OtherTopologyError
	require.ErrorAs(t, ends.ends(t), &other)
	stays.settles(t)
	stays.goesOn(t)
}

// young is how long nodes of these tests are.
const young = 2 * time.Second
