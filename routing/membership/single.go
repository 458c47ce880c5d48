package membership

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"likewise/routing"
)

// SingleConfig configures a [Single].
type SingleConfig struct {
	// Self is this node. It needs a Name and a Region.
	Self routing.Node

	// Topology reads the topology from the database. The node calls it about every 2 s. Required.
	Topology func(context.Context) (routing.Topology, error)

	// Initial is the topology that the node starts with. Required.
	Initial routing.Topology

	// Log receives an entry when the topology changes, and when reads of the topology start to fail or recover.
	// Default: no logging.
	Log *zap.Logger

	// Registerer registers the metric that counts failed reads of the topology. Default: no registration.
	Registerer prometheus.Registerer
}

// Single keeps the routing map current for a node that runs alone, without gossip. Whatever the topology says, the
// map routes every slot to that node. All methods are safe for concurrent use.
type Single struct {
	self   routing.Node
	reader *topologyReader
	latest atomic.Pointer[routing.Map]
}

// NewSingle validates cfg and returns a Single with the initial topology. It starts nothing.
func NewSingle(cfg SingleConfig) (*Single, error) {
	if err := validateTopologySource(cfg.Topology, cfg.Initial); err != nil {
		return nil, fmt.Errorf("single node configuration: %w", err)
	}

	s := &Single{
		self:   cfg.Self,
		reader: newTopologyReader(cfg.Topology, cmp.Or(cfg.Log, zap.NewNop()), newReadFailures(cfg.Registerer)),
	}
	s.latest.Store(routing.SingleNode(cfg.Initial, cfg.Self))
	return s, nil
}

// Map returns the current map. It never blocks.
func (s *Single) Map() *routing.Map { return s.latest.Load() }

// Run polls the topology until ctx ends, and then returns nil. Call it once.
func (s *Single) Run(ctx context.Context) error {
	for sleep(ctx, jitter(pollInterval)) {
		s.reader.poll(ctx, s.Map().Topology(), s.adopt)
	}
	return nil
}

func (s *Single) adopt(t routing.Topology) error {
	if t.Hash() != s.Map().Topology().Hash() {
		s.latest.Store(routing.SingleNode(t, s.self))
	}
	return nil
}
