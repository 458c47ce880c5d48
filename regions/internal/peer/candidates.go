package peer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"likewise/regions/internal/rpc"
	"likewise/routing"
	"likewise/storage"
)

const (
	// A write stops trying a region after maxUnavailablePerRegion nodes there have reported that their database
	// is unavailable. It stops trying all peers after maxUnavailable such reports in total.
	maxUnavailablePerRegion = 2
	maxUnavailable          = 5

	// maxUnanswered is the number of unanswered attempts at peers after which the local node serves the call
	// itself. Without this limit, a call in an isolated region would use up its time on unreachable peers.
	maxUnanswered = 2

	// refreshTimeout limits the wait for a newer topology. After it, the call continues with its old map.
	refreshTimeout = 500 * time.Millisecond
)

var errRefreshTimeout = fmt.Errorf("%w: reading the topology took too long", context.DeadlineExceeded)

// candidates chooses the nodes that one call tries. Each choice depends on how the earlier attempts failed.
type candidates struct {
	router *Router
	slot   routing.Slot
	routes *routing.Map

	tried       []string         // names of nodes
	unavailable []routing.Region // the region of each tried node whose database was unavailable
	unanswered  int              // the number of tried nodes that did not answer
	refreshed   bool             // the call has reloaded the topology
}

func (r *Router) candidates(routes *routing.Map, slot routing.Slot) *candidates {
	return &candidates{router: r, slot: slot, routes: routes}
}

// next returns the node for the next attempt, or false if no candidate remains.
func (c *candidates) next() (routing.Node, bool) {
	node, ok := c.choose()
	if ok {
		c.tried = append(c.tried, node.Name)
	}
	return node, ok
}

// choose returns the first eligible node of the slot's route. It falls back to the local node if no node of the
// route is eligible, or if maxUnanswered peers have not answered.
func (c *candidates) choose() (routing.Node, bool) {
	self := c.router.self
	if c.unanswered >= maxUnanswered && c.selfEligible() {
		return self, true
	}

	for _, node := range c.routes.Route(c.slot) {
		if c.eligible(node) {
			return node, true
		}
	}

	// As a last resort, the local node is tried even if its database seems to be down.
	lastResort := !c.hasTried(self) && !c.regionUnavailable(self.Region)
	return self, c.selfEligible() || lastResort
}

func (c *candidates) eligible(node routing.Node) bool {
	if node.Name == c.router.self.Name {
		return c.selfEligible()
	}
	if c.hasTried(node) || c.regionUnavailable(node.Region) || len(c.unavailable) >= maxUnavailable {
		return false
	}
	return c.router.client != nil && !c.router.health.isDown(node)
}

func (c *candidates) selfEligible() bool {
	return !c.hasTried(c.router.self) && !c.router.deps.DatabaseDown()
}

func (c *candidates) hasTried(node routing.Node) bool { return slices.Contains(c.tried, node.Name) }

func (c *candidates) regionUnavailable(region routing.Region) bool {
	nodes := 0
	for _, other := range c.unavailable {
		if other == region {
			nodes++
		}
	}
	return nodes >= maxUnavailablePerRegion
}

// failover records that a node has rejected a write, and reports whether the write should go to another node.
// The write moves on only if the node's database is unavailable, and the write has attempts left.
func (c *candidates) failover(node routing.Node, rejection error) bool {
	if _, unavailable := errors.AsType[*storage.UnavailableError](rejection); !unavailable {
		return false
	}

	c.unavailable = append(c.unavailable, node.Region)
	return len(c.unavailable) < maxUnavailable || c.selfEligible()
}

// recordFailure updates the candidates after the latest attempt has failed with err.
func (c *candidates) recordFailure(ctx context.Context, err error) {
	if isUnanswered(err) {
		c.unanswered++
	}
	if stale, ok := errors.AsType[*rpc.StaleMapError](err); ok {
		c.refresh(ctx, stale.Epoch)
	}
}

// refresh reloads the topology, at most once for each call.
func (c *candidates) refresh(ctx context.Context, epoch int64) {
	source, ok := c.router.deps.Routes.(refresher)
	if !ok || c.refreshed {
		return
	}
	c.refreshed = true

	ctx, cancel := context.WithTimeoutCause(ctx, refreshTimeout, errRefreshTimeout)
	defer cancel()

	routes, err := source.Refresh(ctx, epoch)
	if err != nil {
		return // the call continues with its old map
	}
	c.routes = routes

	// The last peer rejected the call only because this node's topology was outdated. Remove that peer from
	// c.tried, so that the call can try it again with the new topology.
	c.tried = c.tried[:len(c.tried)-1]
}
