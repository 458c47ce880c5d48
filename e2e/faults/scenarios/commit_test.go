//go:build faults

package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/internal/runner"
)

const (
	// commitDelay is how long a fault holds back a COMMIT, so that other transactions wait for the delayed
	// transaction's locks. It is shorter than the 2 s after which the database ends an idle transaction.
	commitDelay = 700 * time.Millisecond
	// commitFaultDuration is how long a scenario keeps injecting faults into COMMITs. In that time a node can time out
	// on a stalled COMMIT, look up whether the transaction committed, and retry.
	commitFaultDuration = 10 * time.Second
	// commitFaultInterval is the average number of a node's COMMITs from one fault to the next.
	commitFaultInterval = 20
	// minCommitFaults is the number of COMMITs that a scenario must disturb.
	minCommitFaults = 12
)

var (
	proxiedCluster = &runner.ClusterConfig{ProxiedDatabase: true}
	// resetLimits holds the limits for the scenarios that break database connections at a COMMIT. These scenarios allow
	// some writes to end with an unknown outcome. The fault can delay a forwarded write until the forwarding node times
	// out, and that node cannot retry a write that has no idempotency key. A run on a slow machine had 13 unknown
	// outcomes, so a limit of 40 leaves a margin.
	resetLimits = runner.Limits{MaxUnknown: 40, MaxUnavailability: 10 * time.Second, RecoveryTime: 10 * time.Second}
)

var commitScenarios = []runner.Scenario{
	{
		Name:      "reset_before_commit",
		Invariant: "When a connection breaks before its COMMIT arrives, the node retries, and the write is applied once.",
		Cluster:   proxiedCluster,
		Limits:    resetLimits,
		Run:       disturbCommits(pgproxy.NotCommitted, pgproxy.DropCommitBefore()),
	},
	{
		Name:      "reset_after_commit",
		Invariant: "When the reply to a COMMIT is lost, the node looks up the outcome, and the write is applied once.",
		Cluster:   proxiedCluster,
		Limits:    resetLimits,
		Run:       disturbCommits(pgproxy.Committed, pgproxy.DropCommitReplyAfter(), pgproxy.StallCommitReply()),
	},
	{
		Name:      "delayed_commit",
		Invariant: "When a COMMIT arrives late, the write is applied at most once, and the client's reply does not contradict that.",
		Cluster:   proxiedCluster,
		Limits:    runner.Limits{MaxUnavailability: 10 * time.Second, RecoveryTime: 10 * time.Second},
		Run: disturbCommits(pgproxy.Unknown,
			pgproxy.HoldCommit().HealAfter(commitDelay), pgproxy.HoldFlush().HealAfter(commitDelay), pgproxy.StallCommit().HealAfter(commitDelay)),
	},
}

// disturbCommits returns a scenario body that applies the given faults to random COMMITs of every node. The scenario
// fails unless at least minCommitFaults of these COMMITs end with the wanted outcome. Pass pgproxy.Unknown as the
// wanted outcome to accept any outcome.
func disturbCommits(want pgproxy.Outcome, faults ...pgproxy.Fault) func(*runner.ScenarioContext) {
	return func(s *runner.ScenarioContext) {
		d := &commitDisturber{faults: faults, want: want, outcomes: map[pgproxy.Outcome]int{}}
		s.During(runner.Fault{Name: "disturb COMMITs", Proof: d.proof, Heal: d.heal}, 0, func() {
			ctx, cancel := context.WithTimeout(s.T.Context(), commitFaultDuration)
			defer cancel()
			seed := s.Rand.Uint64()
			runner.ForEach(s.Nodes(), func(n *cluster.Node) {
				d.run(ctx, s.Proxy(n.Name()), rand.New(rand.NewPCG(seed, uint64(slices.Index(s.Nodes(), n)))))
			})
		})
	}
}

// commitDisturber injects faults into COMMITs, through the proxy between each node and the database. It counts how
// many of these COMMITs succeeded, rolled back or had an unknown outcome.
type commitDisturber struct {
	faults []pgproxy.Fault
	want   pgproxy.Outcome

	mu       sync.Mutex
	armed    []*pgproxy.ArmedFault
	outcomes map[pgproxy.Outcome]int
}

// run injects faults through one proxy until ctx ends. It picks a random fault for a random future COMMIT, waits for
// that COMMIT's outcome, counts the outcome, and starts over.
func (d *commitDisturber) run(ctx context.Context, proxy *pgproxy.Proxy, random *rand.Rand) {
	for ctx.Err() == nil {
		fault := d.faults[random.IntN(len(d.faults))]
		armed := proxy.Arm(fault.InAnySession().OnNth(1 + random.IntN(2*commitFaultInterval)))
		d.mu.Lock()
		d.armed = append(d.armed, armed)
		d.mu.Unlock()
		select {
		case <-armed.Done():
			d.mu.Lock()
			d.outcomes[armed.Outcome()]++
			d.mu.Unlock()
		case <-ctx.Done():
		}
	}
}

func (d *commitDisturber) proof(context.Context) (string, error) {
	committed, rolledBack, unknown := d.outcomes[pgproxy.Committed], d.outcomes[pgproxy.NotCommitted], d.outcomes[pgproxy.Unknown]
	summary := fmt.Sprintf("%d committed, %d rolled back, %d unknown", committed, rolledBack, unknown)
	matching := d.outcomes[d.want]
	if d.want == pgproxy.Unknown {
		matching = committed + rolledBack + unknown
	}
	if matching < minCommitFaults {
		return "", fmt.Errorf("too few COMMITs were disturbed: %s", summary)
	}
	return summary, nil
}

// heal disarms the faults, and delivers the messages that the proxies hold back.
func (d *commitDisturber) heal(context.Context) error {
	for _, armed := range d.armed {
		armed.Heal()
	}
	return nil
}
