package countcache

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"likewise/storage"
)

// answer says how the cache answered the read of one video. It is a label of the metrics.
type answer string

const (
	answerHit   answer = "hit"   // fresh counts from the cache
	answerMiss  answer = "miss"  // fresh counts after a load
	answerStale answer = "stale" // counts that are older than Config.MaxAge
	answerError answer = "error" // no counts
)

type metrics struct {
	reads     *prometheus.CounterVec
	queries   *prometheus.CounterVec
	polls     *prometheus.CounterVec
	following prometheus.Gauge
	age       *prometheus.HistogramVec
	saturated prometheus.Counter

	// These metric series are stored here to save a lookup by label in each call.
	defaultHits bySource[prometheus.Counter]
	ages        bySource[prometheus.Observer]
}

func newMetrics(registerer prometheus.Registerer) metrics {
	factory := promauto.With(registerer)
	m := metrics{
		reads: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_regions_counts_total",
			Help: "Count reads by answer (hit, miss, stale, error), by source (follower, primary) " +
				"and by the caller's bound (default, age, token). " +
				"Many misses: the cache is too small. Many reads from the primary: the follower is down, or lags more than callers allow.",
		}, []string{"answer", "source", "bound"}),
		queries: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_regions_count_loads_total",
			Help: "Database queries for the counts of one or more videos, by source and outcome. Many errors: the cached counts are becoming stale.",
		}, []string{"source", "outcome"}),
		polls: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_regions_count_polls_total",
			Help: "Polls of the change log by outcome (ok, gap, behind, error). After a gap, the node loads all cached counts again.",
		}, []string{"outcome"}),
		following: factory.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_regions_counts_following_log",
			Help: "1 if the change log kept the cached counts current at the last poll. " +
				"0: cached counts expire, because the write rate is too high, the follower lags, or polls fail.",
		}),
		age: factory.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "likewise_regions_counts_age_seconds",
			Help:    "Age of the oldest count of each read, by source. High: queries are slow or fail, or the follower lags.",
			Buckets: []float64{.01, .05, .1, .2, .3, .5, .7, 1, 1.5, 2, 3, 4, 5, 6, 8, 10, 30, 60},
		}, []string{"source"}),
		saturated: factory.NewCounter(prometheus.CounterOpts{
			Name: "likewise_regions_counts_saturated_total",
			Help: "Counts returned as 2^63-1 because the sum of the counter shards overflowed. " +
				"Any increase means a corrupt counter shard: verify the video.",
		}),
	}

	for _, source := range []storage.Source{storage.Follower, storage.Primary} {
		m.defaultHits[source] = m.reads.WithLabelValues(string(answerHit), source.String(), Freshness{}.label())
		m.ages[source] = m.age.WithLabelValues(source.String())
	}
	return m
}

// recordReads records the finished reads of one call. A page of cache hits updates each metric only once.
func (c *Cache) recordReads(req request, reads ...read) {
	var defaultHits bySource[float64]
	var oldest bySource[*view]

	for i := range reads {
		r := &reads[i]
		from := r.view.Source

		switch {
		case r.answer == answerError:
			c.metrics.reads.WithLabelValues(string(r.answer), "none", req.label()).Inc()
			continue
		case r.answer == answerHit && !req.HasBound():
			defaultHits[from]++
		default:
			c.metrics.reads.WithLabelValues(string(r.answer), from.String(), req.label()).Inc()
		}

		if oldest[from] == nil || r.view.AsOf.Before(oldest[from].AsOf) {
			oldest[from] = &r.view
		}
		if r.view.saturated {
			c.metrics.saturated.Inc()
		}
	}

	for from, v := range oldest {
		if v != nil {
			c.metrics.defaultHits[from].Add(defaultHits[from])
			c.metrics.ages[from].Observe(max(0, c.clock.Now().Sub(v.AsOf)).Seconds())
		}
	}
}
