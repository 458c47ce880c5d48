package routing

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
)

// AloneConfig says which node runs alone.
type AloneConfig struct {
	// Self is the node. Name and Region are required.
	Self Node

	// Topology reads the topology from the database. It is called every few
	// seconds. Required.
	Topology func(context.Context) (Topology, error)

	// Initial is the topology that the node starts with. Required.
	Initial Topology

	// Log gets what an operator should know. Default: nothing.
	Log *zap.Logger

	// Registerer gets the metrics of reads. Default: none.
	Registerer prometheus.Registerer
}

// Alone is the map of a node without gossip: whatever the topology, the node is
// the home node of every slot. All methods are safe for concurrent use.
type Alone struct {
	self      Node
	reads     topologyReader
	lookAfter time.Duration // the constant, but for tests
	latest    atomic.Pointer[Map]
}

// NewAlone returns an Alone that goes by the initial topology. It starts nothing.
func NewAlone(cfg AloneConfig) (*Alone, error) {
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	failed := newReadsFailed()
	if cfg.Registerer != nil {
		if err := cfg.Registerer.Register(failed); err != nil {
			return nil, fmt.Errorf("registering the metric of topology reads: %w", err)
		}
	}
	a := &Alone{
		self:      cfg.Self,
		reads:     topologyReader{read: cfg.Topology, log: cfg.Log, failed: failed},
		lookAfter: lookAfter,
	}
	a.latest.Store(SingleNode(cfg.Initial, cfg.Self))
	return a, nil
}

// Map returns the newest map. It never blocks.
func (a *Alone) Map() *Map { return a.latest.Load() }

// Run follows the topology until ctx ends, and then returns nil. Call it once.
func (a *Alone) Run(ctx context.Context) error {
	for wait(ctx, jittered(a.lookAfter)) {
		a.reads.once(ctx, a.adopt)
	}
	return nil
}

// adopt swaps in a topology that differs. Only Run calls it.
func (a *Alone) adopt(t Topology) error {
	if t.hash != a.Map().Topology().hash {
		a.latest.Store(SingleNode(t, a.self))
		logChange(a.reads.log, t)
	}
	return nil
}
