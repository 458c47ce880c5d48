package membership

import (
	"net/netip"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/routing"
)

func otherDatabase(t *testing.T) *database {
	t.Helper()
	return newDatabase(newTopology(t, 1).From("another database"))
}

// A second process starts with the name of a running node. The second process must stop with a NameTakenError, and
// the original node must stay in every routing map the whole time.
func TestAdmissionRejectsADuplicateName(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		incarnation uint64
		seed        int
	}{
		"higher incarnation":                       {2, 0},
		"higher incarnation, original is the seed": {2, 1},
		"same incarnation":                         {1, 0},
		"same incarnation, original is the seed":   {1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			runCluster(t, func(t *testing.T, c *testCluster) {
				lowAddr := c.newAddr() // a low address must not help against an admitted node
				nodes := c.startAll("a-1", "b-1", "c-1")
				original := nodes[1]
				defer holdsAlways(nodes, lists(original, routing.Ready))()

				duplicate := c.start(nodeSpec{name: "b-1", incarnation: tt.incarnation, addr: lowAddr, seeds: []string{nodes[tt.seed].addr}})
				require.Equal(t, &NameTakenError{Name: "b-1", GossipAddr: original.addr, PeerAddr: "peer-" + original.addr}, duplicate.awaitExit())
				advance(30 * time.Second)
				awaitAll(nodes, eventually, func(s *snapshot) bool { return s.nameConflicts() == 0 })
				if seed := nodes[tt.seed]; tt.incarnation == 1 {
					require.Equal(t, 1, seed.logCount("two processes have the same name and incarnation"))
					require.Positive(t, testutil.ToFloat64(seed.metrics.identityConflicts))
				}
			})
		})
	}
}

// memberlist reports the members to a starting node one by one. Here the second member has the starting node's
// name. If the starting node published its metadata right after the first report, it would replace that running
// member in the routing maps. It must wait, detect the duplicate name and stop.
func TestAdmissionWaitsForTheFullMemberListBeforePublishingMetadata(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		running := c.startAll("b-1")[0]
		original := running.latest.Load().self
		original.gossipAddr = netip.MustParseAddrPort(running.addr)
		duplicate := c.start(nodeSpec{name: "b-1", incarnation: 2})

		duplicate.update(func(s *state) { s.markAlive(member{identity: identity{"a-1", 1}, entry: original.entry}) })
		advance(discoveryDelay / 2)
		duplicate.update(func(s *state) { s.markAlive(original) })
		require.ErrorAs(t, duplicate.awaitExit(), new(*NameTakenError))
		require.False(t, duplicate.latest.Load().announced)
	})
}

func TestAdmissionStopsOneOfTwoStartingNodesWithTheSameName(t *testing.T) {
	t.Parallel()
	t.Run("the lower address", func(t *testing.T) {
		runCluster(t, func(t *testing.T, c *testCluster) {
			low := c.start(nodeSpec{name: "a-1"})
			high := c.start(nodeSpec{name: "a-1", seeds: []string{low.addr}})
			require.ErrorAs(t, high.awaitExit(), new(*NameTakenError))
			awaitAll([]*testNode{low}, eventually, isAdmitted)
		})
	})
	t.Run("the announced process", func(t *testing.T) {
		runCluster(t, func(t *testing.T, c *testCluster) {
			lowAddr := c.newAddr()
			seeds := []string{c.startAll("b-1")[0].addr}
			first := c.start(nodeSpec{name: "a-1", seeds: seeds})
			advance(2 * time.Second)
			second := c.start(nodeSpec{name: "a-1", addr: lowAddr, seeds: append(seeds, first.addr)})
			require.ErrorAs(t, second.awaitExit(), new(*NameTakenError))
			awaitAll([]*testNode{first}, eventually, isAdmitted)
		})
	})
}

func isAdmitted(s *snapshot) bool { return s.self.Admitted }

func TestAdmissionAcceptsARestartedNodeWhoseOldAddressAnotherNodeUses(t *testing.T) {
	runCluster(t, func(_ *testing.T, c *testCluster) {
		nodes := c.startAll("a-1", "b-1")
		nodes[1].kill()
		c.start(nodeSpec{name: "c-1", addr: nodes[1].addr})
		restarted := c.start(nodeSpec{name: "b-1", incarnation: 2, seeds: []string{nodes[0].addr}})
		awaitAll(nodes[:1], 3*time.Second, lists(restarted, routing.Ready))
		awaitAll([]*testNode{restarted}, eventually, isAdmitted)
	})
}

