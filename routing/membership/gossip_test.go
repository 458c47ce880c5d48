package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"likewise/routing"
)

// R40, R57
func TestGossipGivesAllNodesTheSameMap(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		nodes := c.startAll("a-1", "b-1", "c-1")
		m := nodes[0].Map()
		for _, n := range nodes {
			require.Equal(t, m.Nodes(), n.Map().Nodes())
		}
		require.False(t, c.sawPlaintext.Load())

		advance(30 * time.Second)
		require.Same(t, m, nodes[0].Map(), "an unchanged map keeps its cached routes")
	})
}

// R44
func TestLeaveReturnsAfterTheOtherNodesKnow(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		nodes := c.startAll("a-1", "b-1", "c-1")
		leaver := nodes[2]
		require.NoError(t, leaver.Leave(t.Context()))
		synctest.Wait() // delivers the packets in flight; no time passes
		for _, n := range nodes {
			require.True(t, lists(leaver, routing.Leaving)(n.latest.Load()), n.addr)
		}

		require.NoError(t, leaver.stop())
		awaitAll(nodes[:2], time.Second, listsAsLeft(leaver))
	})
}

func TestLeaveReturnsWithoutWaitingForTheBroadcast(t *testing.T) {
	t.Parallel()
	t.Run("when the context ends", func(t *testing.T) {
		runCluster(t, func(t *testing.T, c *testCluster) {
			nodes := c.startAll("a-1", "b-1")
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			require.ErrorIs(t, nodes[0].Leave(ctx), context.Canceled)
			awaitAll(nodes, time.Second, lists(nodes[0], routing.Leaving))
		})
	})
	t.Run("when no other node is left", func(t *testing.T) {
		runCluster(t, func(t *testing.T, c *testCluster) {
			nodes := c.startAll("a-1", "b-1")
			require.NoError(t, nodes[1].Leave(t.Context()))
			nodes[1].cancel() // the node exits before the next broadcast can finish
			start := time.Now()
			require.NoError(t, nodes[0].Leave(t.Context()))
			require.Less(t, time.Since(start), announceTimeout)
		})
	})
}

func TestRunAnnouncesLeavingBeforeItStops(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		nodes := c.startAll("a-1", "b-1", "c-1")
		nodes[2].cancel()
		awaitAll(nodes[:1], time.Second, lists(nodes[2], routing.Leaving))
		require.NoError(t, nodes[2].stop())
		awaitAll(nodes[:2], time.Second, listsAsLeft(nodes[2]))
	})
}

func TestSetStateCalledRepeatedlyLeavesAllNodesWithTheLastState(t *testing.T) {
	runCluster(t, func(_ *testing.T, c *testCluster) {
		nodes := c.startAll("a-1", "b-1", "c-1")
		var callers sync.WaitGroup
		for i := range 30 {
			callers.Go(func() { nodes[0].SetState(routing.Ready + routing.State(i%2)) })
		}
		callers.Wait()
		nodes[0].SetState(routing.Joining)
		advance(2 * time.Second)
		awaitAll(nodes, 0, lists(nodes[0], routing.Joining))
	})
}

// updateDropper makes memberlist drop the next metadata update of one member. In production, memberlist drops an
// update if, at the same moment, the member is denying a report that it is dead.
type updateDropper struct {
	memberName string
	armed      atomic.Bool
}

func (d *updateDropper) NotifyAlive(n *memberlist.Node) error {
	if n.Name == d.memberName && d.armed.Swap(false) {
		return errors.New("dropped")
	}
	return nil
}

func TestSetStateRepeatsAnUpdateThatMemberlistDrops(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		dropper := &updateDropper{memberName: "b-1#1"}
		nodes := c.startAll("a-1")
		n := c.start(nodeSpec{name: "b-1", seeds: []string{nodes[0].addr}, alive: dropper})
		advance(2 * time.Second)

		dropper.armed.Store(true)
		n.SetState(routing.Joining)
		awaitAll(nodes, time.Second, lists(n, routing.Joining))
		require.False(t, dropper.armed.Load())
	})
}

