package membership

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"likewise/routing"
)

type metrics struct {
	nodes             *prometheus.GaugeVec
	epoch             prometheus.Gauge
	highestEpoch      prometheus.Gauge
	nameConflicts     prometheus.Gauge
	topologyConflicts *prometheus.GaugeVec
	seedsMissing      prometheus.Gauge
	identityConflicts prometheus.Counter
	readFailures      prometheus.Counter
}

func newMetrics(r prometheus.Registerer) *metrics {
	factory := promauto.With(r)
	return &metrics{
		nodes: factory.NewGaugeVec(prometheus.GaugeOpts{
			Name: "likewise_routing_nodes",
			Help: "Nodes in this node's map, by state. Few ready nodes mean that other nodes are down, or that this node is isolated.",
		}, []string{"state"}),
		epoch: factory.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_routing_topology_epoch",
			Help: "Epoch of the topology that this node uses. A node with an old epoch sends writes to old home regions.",
		}),
		highestEpoch: factory.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_routing_topology_epoch_heard",
			Help: "Highest topology epoch that any node has reported. " +
				"If it stays above likewise_routing_topology_epoch, this node cannot read the topology.",
		}),
		nameConflicts: factory.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_routing_name_conflicts",
			Help: "Node names that more than one live process uses. If it stays above 0 for a minute, two nodes have the same name.",
		}),
		topologyConflicts: factory.NewGaugeVec(prometheus.GaugeOpts{
			Name: "likewise_routing_topology_conflicts",
			Help: "Live nodes that use another database than this node, or another copy of it. The labels name this node's primary.",
		}, []string{"identity", "server"}),
		seedsMissing: factory.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_routing_seeds_missing",
			Help: "Configured seeds that are not live members. These seeds are down or unreachable, or have another gossip key.",
		}),
		identityConflicts: factory.NewCounter(prometheus.CounterOpts{
			Name: "likewise_routing_identity_conflicts_total",
			Help: "Gossip messages that report a known name and incarnation at a second address. " +
				"The two processes got their incarnations from different databases.",
		}),
		readFailures: newReadFailures(r),
	}
}

func newReadFailures(r prometheus.Registerer) prometheus.Counter {
	return promauto.With(r).NewCounter(prometheus.CounterOpts{
		Name: "likewise_routing_topology_read_failures_total",
		Help: "Reads of the topology that failed, or returned an older epoch than another node uses. " +
			"Many failures mean that the database is unreachable.",
	})
}

func (m *metrics) observe(s *snapshot) {
	counts := map[routing.State]int{routing.Joining: 0, routing.Ready: 0, routing.Leaving: 0, routing.Dead: 0}
	for _, n := range s.routes.Nodes() {
		counts[n.State]++
	}
	for nodeState, count := range counts {
		m.nodes.WithLabelValues(nodeState.String()).Set(float64(count))
	}

	m.epoch.Set(float64(s.topology.Epoch))
	m.highestEpoch.Set(float64(s.highestEpoch))
	m.nameConflicts.Set(float64(s.nameConflicts()))

	_, disagree := s.topologyVote()
	m.topologyConflicts.WithLabelValues(s.topology.Primary.Identity, s.topology.Primary.Server).Set(float64(len(disagree)))
}