// Two processes with the same name can both pass their startup checks if a partition separates them. When the
// partition heals, neither process may stop.
func TestAdmittedNodesWithTheSameNameKeepRunning(t *testing.T) {
	t.Parallel()
	meet := func(c *testCluster, incarnation uint64) (nodes []*testNode, duplicate *testNode) {
		nodes = c.startAll("a-1", "b-1")
		duplicate = c.start(nodeSpec{name: "b-1", incarnation: incarnation, seeds: []string{nodes[0].addr}, addr: c.blockedAddr(nodes)})
		advance(admissionPeriod + time.Second)
		c.heal()
		return nodes, duplicate
	}
	t.Run("the higher incarnation owns the name until it leaves", func(t *testing.T) {
		runCluster(t, func(t *testing.T, c *testCluster) {
			nodes, duplicate := meet(c, 2)
			awaitAll(nodes, eventually, lists(duplicate, routing.Ready))
			require.InDelta(t, 1, testutil.ToFloat64(nodes[0].metrics.nameConflicts), 0)
			require.Equal(t, 1, nodes[1].logCount("another process uses this node's name"))

			require.NoError(t, duplicate.stop())
			awaitAll(nodes, eventually, lists(nodes[1], routing.Ready))
		})
	})
	t.Run("a duplicate with the same incarnation leaves without removing the original", func(t *testing.T) {
		runCluster(t, func(t *testing.T, c *testCluster) {
			nodes, duplicate := meet(c, 1)
			defer holdsAlways(nodes, lists(nodes[1], routing.Ready))()
			awaitAll([]*testNode{duplicate}, eventually, func(s *snapshot) bool { return s.duplicate != nil })
			require.NoError(t, duplicate.Leave(t.Context()))
			require.NoError(t, duplicate.stop())
			advance(30 * time.Second)
		})
	})
}

func TestAdmissionRejectsANodeThatUsesADifferentDatabase(t *testing.T) {
	t.Parallel()
	for name, spec := range map[string]nodeSpec{
		"other regions":                {name: "b-1", db: newDatabase(newTopology(t, 1, "a", "b"))},
		"same regions":                 {name: "b-1", db: otherDatabase(t)},
		"same name, lower incarnation": {name: "a-1", db: otherDatabase(t)},
	} {
		t.Run(name, func(t *testing.T) {
			runCluster(t, func(t *testing.T, c *testCluster) {
				first := c.start(nodeSpec{name: "a-1", incarnation: 31})
				advance(admissionPeriod + time.Second)
				defer holdsAlways([]*testNode{first}, func(s *snapshot) bool {
					return len(s.routes.Nodes()) == 1 && lists(first, routing.Ready)(s)
				})()

				spec.seeds = []string{first.addr}
				require.Equal(t, &TopologyConflictError{Node: "a-1", PeerAddr: "peer-" + first.addr}, c.start(spec).awaitExit())
			})
		})
	}
}

func TestAdmissionStopsOneSideWhenStartingNodesUseDifferentDatabases(t *testing.T) {
	t.Parallel()
	t.Run("the majority stays", func(t *testing.T) {
		runCluster(t, func(t *testing.T, c *testCluster) {
			odd := c.start(nodeSpec{name: "a-1", db: otherDatabase(t)})
			nodes := []*testNode{
				c.start(nodeSpec{name: "b-1", seeds: []string{odd.addr}}),
				c.start(nodeSpec{name: "c-1", seeds: []string{odd.addr}}),
			}
			require.ErrorAs(t, odd.awaitExit(), new(*TopologyConflictError))
			awaitAll(nodes, eventually, func(s *snapshot) bool { return isAdmitted(s) && hasReady(2)(s) })
		})
	})
	t.Run("in a tie, the lower hash stays", func(t *testing.T) {
		runCluster(t, func(t *testing.T, c *testCluster) {
			winner := c.start(nodeSpec{name: "a-1"})
			loser := c.start(nodeSpec{name: "b-1", db: otherDatabase(t), seeds: []string{winner.addr}})
			if winner.cfg.Initial.Hash() > loser.cfg.Initial.Hash() {
				winner, loser = loser, winner
			}
			require.ErrorAs(t, loser.awaitExit(), new(*TopologyConflictError))
			awaitAll([]*testNode{winner}, eventually, isAdmitted)
		})
	})
}

func TestAdmittedNodesWithDifferentDatabasesLogTheConflictAndKeepRunning(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		nodes := []*testNode{c.start(nodeSpec{name: "a-1"}), c.start(nodeSpec{name: "b-1", db: otherDatabase(t)})}
		advance(admissionPeriod + time.Second)
		c.start(nodeSpec{name: "c-1", seeds: []string{nodes[0].addr, nodes[1].addr}})
		awaitAll(nodes, eventually, hasReady(3))
		for _, n := range nodes {
			require.Positive(t, n.logCount("a node uses another primary"))
			require.Positive(t, testutil.ToFloat64(n.metrics.topologyConflicts))
		}
		advance(20 * time.Second) // no node stops
	})
}

