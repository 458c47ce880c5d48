package routing

import (
	"strconv"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
)

func TestANodeOfAnotherDatabaseEnds(t *testing.T) {
	t.Parallel()
	others, err := NewTopology(1, Contiguous([]Region{"a", "b"}))
	require.NoError(t, err)
	for name, initial := range map[string]Topology{
		"other homes":               others,
		"the same homes, elsewhere": threeRegions(t, 1).From("another database"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWires()
			n1 := start(t, w, spec{name: "node-1", state: Ready, settle: 100 * time.Millisecond})
			n1.settles(t)
			check := n1.never(t, "a stranger", func(m *Map) bool { return len(m.Nodes()) > 1 })
			second := start(t, w, spec{name: "node-2", state: Ready, initial: initial, seeds: []*node{n1}})
			var other *OtherTopologyError
			require.ErrorAs(t, second.ends(t), &other)
			require.Equal(t, &OtherTopologyError{Node: "node-1", PeerAddr: "peer-of-" + n1.addr, Epoch: 1}, other)
			check()
			n1.goesOn(t)
		})
	}
}

// Of two databases the incarnations say nothing of who was first.
func TestANamesakeOfAnotherDatabaseEnds(t *testing.T) {
	t.Parallel()
	w := newWires()
	n1 := start(t, w, spec{name: "node-1", incarnation: 31, state: Ready, settle: 100 * time.Millisecond})
	n1.settles(t)
	twin := start(t, w, spec{name: "node-1", incarnation: 1, state: Ready, initial: threeRegions(t, 1).From("another database"), seeds: []*node{n1}})
	var other *OtherTopologyError
	require.ErrorAs(t, twin.ends(t), &other)
	n1.goesOn(t)
}

func TestSettledNodesOfTwoDatabasesAreReported(t *testing.T) {
	t.Parallel()
	w := newWires()
	n1 := start(t, w, spec{name: "node-1", state: Ready, settle: 100 * time.Millisecond})
	n2 := start(t, w, spec{name: "node-2", state: Ready, initial: threeRegions(t, 1).From("another database"), settle: 100 * time.Millisecond})
	n1.settles(t)
	n2.settles(t)
	n3 := start(t, w, spec{name: "node-3", state: Ready, seeds: []*node{n1, n2}})
	for _, n := range []*node{n1, n2} {
		n.logged(t, "a node goes by another topology of the same epoch; give all nodes the URL of one database")
		require.Eventually(t, func() bool { return testutil.ToFloat64(n.metrics.dissent) > 0 }, soon, 10*time.Millisecond)
		n.goesOn(t)
	}
	n3.goesOn(t)
}

// A topology that changes is not one of another database.
func TestEpochsThatDifferAreNoDissent(t *testing.T) {
	t.Parallel()
	m := newMembers(Node{Name: "self", Region: "a", Incarnation: 1}, threeRegions(t, 1))
	for i, n := range []Node{
		{TopologyEpoch: 2, TopologyHash: 9},
		{TopologyEpoch: 1, TopologyHash: 0}, // it does not say
		{TopologyEpoch: 1, TopologyHash: threeRegions(t, 1).hash},
		{TopologyEpoch: 1, TopologyHash: 9, Settled: true},
		{TopologyEpoch: 1, TopologyHash: 9}, // not live
	} {
		n.Name, n.Region, n.Incarnation = "n-"+strconv.Itoa(i), "a", 1
		m.hear([]Node{n})
		if i < 4 {
			m.see(identityOf(n))
		}
	}
	agree, disagree, other := m.dissent()
	require.Equal(t, votes{all: 2}, agree)
	require.Equal(t, votes{settled: 1, all: 1}, disagree)
	require.Equal(t, "n-3", other.Name)
}

func TestMisfitsSayWhatTheyMet(t *testing.T) {
	t.Parallel()
	for want, err := range map[string]error{
		`another process runs under the name "a" (gossip at 10.0.0.1:7946, calls at 10.0.0.1:9090)`:                 &NameTakenError{Name: "a", GossipAddr: "10.0.0.1:7946", PeerAddr: "10.0.0.1:9090"},
		`another process runs under the name "a" (gossip at 10.0.0.1:7946)`:                                         &NameTakenError{Name: "a", GossipAddr: "10.0.0.1:7946"},
		"seeds answer and cannot be joined: another gossip key, or no gossip address: 10.0.0.1:7946, 10.0.0.2:7946": &SeedsRefusedError{Seeds: []string{"10.0.0.1:7946", "10.0.0.2:7946"}},
		`node "b" (10.0.0.2:9090) goes by another topology of epoch 3: the two use different databases`:             &OtherTopologyError{Node: "b", PeerAddr: "10.0.0.2:9090", Epoch: 3},
	} {
		require.EqualError(t, err, want)
	}
}