func TestSetStateChangesTheLocalMapAtOnce(t *testing.T) {
	t.Parallel()
	g := newLoopbackGossip(t, "a-1", func(*GossipConfig) {})
	require.Empty(t, g.Map().Route(0))
	g.SetState(routing.Ready)
	require.NotEmpty(t, g.Map().Route(0))
	require.NoError(t, g.Leave(t.Context()), "there is no other node to wait for")
	require.Empty(t, g.Map().Route(0))
	require.Panics(t, func() { g.SetState(routing.Dead) })
}

func TestCrashedNodeIsMarkedDeadAndForgotten(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		nodes := c.startAll("a-1", "c-1")
		nodes[1].kill()
		awaitAll(nodes[:1], 10*time.Second, lists(nodes[1], routing.Dead))
		require.Equal(t, routing.Region("a"), nodes[0].Map().Serving(255), "region a takes over the slots of region c")

		require.NoError(t, nodes[1].stop())
		awaitAll(nodes[:1], forgetAfter+10*time.Second, func(s *snapshot) bool { return len(s.routes.Nodes()) == 1 })
	})
}

func TestRollingRestartKeepsTheOtherNodesReady(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		nodes := c.startAll("a-1", "a-2", "b-1", "b-2", "c-1", "c-2")
		for i, old := range nodes {
			check := holdsAlways(slices.Delete(slices.Clone(nodes), i, i+1), func(s *snapshot) bool { return len(s.routes.Route(0)) >= 5 })
			require.NoError(t, old.Leave(t.Context()))
			require.NoError(t, old.stop())
			nodes[i] = c.restart(old, 2)
			awaitAll(nodes, eventually, lists(nodes[i], routing.Ready))
			awaitAll(nodes, eventually, hasReady(6))
			check()
		}
	})
}

func TestRestartedNodeReplacesItsCrashedProcessBeforeTheCrashIsDetected(t *testing.T) {
	t.Parallel()
	for name, addr := range map[string]string{"same address": "127.0.0.3:7946", "other address": "127.0.0.9:7946"} {
		t.Run(name, func(t *testing.T) {
			runCluster(t, func(t *testing.T, c *testCluster) {
				nodes := c.startAll("a-1", "b-1", "c-1")
				nodes[2].kill()
				nodes[2].spec.addr = addr
				nodes[2] = c.restart(nodes[2], 2)
				awaitAll(nodes, 2*time.Second, lists(nodes[2], routing.Ready))
				require.Equal(t, 1, nodes[0].latest.Load().nameConflicts(), "the crash is not detected yet")

				defer holdsAlways(nodes, lists(nodes[2], routing.Ready))()
				awaitAll(nodes, eventually, func(s *snapshot) bool { return s.nameConflicts() == 0 })
			})
		})
	}
}

// Restoring the database also rolls back the counter of incarnations. If the clock also goes back, a restarted node
// can get the same incarnation as its previous process, or a lower one.
// The other nodes still remember the previous process, but must accept the new process in its place.
func TestRestartedNodeRejoinsAfterADatabaseRestore(t *testing.T) {
	t.Parallel()
	crash := (*testNode).kill
	drain := func(n *testNode) { require.NoError(n.t, n.stop()) }
	for name, tt := range map[string]struct {
		end         func(*testNode)
		incarnation uint64
	}{
		"crash, same incarnation":  {crash, 5},
		"drain, same incarnation":  {drain, 5},
		"crash, lower incarnation": {crash, 4},
		"drain, lower incarnation": {drain, 4},
	} {
		t.Run(name, func(t *testing.T) {
			runCluster(t, func(_ *testing.T, c *testCluster) {
				nodes := c.startAll("a-1", "b-1")
				old := c.start(nodeSpec{name: "c-1", incarnation: 5, seeds: []string{nodes[0].addr}})
				advance(admissionPeriod + time.Second)
				tt.end(old)

				restarted := c.restart(old, tt.incarnation)
				restarted.SetState(routing.Joining) // differs from every entry of the old process
				awaitAll(append(nodes, restarted), eventually, lists(restarted, routing.Joining))
			})
		})
	}
}

