package membership

import (
	"context"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"likewise/routing"
)

// announceTimeout is how long a node waits for memberlist to broadcast that the node's state is Leaving. That is
// ample: memberlist gossips every 200 ms, and a broadcast takes at most four such rounds.
const announceTimeout = 2 * time.Second

// snapshot holds this node's knowledge of the cluster at one moment, and the routing map built from that
// knowledge. A snapshot is immutable, so readers need no lock.
type snapshot struct {
	state
	routes   *routing.Map
	replaced chan struct{} // closed when a newer snapshot is published
}

// update copies the current state, calls the function change on the copy, and stores the result as the latest
// snapshot.
func (g *Gossip) update(change func(*state)) {
	g.mu.Lock()
	defer g.mu.Unlock()

	old := g.latest.Load()
	next := &snapshot{state: old.state, routes: old.routes, replaced: make(chan struct{})}
	next.others = maps.Clone(old.others)
	change(&next.state)

	// Keep the old routing map unless the nodes or the topology changed. A map caches each slot's route, and a new
	// map would have to compute all routes again.
	if nodes := next.nodes(); !slices.Equal(nodes, old.routes.Nodes()) || next.topology.Hash() != old.topology.Hash() {
		next.routes = routing.NewMap(next.topology, nodes)
	}

	if next.topology.Primary != old.topology.Primary {
		g.metrics.topologyConflicts.Reset() // removes the series of the previous primary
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
			g.log.Error("a node uses another primary; configure all nodes with the same database",
				zap.String("peer_node", m.name),
				zap.String("peer", m.PeerAddr),
				zap.String("own_primary", next.topology.Primary.Server))
		}
	}
}

// entryChanged reports whether this node's gossip metadata (its entry) has changed since it was last passed to
// memberlist. It is always false until the startup checks allow the node to publish its metadata.
func (s *snapshot) entryChanged() bool { return s.announced && s.self.entry != s.sent }

// publishEntry runs until ctx ends. Whenever this node's gossip metadata (its entry) changes, publishEntry passes
// the new metadata to memberlist for broadcast.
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
		// Queue the broadcast without waiting for it. Use a timeout of 1 ns, because 0 would mean no timeout. The
		// timeout error is harmless: memberlist still sends the queued broadcast.
		_ = c.setMetadata(e.encode(), time.Nanosecond)
	}

	g.update(func(s *state) {
		s.sent = e
		s.sendErr = err
	})
}
