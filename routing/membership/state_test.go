package membership

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/routing"
)

func newTestState(t *testing.T) *state {
	t.Helper()
	return new(newState(routing.Node{Name: "self", Region: "a", Incarnation: 1, State: routing.Ready}, newTopology(t, 1)))
}

func readyMember(name string, incarnation uint64) member {
	return member{identity: identity{name, incarnation}, entry: entry{Region: "b", State: routing.Ready}}
}

func TestStateListsOneProcessForEachNodeName(t *testing.T) {
	t.Parallel()
	s, now := newTestState(t), time.Unix(0, 0)
	older, newer := readyMember("b-1", 3), readyMember("b-1", 4)
	requireOwner := func(m member, want routing.State, conflicts int, reason string) {
		t.Helper()
		m.State = want
		require.Equal(t, []routing.Node{m.node(), s.self.node()}, s.nodes(), reason)
		require.Equal(t, conflicts, s.nameConflicts(), reason)
	}

	s.markAlive(member{identity: older.identity})
	require.Len(t, s.nodes(), 1, "a process without an entry is not in the map")
	s.markAlive(older)
	requireOwner(older, routing.Ready, 0, "the process has announced its entry")
	s.markDead(older.identity, now)
	requireOwner(older, routing.Dead, 0, "a dead process stays in the map")
	s.markAlive(older)
	requireOwner(older, routing.Ready, 0, "a dead process can return")

	s.markAlive(member{identity: newer.identity})
	requireOwner(older, routing.Ready, 1, "a duplicate without an entry does not take the name")
	s.markAlive(newer)
	requireOwner(newer, routing.Ready, 1, "the higher incarnation takes the name")
	s.markDead(older.identity, now)
	requireOwner(newer, routing.Ready, 0, "the late death of the old process changes nothing")

	s.markAlive(older)
	s.markDead(newer.identity, now)
	requireOwner(older, routing.Ready, 0, "a duplicate that leaves does not remove the original")
	s.markDead(older.identity, now)
	requireOwner(newer, routing.Dead, 0, "among dead processes, the higher incarnation is listed")
}

func TestStateForgetsDeadProcesses(t *testing.T) {
	t.Parallel()
	s, now := newTestState(t), time.Unix(0, 0)
	replaced, live, dead := readyMember("b-1", 1), readyMember("b-1", 2), readyMember("b-2", 1)
	unannounced := member{identity: identity{"b-3", 1}}
	s.markAlive(live)
	for _, m := range []member{replaced, dead, unannounced} {
		s.markAlive(m)
		s.markDead(m.identity, now)
	}

	s.forgetDead(now.Add(forgetAfter - 1))
	require.Len(t, s.others, 2)
	require.Contains(t, s.others, dead.identity)
	s.forgetDead(now.Add(forgetAfter))
	require.Equal(t, map[identity]member{live.identity: live}, s.others)
}

func TestStateTracksTheHighestEpoch(t *testing.T) {
	t.Parallel()
	s, ahead := newTestState(t), readyMember("b-1", 1)
	ahead.TopologyEpoch = 3
	s.markAlive(ahead)
	s.setTopology(newTopology(t, 2))
	require.True(t, s.behind())
	s.expireEpoch(3)
	require.True(t, s.behind(), "a live node still uses epoch 3")

	s.markDead(ahead.identity, time.Unix(0, 0))
	s.expireEpoch(2)
	require.True(t, s.behind(), "epoch 3 was reported during the read")
	s.expireEpoch(3)
	require.False(t, s.behind())
}

func TestStateComparesOnlyTopologiesOfTheSameEpoch(t *testing.T) {
	t.Parallel()
	s := newTestState(t)
	for name, e := range map[string]entry{
		"newer":          {TopologyEpoch: 2, TopologyHash: 9},
		"same":           {TopologyEpoch: 1, TopologyHash: s.topology.Hash()},
		"other":          {TopologyEpoch: 1, TopologyHash: 9},
		"other-admitted": {TopologyEpoch: 1, TopologyHash: 9, Admitted: true},
		"other-dead":     {TopologyEpoch: 1, TopologyHash: 9},
	} {
		s.markAlive(member{identity: identity{name, 1}, entry: e})
	}
	s.markDead(identity{"other-dead", 1}, time.Unix(0, 0))
	get := func(name string) member { return s.others[identity{name, 1}] }

	agree, disagree := s.topologyVote()
	require.Equal(t, []member{s.self, get("same")}, agree)
	require.Equal(t, []member{get("other-admitted"), get("other")}, disagree)
}

func TestIdentityRoundTrip(t *testing.T) {
	t.Parallel()
	id, ok := parseIdentity(identity{"a.b-c_1", 42}.String())
	require.True(t, ok)
	require.Equal(t, identity{"a.b-c_1", 42}, id)
	for _, name := range []string{"", "a", "a#", "a#x", "a#-1"} {
		_, ok := parseIdentity(name)
		require.False(t, ok, name)
	}
}

// During a rolling upgrade, nodes of different releases read each other's gossip metadata, so its JSON must stay
// compatible.
func TestEntryEncoding(t *testing.T) {
	t.Parallel()
	const golden = `{"region":"a","peer_addr":"p:1","state":1,"epoch":7,"hash":18446744073709551615,"admitted":true}`
	id := identity{"a-1", 1}
	e := entry{Region: "a", PeerAddr: "p:1", State: routing.Ready, TopologyEpoch: 7, TopologyHash: 1<<64 - 1, Admitted: true}
	require.JSONEq(t, golden, string(e.encode()))

	for metadata, want := range map[string]entry{golden: e, "": {}, `{"region":"a","field_of_a_later_release":1}`: {Region: "a"}} {
		got, err := decodeEntry(id, []byte(metadata))
		require.NoError(t, err, metadata)
		require.Equal(t, want, got)
	}
	for _, metadata := range []string{"garbage", golden[:20], `{}`, `{"region":"a b"}`, `{"region":"a","state":3}`} {
		got, err := decodeEntry(id, []byte(metadata))
		require.Error(t, err, metadata)
		require.Zero(t, got)
	}
}