// R43
func TestPartitionHeals(t *testing.T) {
	t.Parallel()
	both := (*network).partition
	inbound := func(n *network, region, others []*testNode) { n.block(others, region) }
	for name, tt := range map[string]struct {
		cut                func(n *network, region, others []*testNode)
		duration, recovery time.Duration
		times              int
	}{
		"flapping":                         {both, time.Second, eventually, 5},
		"short":                            {both, 8 * time.Second, eventually, 1},
		"outbound only":                    {(*network).block, 9 * time.Second, eventually, 1},
		"inbound only":                     {inbound, 9 * time.Second, eventually, 1},
		"longer than memberlist remembers": {both, 90 * time.Second, 10 * time.Second, 1},
	} {
		t.Run(name, func(t *testing.T) {
			runCluster(t, func(_ *testing.T, c *testCluster) {
				nodes := c.startAll("a-1", "b-1", "c-1", "c-2")
				for range tt.times {
					advance(time.Second)
					tt.cut(c.network, nodes[2:], nodes[:2])
					// Change the state of one node on each side of the partition. The other side must learn of the
					// change later.
					nodes[0].SetState(routing.Joining)
					nodes[2].SetState(routing.Joining)
					advance(tt.duration)
					c.heal()
				}
				awaitAll(nodes, tt.recovery, func(s *snapshot) bool {
					return lists(nodes[0], routing.Joining)(s) && lists(nodes[1], routing.Ready)(s) &&
						lists(nodes[2], routing.Joining)(s) && lists(nodes[3], routing.Ready)(s)
				})
			})
		})
	}
}

// This is the negative control of TestPartitionHeals. The only seed has stopped, so the two other nodes have no
// seed to rejoin. They stay apart after a long partition ends, which shows that memberlist alone does not
// reconnect them.
func TestPartitionDoesNotHealWithoutSeeds(t *testing.T) {
	runCluster(t, func(t *testing.T, c *testCluster) {
		seed := c.start(nodeSpec{name: "a-1"})
		nodes := []*testNode{
			c.start(nodeSpec{name: "b-1", seeds: []string{seed.addr}}),
			c.start(nodeSpec{name: "c-1", seeds: []string{seed.addr}}),
		}
		awaitAll(nodes, eventually, hasReady(3))
		require.NoError(t, seed.stop())

		c.partition(nodes[:1], nodes[1:])
		advance(90 * time.Second)
		c.heal()
		defer holdsAlways(nodes, hasReady(1))()
		advance(time.Minute)
	})
}

// newLoopbackGossip returns a Gossip that uses real sockets and is not running yet.
func newLoopbackGossip(t *testing.T, name string, configure func(*GossipConfig)) *Gossip {
	t.Helper()
	topology := newTopology(t, 1)
	cfg := GossipConfig{
		Self:     routing.Node{Name: name, Region: "a", Incarnation: 1},
		BindAddr: "127.0.0.1:0", Key: testKey, Topology: newDatabase(topology).read, Initial: topology,
	}
	configure(&cfg)
	g, err := NewGossip(cfg)
	require.NoError(t, err)
	g.testHooks.configure = func(conf *memberlist.Config) {
		conf.GossipInterval = 10 * time.Millisecond
		conf.ProbeInterval = time.Hour // on a busy machine, a probe could declare a running node dead
	}
	return g
}