// R46
func TestVoteTellsACopyOfTheDatabaseFromAFailover(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		on := func(identity string) routing.Topology {
			topology := newTopology(t, 1)
			topology.Primary.Identity = identity
			return topology
		}
		conflicts := func(want int) func(*snapshot) bool {
			return func(s *snapshot) bool {
				_, disagree := s.topologyVote()
				return len(disagree) == want
			}
		}

		c.db.set(on("original"))
		nodes := c.startAll("a-1", "b-1")
		seeds := []string{nodes[0].addr}

		stop := holdsAlways(nodes, conflicts(0))
		for _, identity := range []string{"restarted", "restored", "promoted"} {
			c.db.set(on(identity))
			advance(5 * time.Second)
		}

		// A node joins after a failover, while the other nodes cannot reach the new primary.
		c.db.fail()
		db := newDatabase(on("new"))
		awaitAll([]*testNode{c.start(nodeSpec{name: "c-1", db: db, seeds: seeds})}, eventually, isAdmitted)
		c.db.set(on("new"))
		advance(time.Minute)
		stop()

		onCopy := c.start(nodeSpec{name: "c-2", db: newDatabase(on("copy")), seeds: seeds})
		require.ErrorAs(t, onCopy.awaitExit(), new(*TopologyConflictError))
		awaitAll(nodes, eventually, conflicts(0))

		db.set(on("copy"))
		awaitAll(nodes, 30*time.Second, conflicts(1))
		db.fail()
		awaitAll(nodes, eventually, conflicts(0))
	})
}

// R57
func TestJoinWithAWrongKeyFails(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		nodes := c.startAll("a-1", "b-1")
		defer holdsAlways(nodes, func(s *snapshot) bool { return len(s.others) == 1 })()

		seeds := []string{nodes[0].addr, nodes[1].addr}
		stranger := c.start(nodeSpec{name: "c-1", key: otherKey, seeds: seeds})
		require.Equal(t, &SeedsRefusedError{Seeds: seeds}, stranger.awaitExit())
		require.Empty(t, stranger.latest.Load().others)
		require.Equal(t, 2, stranger.logs.FilterMessageSnippet("cannot join a seed").FilterField(zap.Int64("failures", 1)).Len(), "one first failure for each seed")
		require.InDelta(t, 2, testutil.ToFloat64(stranger.metrics.seedsMissing), 0)
	})
}

// R57
func TestGossipKeyIsRotatedInThreeRollingRestarts(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		nodes := c.startAll("a-1", "b-1")
		for _, step := range []struct{ key, secondKey []byte }{{testKey, otherKey}, {otherKey, testKey}, {otherKey, nil}} {
			for i, n := range nodes {
				require.NoError(t, n.stop())
				n.spec.key, n.spec.secondKey = step.key, step.secondKey
				nodes[i] = c.restart(n, n.spec.incarnation+1)
				advance(admissionPeriod + time.Second)
				awaitAll(nodes, eventually, hasReady(len(nodes)))
			}
		}
		withOldKey := c.start(nodeSpec{name: "c-1", key: testKey, secondKey: otherKey, seeds: []string{nodes[0].addr}})
		require.ErrorAs(t, withOldKey.awaitExit(), new(*SeedsRefusedError), "a node never encrypts with its second key")
	})
}

func TestJoinNeedsOnlyOneSeedWithTheRightKey(t *testing.T) {
	runCluster(t, func(_ *testing.T, c *testCluster) {
		seeds := []string{c.start(nodeSpec{name: "a-1", key: otherKey}).addr, c.start(nodeSpec{name: "b-1"}).addr}
		n := c.start(nodeSpec{name: "c-1", seeds: seeds})
		advance(30 * time.Second)
		awaitAll([]*testNode{n}, 0, hasReady(2))
	})
}

func TestJoinWaitsForSeedsThatAreDownOrHung(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		down, hung := c.newAddr(), c.newAddr()
		c.listen(hung) // accepts connections but never reads them
		n := c.start(nodeSpec{name: "a-1", seeds: []string{down, hung}})
		advance(time.Minute)
		require.InDelta(t, 2, testutil.ToFloat64(n.metrics.seedsMissing), 0)

		c.start(nodeSpec{name: "b-1", addr: down})
		awaitAll([]*testNode{n}, 10*time.Second, hasReady(2))
	})
}

func TestAdmissionErrorMessages(t *testing.T) {
	t.Parallel()
	require.EqualError(t, &NameTakenError{Name: "a", GossipAddr: "g:1", PeerAddr: "p:2"},
		`another process uses the name "a" (gossip address g:1, peer address p:2)`)
	require.EqualError(t, &NameTakenError{Name: "a", GossipAddr: "g:1"},
		`another process uses the name "a" (gossip address g:1)`)
	require.EqualError(t, &SeedsRefusedError{Seeds: []string{"g:1", "g:2"}},
		"seeds rejected this node, because the gossip key or the address is wrong: g:1, g:2")
	require.EqualError(t, &TopologyConflictError{Node: "b", PeerAddr: "p:2"},
		`node "b" (p:2) uses a different database, or another copy of this database`)
}
