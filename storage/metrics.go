package storage

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	batchSize, commit prometheus.Histogram
	waiting           prometheus.Gauge
	failures, lookUps *prometheus.CounterVec
	negative          prometheus.Counter

	changed, noOp, replayed, refused, failed, unknown prometheus.Counter // writes, by outcome
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	f := promauto.With(registerer)
	writes := f.NewCounterVec(prometheus.CounterOpts{
		Name: "likewise_storage_writes_total",
		Help: "Writes by outcome. Many noop or replayed writes mean that clients repeat requests. Unknown means that the database was lost during a commit.",
	}, []string{"outcome"}).WithLabelValues
	return &metrics{
		changed: writes("changed"), noOp: writes("noop"), replayed: writes("replayed"), refused: writes("refused"), failed: writes("failed"), unknown: writes("unknown"),
		batchSize: f.NewHistogram(prometheus.HistogramOpts{
			Name: "likewise_storage_batch_writes", Buckets: prometheus.ExponentialBuckets(1, 2, 11),
			Help: "Writes per transaction. A high value means that many writes arrive during one commit.",
		}),
		commit: f.NewHistogram(prometheus.HistogramOpts{
			Name: "likewise_storage_commit_seconds", Buckets: prometheus.ExponentialBuckets(0.0005, 2, 14),
			Help: "Duration of committed transactions. A high value means a slow disk, a distant database, or slots that other nodes have locked.",
		}),
		waiting: f.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_storage_waiting_writes", Help: "Writes that wait for a transaction. A high value means that writes arrive faster than the database commits them.",
		}),
		failures: f.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_storage_attempt_failures_total",
			Help: "Failed transactions by class: restart (a conflict), outage (database or lock unavailable), broken (a statement was refused), unknown (the outcome is looked up).",
		}, []string{"class"}),
		lookUps: f.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_storage_lookups_total", Help: "Look-ups of transactions with an unknown outcome, by result.",
		}, []string{"found"}),
		negative: f.NewCounter(prometheus.CounterOpts{
			Name: "likewise_storage_refused_negatives_total",
			Help: "Transactions that the database refused because a count would have fallen below zero. Any value above 0 means that a count was wrong.",
		}),
	}
}

// outcomeOf returns the counter for a write's reply.
func (m *metrics) outcomeOf(v reply) prometheus.Counter {
	switch {
	case errors.Is(v.err, ErrOutcomeUnknown):
		return m.unknown
	case v.err != nil:
		return m.refused
	case v.shard != nil:
		return m.changed
	case v.result.Changed:
		return m.replayed
	default:
		return m.noOp
	}
}

// watchHeat registers the metrics of hot videos and slots. They have no label for the video, because there are too many videos.
func watchHeat(registerer prometheus.Registerer, h *hotDetector) {
	f := promauto.With(registerer)
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_storage_hot_videos",
		Help: "Videos whose commits overlap at this node. Each is counted in up to 256 shards, which makes its count reads slower.",
	}, func() float64 {
		hot, _ := h.hottest(time.Now())
		return float64(hot)
	})
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_storage_hottest_video_changes_per_second",
		Help: "Changes of this node's busiest video in the last second.",
	}, func() float64 {
		_, most := h.hottest(time.Now())
		return most
	})
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_storage_slot_skew_ratio",
		Help: "Changes of this node's busiest slot in the last second, divided by the mean of its slots. A value well above 3 under load means that a few users write again and again.",
	}, func() float64 { return h.skew(time.Now()) })
}
