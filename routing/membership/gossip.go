package membership

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/routing"
)

// Gossip keeps a node's map current by gossiping with the other nodes.
// All methods are safe for concurrent use.
type Gossip struct {
	cfg       GossipConfig
	log       *zap.Logger
	metrics   *metrics
	testHooks testHooks

	bound chan struct{} // closed when addr is set
	addr  string

	// mu serializes calls of [Gossip.update]. Never call memberlist while holding mu: memberlist's callbacks take
	// mu while they hold memberlist's lock, and the opposite lock order could deadlock.
	mu     sync.Mutex
	latest atomic.Pointer[snapshot]
}

// NewGossip validates cfg and returns a Gossip whose map contains only this node. It starts nothing.
func NewGossip(cfg GossipConfig) (*Gossip, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("gossip configuration: %w", err)
	}

	cfg = cfg.withDefaults()
	g := &Gossip{cfg: cfg, log: cfg.Log, metrics: newMetrics(cfg.Registerer), bound: make(chan struct{})}

	first := &snapshot{state: newState(cfg.Self, cfg.Initial), replaced: make(chan struct{})}
	first.routes = routing.NewMap(first.topology, first.nodes())
	g.metrics.observe(first)
	g.latest.Store(first)

	return g, nil
}

// Run binds the gossip address, joins the seeds and gossips until ctx ends. Then it leaves the
// cluster within a bounded time and returns nil. Call it once.
//
// In its first seconds, Run may return a [NameTakenError], a [SeedsRefusedError] or a
// [TopologyConflictError]. The node must then stop.
func (g *Gossip) Run(ctx context.Context) error {
	c, err := newCluster(g)
	if err != nil {
		return fmt.Errorf("starting gossip on %s: %w", g.cfg.BindAddr, err)
	}
	g.addr = c.addr.String()
	close(g.bound)

	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return g.joinSeeds(ctx, c) })
	group.Go(func() error { return g.admit(ctx, c) })
	group.Go(func() error {
		g.followTopology(ctx)
		return nil
	})
	group.Go(func() error {
		g.publishEntry(ctx, c)
		return g.stop(c)
	})
	return group.Wait()
}

// stop announces the state Leaving, leaves memberlist and closes the sockets.
// A failed broadcast is not an error, because the other nodes' failure detectors notice the exit.
func (g *Gossip) stop(c *cluster) error {
	g.SetState(routing.Leaving)
	if s := g.latest.Load(); s.entryChanged() {
		g.sendEntry(c, s.self.entry)
	}

	s := g.latest.Load()
	err := s.sendErr
	// Send no leave message if another process has the same name and incarnation as this node. The message
	// identifies a process only by name and incarnation, so the other nodes would mark the other process as dead
	// too.
	if s.duplicate == nil {
		err = errors.Join(err, c.leave())
	}
	if err != nil {
		g.log.Info("left the cluster without notifying all nodes", zap.Error(err))
	}

	if err := c.shutdown(); err != nil {
		return fmt.Errorf("stopping gossip: %w", err)
	}
	return nil
}

// Map returns the current map. It never blocks.
func (g *Gossip) Map() *routing.Map { return g.latest.Load().routes }

// Refresh returns a routing map whose topology epoch is at least the given epoch. Call it when another node reports
// that epoch. If the current map has a lower epoch, Refresh waits until the database returns a recent enough
// topology, or until ctx ends. Concurrent callers share one database read.
func (g *Gossip) Refresh(ctx context.Context, epoch int64) (*routing.Map, error) {
	if epoch > g.latest.Load().highestEpoch {
		g.update(func(s *state) { s.highestEpoch = max(s.highestEpoch, epoch) })
	}

	s, err := g.await(ctx, func(s *snapshot) bool { return s.topology.Epoch >= epoch })
	if err != nil {
		return nil, fmt.Errorf("waiting for topology epoch %d: %w", epoch, err)
	}
	return s.routes, nil
}

// Addr returns the IP:port at which other nodes reach this node's gossip. It waits until Run has bound the port.
func (g *Gossip) Addr(ctx context.Context) (string, error) {
	select {
	case <-g.bound:
		return g.addr, nil
	case <-ctx.Done():
		return "", fmt.Errorf("waiting for the gossip address: %w", context.Cause(ctx))
	}
}

// SetState sets this node's state to Joining, Ready or Leaving, and panics for any other state.
// This node's map has the new state when SetState returns. The broadcast happens in the background.
func (g *Gossip) SetState(to routing.State) {
	if to > routing.Leaving {
		panic("membership: a node cannot set its state to " + to.String()) //nolint:forbidigo // callers pass one of three constants
	}

	g.update(func(s *state) { s.self.State = to })
}

// Leave sets this node's state to Leaving, so that other nodes stop routing to it. Leave waits until
// memberlist has sent the broadcast often enough for it to spread, or until no other node is left.
// It returns an error if ctx ends first, or if the broadcast takes more than 2 s.
//
// To shut a node down gracefully: call Leave, stop accepting RPCs, finish the RPCs in flight, and cancel Run's
// context.
func (g *Gossip) Leave(ctx context.Context) error {
	g.SetState(routing.Leaving)

	s, err := g.await(ctx, func(s *snapshot) bool {
		return !s.announced || s.sent.State == routing.Leaving || len(s.liveOthers()) == 0
	})
	if err == nil {
		err = s.sendErr
	}
	if err != nil {
		return fmt.Errorf("announcing that the node leaves: %w", err)
	}
	return nil
}
