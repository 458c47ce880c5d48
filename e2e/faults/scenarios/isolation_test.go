//go:build faults

package scenarios

import (
	"context"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/internal/netsim"
	"likewise/e2e/internal/runner"
)

const (
	// rejoinLimit is how soon after a partition heals all nodes must see each other and show the same counts.
	rejoinLimit = 10 * time.Second
	// staleCountsPeriod is the time for which an isolated node must keep serving counts. A node serves cached counts
	// until they are 60 s old. The test demands only 50 s, to leave a margin.
	staleCountsPeriod = 50 * time.Second
)

var isolationScenarios = []runner.Scenario{
	isolation{duration: 10 * time.Second, inbound: true, outbound: true}.scenario("region_isolated",
		"An isolated region refuses writes and serves counts with their true age, other regions take over its slots, and it rejoins within 10 s."),
	isolation{duration: 90 * time.Second, inbound: true, outbound: true}.scenario("region_isolated_90s",
		"A region that is isolated for longer than gossip remembers dead nodes rejoins within 10 s, without an operator."),
	isolation{duration: 9 * time.Second, outbound: true}.scenario("region_outbound_cut",
		"A region that can receive but not send packets refuses writes, and other regions take over its slots."),
	isolation{duration: 9 * time.Second, inbound: true}.scenario("region_inbound_cut",
		"A region that can send but not receive packets refuses writes, and other regions take over its slots."),
	{
		Name:      "primary_region_isolated",
		Invariant: "When the primary's region is isolated, it serves all keys from the start, and the other regions refuse writes and serve counts with their true age.",
		Limits:    runner.Limits{MaxUnavailability: 8 * time.Second, RecoveryTime: 20 * time.Second},
		Run:       runPrimaryRegionIsolated,
	},
}

// An isolation is a network partition between one region and the other regions, in one direction or both. The isolated
// region is never the primary's region.
type isolation struct {
	duration          time.Duration
	inbound, outbound bool // the directions that are cut
}

func (i isolation) scenario(name, invariant string) runner.Scenario {
	return runner.Scenario{
		Name: name, Invariant: invariant, Run: i.run,
		Limits: runner.Limits{
			FailoverTime: cutFailover, MaxUnavailability: 8 * time.Second, RecoveryTime: 20 * time.Second,
			MaxCountsUnavailability: max(0, i.duration-staleCountsPeriod) + 8*time.Second,
		},
	}
}

func (i isolation) run(s *runner.ScenarioContext) {
	region := s.RandomStandbyRegion()
	isolated := s.NodesIn(region)
	p := newProbeWithOneLike(s)
	users := p.newUsersAt(runner.Pick(s, isolated), 6)
	checks := []func(){
		func() { p.assertRefusesWritesFor(i.duration, isolated) },
		func() { p.awaitWrites(cutFailover, s.NodesOutside(region), users) },
	}
	var links []netsim.Link
	if i.outbound {
		links = append(links, netsim.Link{From: region, To: netsim.Except(region)})
	}
	if i.inbound {
		links = append(links, netsim.Link{From: netsim.Except(region), To: region})
		checks = append(checks, func() { p.assertServesStaleCountsFor(i.duration, isolated) })
	}
	fault := cutRegion(s, "the links", region, links)
	fault.UnavailableRegions = []string{region}
	s.During(fault, i.duration, checks...)
	p.awaitRejoin(1 + len(users))
}

func runPrimaryRegionIsolated(s *runner.ScenarioContext) {
	const duration = 10 * time.Second
	others := s.NodesOutside(runner.PrimaryRegion)
	p := newProbeWithOneLike(s)
	users := p.newUsers(6)
	var remoteUsers []string
	for _, home := range others {
		remoteUsers = append(remoteUsers, p.newUsersAt(home, 2)...)
	}
	fault := cutLinks(s, "the links of "+runner.PrimaryRegion, borderLinks(runner.PrimaryRegion, netsim.Any))
	fault.UnavailableRegions = runner.StandbyRegions()
	s.During(fault, duration,
		func() { p.assertRefusesWritesFor(duration, others) },
		func() { p.assertServesStaleCountsFor(duration, others) },
		func() { p.awaitWrites(cutFailover, s.NodesIn(runner.PrimaryRegion), users) },
		func() { p.assertServesWithoutRetry(cutFailover, s.NodesIn(runner.PrimaryRegion), remoteUsers) },
	)
	p.awaitRejoin(1 + len(users) + len(remoteUsers))
}

// assertServesWithoutRetry sends one like and one strong read for each user, all concurrently.
// Each call must succeed within the limit, without a retry. The likes have idempotency keys.
func (p *probe) assertServesWithoutRetry(limit time.Duration, nodes []*cluster.Node, users []string) {
	t := p.s.T
	ctx, cancel := context.WithTimeout(t.Context(), p.s.Timeout(limit))
	defer cancel()
	var calls sync.WaitGroup
	for i, user := range users {
		n := nodes[i%len(nodes)]
		calls.Go(func() {
			assert.NoError(t, p.like(ctx, p.s.Timeout(limit), n, user), "the like of %s at %s", user, n.Name())
		})
		calls.Go(func() {
			err := p.s.Do(ctx, n, workload.Op{Kind: workload.Get, Key: p.key(user)})
			assert.NoError(t, err, "the strong read of %s at %s", user, n.Name())
		})
	}
	calls.Wait()
}

// assertRefusesWritesFor keeps sending likes to each node for the given duration, and fails the test if a node accepts
// a like. It stops sending early, so that the last like returns before the duration ends and the fault heals.
func (p *probe) assertRefusesWritesFor(duration time.Duration, nodes []*cluster.Node) {
	end := time.Now().Add(duration - 2*refusalTimeout)
	runner.ForEach(nodes, func(n *cluster.Node) {
		for ok := true; ok; {
			ok = p.assertRefusesWrites(n) && time.Now().Before(end)
		}
	})
}

// assertServesStaleCountsFor checks that nodes keep serving counts while a partition cuts them off from the primary.
// The counts must include the like that the probe sent before the partition. The nodes receive no newer data, so the
// counts' as-of time must not be later than the start of the partition.
func (p *probe) assertServesStaleCountsFor(duration time.Duration, nodes []*cluster.Node) {
	const inFlight = 500 * time.Millisecond // packets that were sent before the cut still arrive
	t, cut := p.s.T, time.Now()
	for time.Since(cut) < min(duration, staleCountsPeriod) {
		for _, n := range nodes {
			counts, err := p.counts(t.Context(), p.s.Timeout(readTimeout), n)
			ok := assert.NoError(t, err, "reading counts at %s", n.Name()) &&
				assert.LessOrEqual(t, counts.GetAsOf().AsTime().Sub(cut), inFlight, "the as-of at %s is later than the cut", n.Name()) &&
				assert.Positive(t, counts.GetLikes(), "%s lost a like", n.Name())
			if !ok {
				return
			}
		}
		p.s.Sleep(500 * time.Millisecond)
	}
}

// awaitRejoin checks that the cluster recovers within rejoinLimit after a partition has healed. Every node must list
// all nodes as ready, and show fresh counts with the given number of likes for the probe's video.
func (p *probe) awaitRejoin(likes int) {
	var reads sync.WaitGroup
	defer reads.Wait()
	reads.Go(func() {
		p.awaitLikes(rejoinLimit, p.s.Nodes(), likes)
		p.awaitFreshCounts(rejoinLimit, p.s.Nodes())
	})
	awaitFullMembership(p.s, rejoinLimit)
}