func TestGossipOnRealSockets(t *testing.T) {
	t.Parallel()
	registry := prometheus.NewRegistry()
	first := runNode(t, newLoopbackGossip(t, "a-1", func(cfg *GossipConfig) { cfg.Registerer = registry }))
	second := runNode(t, newLoopbackGossip(t, "a-2", func(cfg *GossipConfig) {
		cfg.Seeds = []string{first.addr}
		// A long region and peer address bring the node's gossip metadata close to its size limit,
		// maxMetadataSize.
		cfg.Self.Region, cfg.Self.PeerAddr = routing.Region(strings.Repeat("r", 63)), strings.Repeat("p", 240)
	}))
	t.Cleanup(func() { require.NoError(t, errors.Join(first.stop(), second.stop())) })
	second.SetState(routing.Ready)
	awaitAll([]*testNode{first}, eventually, lists(second, routing.Ready))

	duplicate := newLoopbackGossip(t, "a-1", func(cfg *GossipConfig) { cfg.Self.Incarnation, cfg.Seeds = 2, []string{second.addr} })
	require.ErrorAs(t, duplicate.Run(t.Context()), new(*NameTakenError))

	samePort := newLoopbackGossip(t, "a-3", func(cfg *GossipConfig) { cfg.BindAddr = first.addr })
	require.ErrorContains(t, samePort.Run(t.Context()), "starting gossip on "+first.addr)

	problems, err := testutil.GatherAndLint(registry)
	require.NoError(t, err)
	require.Empty(t, problems)
}

func TestRefreshAndAddrReturnWhenTheContextIsCanceled(t *testing.T) {
	t.Parallel()
	g := newLoopbackGossip(t, "a-1", func(*GossipConfig) {})
	cause := errors.New("the caller gave up")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	_, err := g.Refresh(ctx, 9)
	require.ErrorIs(t, err, cause)
	_, err = g.Addr(ctx)
	require.ErrorIs(t, err, cause)
}

func TestGossipConfigErrorsNameTheFlag(t *testing.T) {
	t.Parallel()
	_, err := NewGossip(GossipConfig{
		Self:          routing.Node{Name: "node 1", PeerAddr: strings.Repeat("<", 100)}, // JSON needs six bytes for "<"
		BindAddr:      "localhost",
		AdvertiseAddr: "example.com:1",
		Seeds:         []string{"10.0.0.1", "10.0.0.2:0", "10.0.0.3:7946"},
		Key:           []byte("short"),
		SecondKey:     []byte("shorter"),
	})
	for _, want := range []string{
		`name "node 1": must be`, `region "": must be`, "incarnation is 0", "bytes too long for gossip",
		`--gossip-listen: want IP:port, such as 0.0.0.0:7946, have "localhost"`, `--gossip-advertise: want IP or IP:port, have "example.com:1"`,
		`--join: want host:port of each node, such as eu-2:7946, have "10.0.0.1"`, `have "10.0.0.2:0"`,
		"--gossip-key: want 16, 24 or 32 bytes, the same on every node, have 5", "--gossip-second-key: want 16, 24 or 32 bytes, have 7",
		"Topology: is required", "Initial: is required",
	} {
		require.ErrorContains(t, err, want)
	}
	require.NotContains(t, err.Error(), "10.0.0.3", "a valid seed is not an error")
	require.NotContains(t, err.Error(), "short", "an error never contains the key")
}

func TestLogWriterConvertsLevels(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zapcore.DebugLevel)
	w := newLogWriter(zap.New(core))
	for _, line := range []string{"[DEBUG] memberlist: a\n", "[INFO] memberlist: b\n", "[WARN] memberlist: c\n", "[ERR] memberlist: d\n"} {
		n, err := w.Write([]byte(line))
		require.NoError(t, err)
		require.Len(t, line, n)
	}
	var got []string
	for _, e := range logs.All() {
		got = append(got, fmt.Sprint(e.Level, " ", cmp.Or(e.ContextMap()["detail"], e.ContextMap()["error"])))
	}
	require.Equal(t, []string{"debug a", "info b", "warn c", "debug d"}, got)
}
