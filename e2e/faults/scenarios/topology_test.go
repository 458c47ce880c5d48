//go:build faults

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/process"
	"likewise/deploy/local/workload"
	"likewise/e2e/internal/runner"
	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqlstore"
)

// epochLimit is the time in which a node must adopt a new topology.
const epochLimit = 10 * time.Second

var topologyScenarios = []runner.Scenario{
	{
		Name:              "region_drain",
		Invariant:         "When a region gives up its slots and its nodes drain, clients that know other regions see no failure.",
		Limits:            runner.Limits{NoFailures: true, NoUnknown: true, MaxUnavailability: 3 * time.Second, RecoveryTime: 15 * time.Second},
		ConfigureWorkload: useNodesOfAllRegions,
		Run: func(s *runner.ScenarioContext) {
			region := s.RandomStandbyRegion()
			s.Inject(moveSlots(s, s.Nodes(), func(_ int, home string) string {
				if home == region {
					return runner.PrimaryRegion
				}
				return home
			}))
			s.During(drainNodes(s, s.NodesIn(region)...), 2*time.Second)
		},
	},
	{
		Name:      "duplicate_node_name",
		Invariant: "A second process with the name of a running node exits with an error, and no operation fails.",
		Limits:    runner.Limits{NoFailures: true, NoUnknown: true, MaxUnavailability: 3 * time.Second},
		Run:       runDuplicateNode,
	},
	{
		Name:      "stale_topology",
		Invariant: "A node that was paused during a topology change adopts the new topology within 10 s, and serves writes meanwhile.",
		Limits:    runner.Limits{RecoveryTime: 15 * time.Second},
		Run:       runStaleTopology,
	},
}

// useNodesOfAllRegions changes the workload so that each client calls the nodes of all regions, not only the nodes of
// its own region.
func useNodesOfAllRegions(cfg *workload.Config) {
	original := slices.Clone(cfg.Regions)
	for i := range cfg.Regions {
		region := &cfg.Regions[i]
		for _, other := range original {
			if other.Name != region.Name {
				region.Addrs = slices.Concat(region.Addrs, other.Addrs)
				region.OpsAddrs = slices.Concat(region.OpsAddrs, other.OpsAddrs)
				region.NodeNames = slices.Concat(region.NodeNames, other.NodeNames)
			}
		}
	}
}

func runStaleTopology(s *runner.ScenarioContext) {
	stale := runner.Pick(s, s.NodesOutside(runner.PrimaryRegion))
	pause := s.Inject(pauseNode(s, stale))
	regions := runner.Regions()
	s.Inject(moveSlots(s, s.NodesExcept(stale), func(slot int, home string) string {
		if slot%10 == 0 { // every region loses some slots
			return regions[(slices.Index(regions, home)+1)%len(regions)]
		}
		return home
	}))
	epoch := int64(s.Metric(s.T, s.NodesExcept(stale)[0], epochMetric))
	pause.Heal()

	p := newProbe(s)
	var writes sync.WaitGroup
	defer writes.Wait()
	writes.Go(func() { p.awaitWrites(defaultLimit, []*cluster.Node{stale}, p.newUsers(20)) })
	awaitEpoch(s, []*cluster.Node{stale}, epoch)
}

// moveSlots returns a fault that applies a topology with new home regions, and waits until the given
// nodes adopt it. Healing restores the old home regions, and waits until all nodes adopt them.
func moveSlots(s *runner.ScenarioContext, nodes []*cluster.Node, newHome func(slot int, home string) string) runner.Fault {
	store := s.OpenStore()
	before, err := store.Schema.Topology(s.T.Context())
	require.NoError(s.T, err)
	moved := before.Regions
	for slot, home := range before.Regions {
		moved[slot] = newHome(slot, home)
	}
	var epoch int64
	apply := func(ctx context.Context, homes storage.SlotRegions, nodes []*cluster.Node) (err error) {
		if epoch, err = applyTopology(ctx, store, homes); err == nil {
			awaitEpoch(s, nodes, epoch)
		}
		return err
	}
	return runner.Fault{
		Name:   "move slots to other regions",
		Inject: func(ctx context.Context) error { return apply(ctx, moved, nodes) },
		Proof: func(context.Context) (string, error) {
			if epoch <= before.Epoch {
				return "", errors.New("the epoch did not change")
			}
			return fmt.Sprintf("%d nodes adopted epoch %d", len(nodes), epoch), nil
		},
		Heal: func(ctx context.Context) error { return apply(ctx, before.Regions, s.Nodes()) },
	}
}

