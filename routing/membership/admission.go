package membership

import (
	"cmp"
	"context"
	"time"

	"go.uber.org/zap"
)

const (
	// admissionPeriod is how long a starting node looks for a process with a duplicate node name or a different
	// database. In 8 s, memberlist can detect a crashed process, and a dozen starting nodes can find each other.
	admissionPeriod = 8 * time.Second
	// admissionInterval is how often a starting node repeats its checks for a duplicate name or a different
	// database.
	admissionInterval = 100 * time.Millisecond
	// discoveryDelay is how long a starting node waits for the rest of the member list after memberlist reports the
	// first other member. Without the wait, the node could miss a member with a duplicate name.
	discoveryDelay = 500 * time.Millisecond
)

// admit runs the startup checks for admissionPeriod. It returns an error if this node must stop because of a
// duplicate name (NameTakenError) or a different database (TopologyConflictError).
//
// If admit finds other members and no conflict, it lets this node publish its gossip metadata before the period
// ends. Other nodes need the metadata to route calls to this node.
func (g *Gossip) admit(ctx context.Context, c *cluster) error {
	var firstContact, outvotedSince time.Time

	for end := time.Now().Add(admissionPeriod); time.Now().Before(end); {
		if !sleep(ctx, admissionInterval) {
			return nil
		}

		now := time.Now()
		s := g.latest.Load()
		if len(s.others) == 0 && s.duplicate == nil {
			continue
		}
		firstContact = cmp.Or(firstContact, now)

		if err := checkName(ctx, c, s); err != nil {
			return err
		}

		if agree, disagree := s.topologyVote(); countAdmitted(disagree) > countAdmitted(agree) {
			outvotedSince = cmp.Or(outvotedSince, now)
			if now.Sub(outvotedSince) >= discoveryDelay {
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

// finishAdmission ends the startup checks and marks this node as admitted.
//
// If the nodes use different databases, finishAdmission returns a TopologyConflictError unless this node's database
// wins a vote. The database with more admitted nodes wins. A tie goes to the database with more nodes, and then to
// the lower topology hash or the lower checksum of the primary.
func (g *Gossip) finishAdmission() error {
	s := g.latest.Load()
	if agree, disagree := s.topologyVote(); len(disagree) > 0 {
		lost := cmp.Or(
			cmp.Compare(countAdmitted(disagree), countAdmitted(agree)),
			cmp.Compare(len(disagree), len(agree)),
			cmp.Compare(s.self.TopologyHash, disagree[0].TopologyHash),
			cmp.Compare(s.self.Primary, disagree[0].Primary),
		) > 0
		if lost {
			return newTopologyConflictError(disagree[0])
		}
	}

	g.update(func(s *state) {
		s.announced = true
		s.self.Admitted = true
	})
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

// checkName returns a NameTakenError if another process took this node's name earlier and is still running.
func checkName(ctx context.Context, c *cluster, s *snapshot) error {
	var earlier []member
	for _, m := range s.liveOthers() {
		if m.name == s.self.name && m.incarnation < s.self.incarnation {
			earlier = append(earlier, m)
		}
	}

	if d := s.duplicate; d != nil {
		// Process d has the same name and incarnation as this node, and only one of the two may keep the name. d
		// keeps it if d has passed its startup checks (Admitted). Otherwise prefer a process that has published its
		// gossip metadata, and then the lower gossip address.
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
