//go:build faults

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likewise/deploy/local/workload"
	"likewise/e2e/internal/netsim"
	"likewise/e2e/internal/runner"
)

// cutFailover is the time limit for other nodes to take over the slots of an unreachable region. The limit must cover
// the 1 s for which a node waits for a peer's reply before it tries another node.
const cutFailover = 4 * time.Second

// slowNetworkLimits holds the time limits for scenarios that delay or drop packets. The limits are high, because one
// write can need several slow attempts, and because TCP doubles its retransmission timeout after each loss.
var slowNetworkLimits = runner.Limits{MaxUnavailability: 14 * time.Second, RecoveryTime: 15 * time.Second}

var networkScenarios = []runner.Scenario{
	{
		Name:      "gossip_cut",
		Invariant: "When only a region's gossip is cut, the other nodes consider its nodes dead, but no operation fails.",
		Limits:    runner.Limits{NoFailures: true, NoUnknown: true, MaxUnavailability: 5 * time.Second, RecoveryTime: 15 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			region := s.RandomStandbyRegion()
			s.During(cutRegion(s, "the gossip", region, borderLinks(region, netsim.Gossip)), 8*time.Second)
		},
	},
	{
		Name:      "peer_calls_cut",
		Invariant: "When calls between a region's nodes and the other nodes are cut, writes bypass the unreachable nodes within 3 s.",
		Limits:    runner.Limits{FailoverTime: 3 * time.Second, MaxUnavailability: 7 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			region := s.RandomStandbyRegion()
			s.During(cutRegion(s, "the peer calls", region, borderLinks(region, netsim.Peer)), 9*time.Second)
		},
	},
	{
		Name:      "database_link_cut",
		Invariant: "When a region's nodes cannot reach the primary, they forward all writes, and other regions commit them.",
		Limits:    runner.Limits{FailoverTime: cutFailover, MaxUnavailability: 7 * time.Second, RecoveryTime: 15 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			region := s.RandomStandbyRegion()
			links := primaryLinks(runner.Names(s.NodesIn(region))...) // the region's standby stays connected
			s.During(cutRegion(s, "the database links", region, links), 9*time.Second)
		},
	},
	{
		Name:      "regions_split",
		Invariant: "When two regions cannot reach each other, both keep serving through the third region.",
		Limits:    runner.Limits{FailoverTime: cutFailover, MaxUnavailability: 6 * time.Second, RecoveryTime: 15 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			homedInUS, homedInAP := s.HomedAt(s.NodesIn("us")...), s.HomedAt(s.NodesIn("ap")...)
			fault := cutLinks(s, "us from ap", netsim.Bidirectional(netsim.Link{From: "us", To: "ap"}))
			fault.Affects = func(region string, key workload.Key) bool {
				return region == "us" && homedInAP(region, key) || region == "ap" && homedInUS(region, key)
			}
			s.During(fault, 8*time.Second)
		},
	},
	{
		Name:      "packet_loss",
		Invariant: "When 20% of the packets between regions are lost, all regions keep serving.",
		Limits:    slowNetworkLimits,
		Run: func(s *runner.ScenarioContext) {
			var links []netsim.Link
			for _, region := range runner.Regions() {
				links = append(links, netsim.Link{From: region, To: netsim.Except(region)})
			}
			s.During(impairLinks(s, "drop packets between regions", netsim.Impairment{Loss: 0.2}, links), 16*time.Second)
		},
	},
	{
		Name:      "packet_delay",
		Invariant: "When a region's round trips take 300 ms longer and its packets are reordered, all regions keep serving.",
		Limits:    slowNetworkLimits,
		Run: func(s *runner.ScenarioContext) {
			region := s.RandomStandbyRegion()
			delay := netsim.Impairment{Delay: 150 * time.Millisecond, Jitter: 100 * time.Millisecond}
			s.During(impairLinks(s, "delay the packets of "+region, delay, borderLinks(region, netsim.Any)), 12*time.Second)
		},
	},
	{
		Name:      "packet_duplication",
		Invariant: "When packets arrive twice and out of order, no operation fails.",
		Limits:    runner.Limits{NoFailures: true, NoUnknown: true, MaxUnavailability: 4 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			duplication, allLinks := netsim.Impairment{Duplicate: 0.3, Jitter: 2 * time.Millisecond}, []netsim.Link{{}}
			s.During(impairLinks(s, "duplicate packets", duplication, allLinks), 6*time.Second)
		},
	},
	{
		Name:      "api_link_cut",
		Invariant: "When clients cannot reach one node, they use the region's other node.",
		Limits:    runner.Limits{NoFailures: true, MaxUnavailability: 8 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			n := s.RandomNode()
			link := netsim.Link{From: runner.ClientHost(n.Region()), To: n.Name(), Service: netsim.API}
			s.During(cutLinks(s, "the clients from "+n.Name(), netsim.Bidirectional(link)), 12*time.Second)
		},
	},
	{
		Name:      "flapping_link",
		Invariant: "When a region's links fail and return every second, the cluster recovers afterwards.",
		Limits:    runner.Limits{RecoveryTime: 20 * time.Second},
		Run: func(s *runner.ScenarioContext) {
			region := s.RandomStandbyRegion()
			for range 5 {
				fault := cutLinks(s, "all links of "+region, borderLinks(region, netsim.Any))
				fault.UnavailableRegions = []string{region}
				s.During(fault, time.Second)
				s.Sleep(time.Second)
			}
		},
	},
}

// impairLinks returns a fault that drops, delays or duplicates the packets on the given links.
func impairLinks(s *runner.ScenarioContext, name string, impairment netsim.Impairment, links []netsim.Link) runner.Fault {
	var active *netsim.ActiveFault
	return runner.Fault{
		Name: name,
		Inject: func(context.Context) error {
			active = s.Network.Impair(impairment, links...)
			return nil
		},
		Proof: func(context.Context) (string, error) {
			if active.Affected() == 0 {
				return "", errors.New("no packet was affected")
			}
			return fmt.Sprint("affected packets: ", active.Affected()), nil
		},
		Heal: func(context.Context) error {
			active.Heal()
			return nil
		},
	}
}

// cutLinks returns a fault that drops all packets on the given links.
func cutLinks(s *runner.ScenarioContext, description string, links []netsim.Link) runner.Fault {
	return impairLinks(s, "cut "+description, netsim.Impairment{Cut: true}, links)
}

// cutRegion returns a fault that drops all packets on the given links of a region, such as its links to the database.
// The runner measures the failover time only on keys whose home node is in that region. Other keys need no failover,
// so an operation on such a key would succeed at once and make the failover look too fast.
func cutRegion(s *runner.ScenarioContext, description, region string, links []netsim.Link) runner.Fault {
	fault := cutLinks(s, description+" of "+region, links)
	fault.Affects = s.HomedAt(s.NodesIn(region)...)
	return fault
}

// borderLinks returns the links of one service between a region and all other regions, in both directions.
func borderLinks(region string, service netsim.Service) []netsim.Link {
	return netsim.Bidirectional(netsim.Link{From: region, To: netsim.Except(region), Service: service})
}

// primaryLinks returns the database links between the primary and the given hosts, in both directions.
func primaryLinks(hosts ...string) (links []netsim.Link) {
	for _, host := range hosts {
		links = append(links, netsim.Link{From: runner.PrimaryHost, To: host, Service: netsim.Database})
	}
	return netsim.Bidirectional(links...)
}