// applyTopology stores the home regions of all slots, and returns the new epoch. It notifies no node.
func applyTopology(ctx context.Context, store *sqlstore.Store, homes storage.SlotRegions) (epoch int64, err error) {
	layout, err := store.Schema.Layout(ctx)
	if err != nil {
		return 0, err
	}
	plan, err := layout.Plan(schema.Target{Served: homes})
	if err != nil {
		return 0, err
	}
	if err := store.Schema.Apply(ctx, plan, noProgress{}); err != nil {
		return 0, err
	}
	topology, err := store.Schema.Topology(ctx)
	return topology.Epoch, err
}

// noProgress discards the progress reports of a topology change.
type noProgress struct{}

func (noProgress) Waiting(string)    {}
func (noProgress) Begin(schema.Step) {}

const epochMetric = "likewise_routing_topology_epoch"

func awaitEpoch(s *runner.ScenarioContext, nodes []*cluster.Node, epoch int64) {
	adopted := func(reported float64) bool { return int64(reported) >= epoch }
	awaitMetric(s, epochLimit, nodes, fmt.Sprint("epoch ", epoch), adopted, epochMetric)
}

func runDuplicateNode(s *runner.ScenarioContext) {
	original := s.RandomNode()
	host := runner.Pick(s, s.NodesExcept(original)).Name()
	log, err := os.Create(filepath.Join(s.T.TempDir(), "duplicate.log"))
	require.NoError(s.T, err)
	defer log.Close()
	spec := duplicateSpec(s, original, host)
	spec.Output = log

	var duplicate *process.Process
	fault := s.Inject(runner.Fault{
		Name: fmt.Sprintf("start a second %s on the host of %s", original.Name(), host),
		Inject: func(context.Context) (err error) {
			duplicate, err = process.Start(spec)
			return err
		},
		Proof: func(context.Context) (string, error) {
			lines := strings.Split(strings.TrimSpace(process.Tail(log.Name())), "\n")
			if duplicate.Err() == nil {
				return "", fmt.Errorf("the duplicate did not exit with an error; its log ends with %q", lines)
			}
			return fmt.Sprintf("%v: %s", duplicate.Err(), lines[len(lines)-1]), nil
		},
	})
	defer duplicate.Kill()
	s.Within(20*time.Second, "the duplicate exits", func(ctx context.Context) error {
		select {
		case <-duplicate.Done():
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	select {
	case <-original.Done():
		s.T.Fatalf("the original %s exited", original.Name())
	default:
	}
	fault.Heal()
	awaitFullMembership(s, defaultLimit)
}

// duplicateSpec describes a process that is a second copy of a running node. The copy has the same command line and
// environment as the original, except that it listens on the given host, on different ports.
func duplicateSpec(s *runner.ScenarioContext, original *cluster.Node, host string) process.Spec {
	const portOffset = 1000 // the host's own node occupies the usual ports
	readProc := func(file string) []string {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", original.Pid(), file))
		require.NoError(s.T, err)
		return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
	}
	args := readProc("cmdline")
	for i, arg := range args {
		if addr, err := netip.ParseAddrPort(arg); err == nil && addr.Addr() == s.Network.Addr(original.Name()) {
			args[i] = netip.AddrPortFrom(s.Network.Addr(host), addr.Port()+portOffset).String()
		}
	}
	return process.Spec{Path: args[0], Args: args[1:], Env: readProc("environ"), Within: s.Network.Within(host)}
}
