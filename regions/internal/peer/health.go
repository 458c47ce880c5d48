package peer

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"likewise/routing"
)

const (
	probeInterval       = 250 * time.Millisecond // the pause between two rounds of probes
	maxConcurrentProbes = 16
)

// health lists the peers that did not answer this node, so that the Router can skip them. Gossip is not enough
// for that: it needs seconds to detect a dead node, and misses a peer that is unreachable only from this node.
// health is safe for concurrent use.
type health struct {
	wake      chan struct{} // tells Router.Run that a peer is down
	downCount atomic.Int64  // len(down); lets isDown skip the lock while all peers are up

	mu   sync.Mutex
	down map[string]routing.Node // guarded by mu; by address
}

func newHealth() *health {
	return &health{wake: make(chan struct{}, 1), down: make(map[string]routing.Node)}
}

func (h *health) isDown(node routing.Node) bool {
	if h.downCount.Load() == 0 {
		return false
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	_, down := h.down[node.PeerAddr]
	return down
}

func (h *health) markDown(node routing.Node) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.down[node.PeerAddr] = node
	h.downCount.Store(int64(len(h.down)))

	select {
	case h.wake <- struct{}{}:
	default:
	}
}

func (h *health) markUp(node routing.Node) {
	h.mu.Lock()
	defer h.mu.Unlock()

	delete(h.down, node.PeerAddr)
	h.downCount.Store(int64(len(h.down)))
}

func (h *health) downNodes() []routing.Node {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Values(h.down))
}

// Run probes the peers that are marked as down, until ctx ends. It sleeps while all peers are up.
func (r *Router) Run(ctx context.Context) {
	if r.client == nil {
		return
	}

	timer := time.NewTimer(probeInterval)
	defer timer.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case <-r.health.wake:
		case <-timer.C:
		}

		r.probeDownNodes(ctx)
		if r.health.downCount.Load() > 0 {
			timer.Reset(probeInterval)
		}
	}
}

// probeDownNodes probes each peer that is marked as down. It also forgets the peers that have left
// the routing map, because their addresses may never answer again.
func (r *Router) probeDownNodes(ctx context.Context) {
	nameByAddr := make(map[string]string)
	for _, node := range r.deps.Routes.Map().Nodes() {
		nameByAddr[node.PeerAddr] = node.Name
	}
	r.client.sender.retain(nameByAddr)

	var probes errgroup.Group
	probes.SetLimit(maxConcurrentProbes)
	for _, node := range r.health.downNodes() {
		probes.Go(func() error {
			left := nameByAddr[node.PeerAddr] != node.Name
			if left || r.client.probe(ctx, node) {
				r.health.markUp(node)
			}
			return nil
		})
	}
	_ = probes.Wait() // no probe returns an error
}
