//go:build faults

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/internal/netsim"
	"likewise/e2e/internal/runner"
)

const (
	// killFailover is the time in which other nodes must take over the slots of a killed node.
	killFailover = 2 * time.Second
	// pauseFailover is the time in which other nodes must take over the slots of a paused node.
	pauseFailover = 3 * time.Second
)

var restartLimits = runner.Limits{NoFailures: true, NoUnknown: true, MaxUnavailability: 3 * time.Second, RecoveryTime: 10 * time.Second}

var nodeScenarios = []runner.Scenario{
	{
		Name:      "node_kill",
		Invariant: "When a node is killed, its clients retry at another node, and no acknowledged write is lost.",
		Limits:    runner.Limits{FailoverTime: killFailover, MaxUnavailability: 4 * time.Second, RecoveryTime: 10 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			s.During(killNodes(s, s.RandomNode()), 4*time.Second)
		},
	},
	{
		Name:      "home_node_kill",
		Invariant: "When a home node is killed, other nodes commit writes to its slots within 2 s.",
		Limits:    runner.Limits{FailoverTime: killFailover, MaxUnavailability: 4 * time.Second, RecoveryTime: 10 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			n := s.RandomNode()
			assertSlotsFailOver(s, killNodes(s, n), killFailover, n)
		},
	},
	{
		Name:      "region_kill",
		Invariant: "When all nodes of a region are killed, other regions commit writes to its slots within 2 s.",
		Limits: runner.Limits{
			FailoverTime: killFailover, MaxUnavailability: 4 * time.Second, RecoveryTime: 10 * time.Second,
			MaxCountsUnavailability: runner.Unlimited, // the region's clients have no node left
		},
		Run: func(s *runner.ScenarioContext) {
			region := runner.Pick(s, runner.Regions())
			fault := killNodes(s, s.NodesIn(region)...)
			fault.UnavailableRegions = []string{region}
			assertSlotsFailOver(s, fault, killFailover, s.NodesIn(region)...)
		},
	},
	{
		Name:      "rolling_kill",
		Invariant: "When all nodes are killed in quick succession, no acknowledged write is lost.",
		Limits:    runner.Limits{MaxUnavailability: 4 * time.Second, RecoveryTime: 10 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			for _, i := range s.Rand.Perm(len(s.Nodes())) {
				// Each node restarts after 500 ms, which is less time than gossip needs to detect a dead node.
				s.During(killNodes(s, s.Nodes()[i]), 500*time.Millisecond)
				s.Sleep(500 * time.Millisecond)
			}
		},
	},
	{
		Name:      "node_pause",
		Invariant: "When a node is paused for 6 s, other nodes commit writes to its slots within 3 s, and it overwrites none of them later.",
		// Workload clients wait 3 s for a reply from the paused node, which would inflate the measured failover time.
		// So this scenario sets no FailoverTime. Its Run function times its own writes through the other nodes
		// instead.
		Limits: runner.Limits{RecoveryTime: 10 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			n := s.RandomNode()
			assertSlotsFailOver(s, pauseNode(s, n), pauseFailover, n)
		},
	},
	{
		Name:      "node_pause_in_transaction",
		Invariant: "When a node is paused inside a transaction, its slots are unlocked within 3 s.",
		// Pausing the node inside a transaction can take several attempts, which would inflate the measured failover
		// time. So this scenario sets no FailoverTime. Its Run function times its own writes after the pause instead.
		Limits: runner.Limits{RecoveryTime: 10 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			n := runner.Pick(s, s.NodesOutside(runner.PrimaryRegion))
			p := newProbe(s)
			users := p.newUserPerSlot(n)
			s.During(pauseInTransaction(s, n), 6*time.Second, func() { p.awaitWrites(pauseFailover, s.NodesExcept(n), users) })
		},
	},
	{
		Name:      "node_restart",
		Invariant: "When a node drains and restarts, no operation fails.",
		Limits:    restartLimits,
		Run: func(s *runner.ScenarioContext) {
			s.During(drainNodes(s, s.RandomNode()), time.Second)
		},
	},
	{
		Name:      "rolling_restart",
		Invariant: "When all nodes drain and restart one after the other, no operation fails.",
		Limits:    restartLimits,
		Run: func(s *runner.ScenarioContext) {
			for _, n := range s.Nodes() {
				s.During(drainNodes(s, n), 0)
				awaitFullMembership(s, defaultLimit)
			}
		},
	},
}

