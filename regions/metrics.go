package regions

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics of the front door. Labels are procedures, codes and fixed words: never
// ids of users or videos.
type metrics struct {
	hops *prometheus.CounterVec
}

func newMetrics() *metrics {
	return &metrics{
		hops: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_regions_forwarded_total",
			Help: "Calls sent to another node, by outcome: served, refused, elsewhere (surely not served there) or unknown. High unknown: a node hangs.",
		}, []string{"call", "outcome"}),
	}
}

// register adds the metrics, and two that are read when they are scraped.
func (m *metrics) register(reg prometheus.Registerer, table routes, health *peerHealth) error {
	if reg == nil {
		return nil
	}
	epoch := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_regions_map_epoch",
		Help: "Epoch of the topology that this node routes by. Lower than another node's for long: it does not hear the others.",
	}, func() float64 { return float64(table.Map().Topology().Epoch) })
	avoided := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_regions_peers_avoided",
		Help: "Nodes that are not called because they did not answer. High for long: they are down, or the network is cut.",
	}, func() float64 { return float64(health.count()) })

	var errs []error
	for _, c := range []prometheus.Collector{m.hops, epoch, avoided} {
		errs = append(errs, reg.Register(c))
	}
	return errors.Join(errs...)
}
