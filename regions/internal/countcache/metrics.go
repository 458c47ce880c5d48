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
	refreshes prometheus.Counter
	age       *prometheus.HistogramVec
	saturated prometheus.Counter

	// These metric series are stored here to save a lookup by label for each video that a call reads.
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
		refreshes: factory.NewCounter(prometheus.CounterOpts{
			Name: "likewise_regions_count_refreshes_total",
			Help: "Cached reads that asked for a background refresh. A high rate is normal when clients watch many videos.",
		}),
		age: factory.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "likewise_regions_counts_age_seconds",
			Help:    "Age of the returned counts on the database's clock, by source. High: queries are slow or fail, or the follower lags.",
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
