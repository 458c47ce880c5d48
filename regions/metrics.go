package regions

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics of the front door. Labels are procedures, codes and fixed words: never
// ids of users or videos.
type metrics struct {
	latency    *prometheus.HistogramVec
	calls      *prometheus.CounterVec
	panics     prometheus.Counter
	hops       *prometheus.CounterVec
	batchItems *prometheus.CounterVec
}

// latencyBuckets reach from a count out of the cache to a write across an ocean.
func latencyBuckets() []float64 {
	return []float64{.0001, .0003, .001, .002, .004, .008, .015, .03, .06, .1, .2, .5, 1, 2, 5}
}

func newMetrics() *metrics {
	return &metrics{
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "likewise_regions_call_seconds",
			Help:    "Time to answer a call, forwarding included. High: the database or the way to the home region is slow.",
			Buckets: latencyBuckets(),
		}, []string{"procedure"}),
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_regions_calls_total",
			Help: "Calls answered, by code. A high share of unavailable or internal: users see errors. Canceled includes calls that missed a client's own deadline of less than 0.9 s.",
		}, []string{"procedure", "code"}),
		panics: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "likewise_regions_panics_total",
			Help: "Calls that panicked. Any is a bug; the log has the stack.",
		}),
		hops: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_regions_forwarded_total",
			Help: "Calls sent to another node, by outcome: served, refused, elsewhere (surely not served there) or unknown. High unknown: a node hangs.",
		}, []string{"call", "outcome"}),
		batchItems: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_regions_batch_items_total",
			Help: "Items of batches answered, by code. A high share of unavailable: callers see holes in their batches.",
		}, []string{"procedure", "code"}),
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
	for _, c := range []prometheus.Collector{
		m.latency, m.calls, m.panics, m.hops,
		m.batchItems, epoch, avoided,
	} {
		errs = append(errs, reg.Register(c))
	}
	return errors.Join(errs...)
}

// codeOK is the label of calls that succeeded.
const codeOK = "ok"
