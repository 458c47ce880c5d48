package membership

import (
	"cmp"
	"context"
	"time"

	"go.uber.org/zap"
)

const (
	// admissionPeriod is how long a starting node checks for conflicts. It is longer than the failure
	// detector needs to notice a crash, and longer than a dozen starting nodes need to find each other.
	admissionPeriod = 8 * time.Second
	// admissionInterval is the time between two checks for conflicts.
	admissionInterval = 100 * time.Millisecond
	// discoveryDelay is how long a starting node collects members before it relies on its member list.
	// memberlist reports members one by one, so the conflicting member may be missing at first.
	discoveryDelay = 500 * time.Millisecond
)

// admit checks a starting node for conflicts with other members, for admissionPeriod.
// It announces the node as soon as the node knows other members and has no conflict with them.
// It returns a NameTakenError or a TopologyConflictError if the node must stop.
func (g *Gossip) admit(ctx context.Context, c *cluster) error {
	var firstContact, outvotedSince time.Time
	for end := time.Now().Add(admissionPeriod); time.Now().Before(end); {
		if !sleep(ctx, admissionInterval) {
			return nil
		}
		now, s := time.Now(), g.latest.Load()
		if len(s.others) == 0 && s.duplicate == nil {
			continue
		}
		firstContact = cmp.Or(firstContact, now)
		if err := checkName(ctx, c, s); err != nil {
			return err
		}
		if agree, disagree := s.topologyVote(); countAdmitted(disagree) > countAdmitted(agree) {
			if outvotedSince = cmp.Or(outvotedSince, now); now.Sub(outvotedSince) >= discoveryDelay {
				return newTopologyConflictError(disagree[0])
			}
			continue
		}
		outvotedSince = time.Time{}
		if !s.announced && now.Sub(firstContact) >= discoveryDelay {
			g.update(func(s *state) { s.announced = true })
		}
	}
	return g.finishAdmission()
}

// finishAdmission admits the node, unless the node loses the vote on the topology. The side with more
// admitted nodes wins, then the side with more nodes, then the lower hash. Both sides reach the same result.
func (g *Gossip) finishAdmission() error {
	s := g.latest.Load()
	if agree, disagree := s.topologyVote(); len(disagree) > 0 {
		lost := cmp.Or(
			cmp.Compare(countAdmitted(disagree), countAdmitted(agree)),
			cmp.Compare(len(disagree), len(agree)),
			cmp.Compare(s.self.TopologyHash, disagree[0].TopologyHash),
		) > 0
		if lost {
			return newTopologyConflictError(disagree[0])
		}
	}
	g.update(func(s *state) { s.announced, s.self.Admitted = true, true })
	g.log.Info("admitted to the cluster", zap.Int("others", len(s.liveOthers())))
	return nil
}

func countAdmitted(members []member) (n int) {
	for _, m := range members {
		if m.Admitted {
			n++
		}
	}
	return n
}

// checkName returns a NameTakenError if a running process had this node's name first.
func checkName(ctx context.Context, c *cluster, s *snapshot) error {
	var earlier []member
	for _, m := range s.liveOthers() {
		if m.name == s.self.name && m.incarnation < s.self.incarnation {
			earlier = append(earlier, m)
		}
	}
	if d := s.duplicate; d != nil {
		// Equal incarnations do not show which process was first. An admitted process keeps the name,
		// then an announced process, then the process with the lower address.
		if d.Admitted || cmp.Or(trueFirst(d.hasEntry(), s.announced), d.gossipAddr.Compare(c.addr)) < 0 {
			earlier = append(earlier, *d)
		}
	}
	for _, m := range earlier {
		if c.isRunning(ctx, m) {
			return &NameTakenError{Name: m.name, GossipAddr: m.gossipAddr.String(), PeerAddr: m.PeerAddr}
		}
	}
	return nil
}
