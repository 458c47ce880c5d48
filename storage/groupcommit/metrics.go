package groupcommit

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

type metrics struct {
	batchSize, commit prometheus.Histogram
	waiting           prometheus.Gauge
	failures, lookUps *prometheus.CounterVec
	retried, negative prometheus.Counter

	changed, noOp, replayed, refused, failed, unknown prometheus.Counter // writes, by outcome
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	factory := promauto.With(registerer)
	writes := factory.NewCounterVec(prometheus.CounterOpts{
		Name: "likewise_storage_writes_total",
		Help: "Writes by outcome. Many noop or replayed writes mean that clients repeat requests. " +
			"Unknown means that the database was lost during a commit.",
	}, []string{"outcome"}).WithLabelValues

	m := &metrics{
		changed:  writes("changed"),
		noOp:     writes("noop"),
		replayed: writes("replayed"),
		refused:  writes("refused"),
		failed:   writes("failed"),
		unknown:  writes("unknown"),

		batchSize: factory.NewHistogram(prometheus.HistogramOpts{
			Name:    "likewise_storage_batch_writes",
			Buckets: prometheus.ExponentialBuckets(1, 2, 11),
			Help:    "Writes per transaction. A high value means that many writes arrive during one commit.",
		}),
		commit: factory.NewHistogram(prometheus.HistogramOpts{
			Name:    "likewise_storage_commit_seconds",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 14),
			Help: "Duration of committed transactions. A high value means a slow disk, a distant database, " +
				"or slots that other nodes have locked.",
		}),
		waiting: factory.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_storage_waiting_writes",
			Help: "Writes that wait for a transaction. A high value means that writes arrive faster than the database commits them.",
		}),
		failures: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_storage_attempt_failures_total",
			Help: "Failed transactions by class: restart (a conflict), outage (database or lock unavailable), " +
				"broken (a statement was refused), unknown (the outcome is looked up).",
		}, []string{"class"}),
		lookUps: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "likewise_storage_lookups_total",
			Help: "Look-ups of transactions with an unknown outcome, by result.",
		}, []string{"found"}),
		retried: factory.NewCounter(prometheus.CounterOpts{
			Name: "likewise_storage_retried_writes_total",
			Help: "Writes that returned to their queue after a failed transaction. A high rate means that the database is unavailable, " +
				"or that conflicts repeat.",
		}),
		negative: factory.NewCounter(prometheus.CounterOpts{
			Name: "likewise_storage_refused_negatives_total",
			Help: "Transactions that the database refused because a count would have fallen below zero. " +
				"Any value above 0 means that a count was wrong.",
		}),
	}

	// Each series starts at 0, because rate() in Prometheus misses the event that creates a series.
	for _, class := range []sqldb.Class{sqldb.Restart, sqldb.Outage, sqldb.Broken, sqldb.Unknown} {
		m.failures.WithLabelValues(class.String())
	}
	for _, found := range []string{"applied", "not applied", "nothing"} {
		m.lookUps.WithLabelValues(found)
	}
	return m
}

// outcomeOf returns the Prometheus counter for a write's outcome: changed, no-op, replayed, refused or unknown.
func (m *metrics) outcomeOf(reply txn.Reply) prometheus.Counter {
	switch {
	case errors.Is(reply.Err, storage.ErrOutcomeUnknown):
		return m.unknown
	case reply.Err != nil:
		return m.refused
	case reply.Shard != nil:
		return m.changed
	case reply.Result.Changed:
		return m.replayed
	default:
		return m.noOp
	}
}