// killNodes returns a fault that kills nodes with SIGKILL. Healing restarts the nodes.
func killNodes(s *runner.ScenarioContext, nodes ...*cluster.Node) runner.Fault {
	return runner.Fault{
		Name: fmt.Sprint("kill ", runner.Names(nodes)),
		Inject: func(context.Context) error {
			for _, n := range nodes {
				n.Kill()
			}
			return nil
		},
		Proof:   proveExited(pidsOf(nodes)...),
		Heal:    func(ctx context.Context) error { return s.Restart(ctx, nodes...) },
		Affects: s.HomedAt(nodes...),
	}
}

// drainNodes returns a fault that sends SIGTERM to nodes and waits until they exit. Healing restarts the nodes.
func drainNodes(s *runner.ScenarioContext, nodes ...*cluster.Node) runner.Fault {
	return runner.Fault{
		Name: fmt.Sprint("drain ", runner.Names(nodes)),
		Inject: func(ctx context.Context) error {
			errs := make([]error, len(nodes))
			runner.ForEach(nodes, func(n *cluster.Node) { errs[slices.Index(nodes, n)] = n.Terminate(ctx) })
			return errors.Join(errs...)
		},
		Proof: proveExited(pidsOf(nodes)...),
		Heal:  func(ctx context.Context) error { return s.Restart(ctx, nodes...) },
	}
}

func pidsOf(nodes []*cluster.Node) (pids []int) {
	for _, n := range nodes {
		pids = append(pids, n.Pid())
	}
	return pids
}

// pauseNode returns a fault that stops a node with SIGSTOP.
func pauseNode(s *runner.ScenarioContext, n *cluster.Node) runner.Fault {
	return runner.Fault{
		Name:    "pause " + n.Name(),
		Inject:  func(context.Context) error { return n.Signal(syscall.SIGSTOP) },
		Proof:   proveStopped(n.Pid()),
		Heal:    func(context.Context) error { return n.Signal(syscall.SIGCONT) },
		Affects: s.HomedAt(n),
	}
}

// pauseInTransaction returns a fault that pauses a node while the node has a write transaction open. To keep
// transactions open long enough, the fault delays the primary's replies to the node. If the pause comes too late and
// the transaction ends, the fault resumes the node and tries again.
func pauseInTransaction(s *runner.ScenarioContext, n *cluster.Node) runner.Fault {
	const delay, attempts = 400 * time.Millisecond, 50
	conn := s.Connect()
	pause := pauseNode(s, n)
	fault := pause
	fault.Name += " inside a transaction"
	fault.Inject = func(ctx context.Context) error {
		slow := s.Network.Impair(netsim.Impairment{Delay: delay}, netsim.Link{From: runner.PrimaryHost, To: n.Name(), Service: netsim.Database})
		defer slow.Heal()
		inTransaction := func(ctx context.Context) error {
			return checkIdleInTransaction(ctx, conn, s.Network.Addr(n.Name()).String())
		}
		for range attempts {
			require.True(s.T, s.Within(2*time.Second, n.Name()+" is inside a transaction", inTransaction))
			require.NoError(s.T, pause.Inject(ctx))
			s.Sleep(delay / 2) // statements that the node has already sent reach the primary
			if err := inTransaction(ctx); !errors.Is(err, errNoIdleTransaction) {
				return err
			}
			require.NoError(s.T, pause.Heal(ctx))
		}
		return fmt.Errorf("after %d attempts: %w", attempts, errNoIdleTransaction)
	}
	return fault
}

var errNoIdleTransaction = errors.New("the node has no write session that is idle in a transaction")

func checkIdleInTransaction(ctx context.Context, conn *pgx.Conn, clientAddr string) error {
	var idle bool
	err := conn.QueryRow(ctx, `SELECT count(*) > 0 FROM pg_stat_activity
		WHERE host(client_addr) = $1 AND application_name = 'likewise-write' AND state = 'idle in transaction'`, clientAddr).Scan(&idle)
	if err == nil && !idle {
		return errNoIdleTransaction
	}
	return err
}

// assertSlotsFailOver checks that other nodes take over the slots of failed nodes. It injects the fault for 6 s; the
// parameter [homes] lists the nodes that the fault makes unavailable. Writes to the slots of these nodes must succeed
// through the other nodes within the limit.
func assertSlotsFailOver(s *runner.ScenarioContext, fault runner.Fault, limit time.Duration, homes ...*cluster.Node) {
	p := newProbe(s)
	var users []string
	for _, home := range homes {
		users = append(users, p.newUsersAt(home, 6)...)
	}
	s.During(fault, 6*time.Second, func() { p.awaitWrites(limit, s.NodesExcept(homes...), users) })
	p.awaitLikes(defaultLimit, s.Nodes(), len(users))
}
