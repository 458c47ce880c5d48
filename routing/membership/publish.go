package membership

import (
	"context"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"likewise/routing"
)

// announceTimeout limits the wait for the broadcast of the state Leaving.
// memberlist gossips every 200 ms and needs at most four rounds for a broadcast.
const announceTimeout = 2 * time.Second

// snapshot is a published state and its map. A snapshot is immutable, so readers need no lock.
type snapshot struct {
	state
	routes   *routing.Map
	replaced chan struct{} // closed when a newer snapshot is published
}

// update applies change to a copy of the state, and publishes the copy.
func (g *Gossip) update(change func(*state)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.latest.Load()
	next := &snapshot{state: old.state, routes: old.routes, replaced: make(chan struct{})}
	next.others = maps.Clone(old.others)
	change(&next.state)

	// A map caches its routes, so keep the old map if it is still correct.
	if nodes := next.nodes(); !slices.Equal(nodes, old.routes.Nodes()) || next.topology.Hash() != old.topology.Hash() {
		next.routes = routing.NewMap(next.topology, nodes)
	}
	g.metrics.observe(next)
	g.logNewConflicts(old, next)
	g.latest.Store(next)
	close(old.replaced)
}

// await returns the first snapshot that satisfies ok, starting with the current snapshot.
func (g *Gossip) await(ctx context.Context, ok func(*snapshot) bool) (*snapshot, error) {
	for {
		s := g.latest.Load()
		if ok(s) {
			return s, nil
		}
		select {
		case <-s.replaced:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (g *Gossip) logNewConflicts(old, next *snapshot) {
	if owner := next.nameOwner(); owner.identity != next.self.identity && owner.identity != old.nameOwner().identity {
		g.log.Error("another process uses this node's name; stop one of the processes, or rename it",
			zap.Uint64("incarnation", next.self.incarnation),
			zap.Uint64("other_incarnation", owner.incarnation),
			zap.String("peer", owner.PeerAddr))
	}
	_, known := old.topologyVote()
	_, disagree := next.topologyVote()
	for _, m := range disagree {
		if !slices.ContainsFunc(known, func(k member) bool { return k.identity == m.identity }) {
			g.log.Error("a node uses a different topology with the same epoch; configure all nodes with the same database",
				zap.String("peer_node", m.name),
				zap.String("peer", m.PeerAddr),
				zap.Int64("epoch", m.TopologyEpoch))
		}
	}
}

// entryChanged reports whether memberlist lacks the current entry of an announced node.
func (s *snapshot) entryChanged() bool { return s.announced && s.self.entry != s.sent }

// publishEntry passes each change of this node's entry to memberlist, until ctx ends.
func (g *Gossip) publishEntry(ctx context.Context, c *cluster) {
	for {
		s, err := g.await(ctx, (*snapshot).entryChanged)
		if err != nil {
			return
		}
		g.sendEntry(c, s.self.entry)
	}
}

// sendEntry queues e for broadcast. If e has the state Leaving, sendEntry also waits for the broadcast.
func (g *Gossip) sendEntry(c *cluster, e entry) {
	var err error
	if e.State == routing.Leaving {
		err = c.setMetadata(e.encode(), announceTimeout)
	} else {
		// memberlist treats a timeout of 0 as no limit. The error means only that the broadcast is still queued.
		_ = c.setMetadata(e.encode(), time.Nanosecond)
	}
	g.update(func(s *state) { s.sent, s.sendErr = e, err })
}
