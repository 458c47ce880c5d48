package membership

import (
	"cmp"
	"context"
	"time"

	"go.uber.org/zap"
)

const (
	// admissionPeriod is how long a starting node checks whether another process has its name or uses a different
	// database. The period is long enough for memberlist to detect a crashed process, and for a dozen starting
	// nodes to find each other.
	admissionPeriod = 8 * time.Second
	// admissionInterval is how often a starting node repeats its checks for a duplicate name or a different
	// database.
	admissionInterval = 100 * time.Millisecond
	// discoveryDelay is how long a starting node waits after it finds the first other member, before it treats its
	// member list as complete. memberlist reports members one by one, so a process with the same name as this node
	// may be reported later than the first member.
	discoveryDelay = 500 * time.Millisecond
)

// admit runs the startup checks. For admissionPeriod, it looks for another process that has this node's name or
// uses a different database. If this node must stop because of such a conflict, admit returns a NameTakenError or
// a TopologyConflictError. Once the node has found other members and no conflict, admit lets the node publish its
// gossip metadata, so that other nodes can route to it before the period ends.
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

// finishAdmission ends the startup checks and marks this node as admitted.
//
// If some nodes use a different database, finishAdmission first compares that group with the group that uses this
// node's database. The group with more admitted nodes wins. Ties go to the larger group, then to the lower
// topology hash, so both groups choose the same winner. If this node's group loses, finishAdmission returns a
// TopologyConflictError and does not admit the node.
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
		// Process d has the same name and incarnation as this node, so the incarnation cannot show which started
		// first. d keeps the name if it has passed its startup checks (Admitted). Otherwise, if only one of the
		// two has published its gossip metadata, that process keeps the name. Otherwise the lower address keeps
		// it.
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
