package nodetest

// The simulation runs three whole nodes in fake time, on one fake database. Clients send random
// calls while random faults hit the network, the stores and the nodes. The checkers of package
// check then verify the history that the clients recorded.
//
//	LIKEWISE_SEED=7                          runs only seed 7
//	LIKEWISE_SIM_SEEDS=2000                  runs 2,000 seeds from a random first seed
//	LIKEWISE_SIM_SEEDS=2000 LIKEWISE_SEED=1  runs the seeds 1 to 2,000
//
// The random seed determines the calls, the faults and the delays. It does not determine the order of goroutines that
// run at the same instant, or the random jitter inside the nodes. So a failure may not repeat in every run of its
// seed. In that case, add -count=20 to the go test command.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/workload"
	"likewise/e2e/check"
	"likewise/regions"
	"likewise/regions/internal/testkit"
	"likewise/routing"
	"likewise/storage"
)

const (
	simDefaultSeeds = 40
	simClients      = 4
	// simDuration is the length of a simulation's active phase. No random call and no fault starts after this phase.
	simDuration = 6 * time.Second
	// simRecovery is how long the nodes get to recover after the last fault has ended. Then every call must succeed.
	simRecovery = 10 * time.Second
)

func TestSimulation(t *testing.T) {
	t.Parallel()
	peers := peersConfig(t, testkit.NewCA(t))
	first, count := simulationSeeds(t)
	for i := range count {
		t.Run(fmt.Sprint("LIKEWISE_SEED=", first+i), func(t *testing.T) {
			t.Parallel()
			for _, violation := range simulate(t, first+i, peers) {
				t.Error(violation)
			}
		})
	}
}

func simulationSeeds(t *testing.T) (first, count uint64) {
	t.Helper()
	lookup := func(name string, fallback uint64) (uint64, bool) {
		if os.Getenv(name) == "" {
			return fallback, false
		}
		value, err := strconv.ParseUint(os.Getenv(name), 10, 64)
		require.NoError(t, err, name)
		return value, true
	}
	first, hasFirst := lookup("LIKEWISE_SEED", uint64(rand.Uint32()))
	count, hasCount := lookup("LIKEWISE_SIM_SEEDS", 1)
	if !hasFirst && !hasCount {
		return 1, simDefaultSeeds
	}
	return first, count
}

// simulate runs one simulation with the given random seed. It returns the consistency violations that the checkers
// find in the recorded calls.
func simulate(t *testing.T, seed uint64, peers *regions.PeersConfig) []check.Violation {
	t.Helper()
	var s *simulation
	var drift []check.Violation
	inFakeTime(t, func(t *testing.T) {
		s = startSimulation(t, seed, peers)
		s.run()
		drift = s.newClient(simClients).findDrift()
	})
	ops := s.history.Ops()
	return slices.Concat(
		check.Linearizable(ops, check.Options{Timeout: time.Minute}),
		check.CountReads(ops, s.countReads),
		check.MaxStaleness(s.countReads, time.Microsecond), // the resolution of the database's clock
		drift,
	)
}

// simulation holds the nodes, the network and the recorded calls of one simulation run.
type simulation struct {
	t        *testing.T
	seeds    simRand // only the test's goroutine uses it
	network  *testkit.Network
	peers    *regions.PeersConfig
	topology routing.Topology
	routes   testkit.Routes // all nodes share one map
	nodes    []*simNode
	tokens   map[storage.UserID]string
	history  *workload.History

	mu         sync.Mutex
	countReads []workload.CountRead // guarded by mu
}

// simNode keeps a node's addresses and store across restarts.
type simNode struct {
	name       string
	entry      routing.Node // only the test's goroutine uses it
	publicAddr string
	store      *simStore
	stop       func() error
}

func startSimulation(t *testing.T, seed uint64, peers *regions.PeersConfig) *simulation {
	t.Helper()
	s := &simulation{
		t: t, seeds: simRand{rand.New(rand.NewPCG(seed, 0))}, network: networkOf(t), peers: peers,
		tokens: make(map[storage.UserID]string), history: workload.NewHistory(),
	}
	s.network.SetLatency(s.seeds.between(100*time.Microsecond, 30*time.Millisecond))
	layout := pick(s.seeds, oneRegion, []routing.Region{"eu", "eu", "us"}, []routing.Region{"eu", "us", "ap"})
	s.topology = testkit.Topology(t, 1, slices.Compact(slices.Clone(layout))...)
	db := testkit.NewDatabase()
	for i, region := range layout {
		name := fmt.Sprint(region, "-", i)
		s.nodes = append(s.nodes, &simNode{
			name:       name,
			entry:      routing.Node{Name: name, Region: region, PeerAddr: s.network.Listen(name).Addr().String()},
			publicAddr: s.network.Listen(name).Addr().String(),
			store:      newSimStore(db, s.seeds.fork()),
		})
	}
	for _, n := range s.nodes {
		s.start(n)
	}
	for _, user := range simUsers {
		s.tokens[user] = mint(t, user)
	}
	s.restoreEmptyBackup(db)
	return s
}

// start runs a new Server for the node, with an empty count cache.
func (s *simulation) start(n *simNode) {
	name, peers := n.name, *s.peers
	peers.Listener = s.network.ListenAt(name, n.entry.PeerAddr)
	s.setState(n, routing.Ready)
	n.stop = startNode(s.t, name, func(cfg *Config, deps *Deps) {
		cfg.Region, cfg.Peers, cfg.Listener = n.entry.Region, &peers, s.network.ListenAt(name, n.publicAddr)
		cfg.Counts = regions.CountsConfig{}
		*deps = Deps{Store: n.store, Clock: n.store.Clock, Outage: n.store.outage, Routes: &s.routes}
	}).stop
}

// setState changes the node's entry in the routing map, as gossip would.
func (s *simulation) setState(changed *simNode, state routing.State) {
	changed.entry.State = state
	entries := make([]routing.Node, len(s.nodes))
	for i, n := range s.nodes {
		entries[i] = n.entry
	}
	s.routes.Set(routing.NewMap(s.topology, entries))
}

func (s *simulation) run() {
	ctx, cancel := context.WithTimeout(s.t.Context(), simDuration)
	defer cancel()
	var running sync.WaitGroup
	repeat := func(step func(simRand), maxPause time.Duration) {
		random := s.seeds.fork()
		running.Go(func() {
			for storage.Sleep(ctx, random.between(time.Microsecond, maxPause)) {
				step(random)
			}
		})
	}
	for id := range simClients {
		repeat(s.newClient(id).step, 300*time.Millisecond)
	}
	repeat(s.newClient(simClients+1).browse, 20*time.Millisecond)
	repeat(s.injectNetworkFault, time.Second)
	repeat(s.injectStoreFault, 2*time.Second)
	for random := s.seeds.fork(); storage.Sleep(ctx, random.between(time.Second, 2*simDuration)); {
		s.restartNode(random)
	}
	running.Wait()

	time.Sleep(simRecovery)
}

// simRand is a seeded source of random choices for one goroutine.
type simRand struct{ *rand.Rand }

func (r simRand) fork() simRand { return simRand{rand.New(rand.NewPCG(r.Uint64(), r.Uint64()))} }

func (r simRand) percent(n int) bool { return r.IntN(100) < n }

func (r simRand) between(least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)))
}

func pick[T any](r simRand, choices ...T) T { return choices[r.IntN(len(choices))] }
