package counts

import (
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type followerMetrics struct {
	states                    map[FollowerState]prometheus.Gauge
	answered, refused, failed prometheus.Counter
}

func newFollowerMetrics(registerer prometheus.Registerer, lag func() (time.Duration, bool)) *followerMetrics {
	factory := promauto.With(registerer)
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_storage_follower_lag_seconds",
		Help: "How far this region's follower is behind the primary's clock; NaN until known. High: replay is paused or slow, " +
			"the region is partitioned, or the primary is down.",
	}, func() float64 {
		if lag, known := lag(); known {
			return lag.Seconds()
		}
		return math.NaN()
	})

	states := factory.NewGaugeVec(prometheus.GaugeOpts{
		Name: "likewise_storage_follower_state",
		Help: "1 for the current state of this region's follower. In states other than up and lagging, " +
			"counts come from the primary, or grow older (paused).",
	}, []string{"state"})
	reads := factory.NewCounterVec(prometheus.CounterOpts{
		Name: "likewise_storage_follower_reads_total",
		Help: "Reads from this region's follower by outcome. " +
			"Many failed or refused reads mean that the follower is unusable; its state and the log say why.",
	}, []string{"outcome"})

	m := &followerMetrics{
		states:   map[FollowerState]prometheus.Gauge{},
		answered: reads.WithLabelValues("answered"),
		refused:  reads.WithLabelValues("refused"),
		failed:   reads.WithLabelValues("failed"),
	}
	for state := FollowerUp; state <= FollowerClockAhead; state++ {
		m.states[state] = states.WithLabelValues(state.String())
	}
	return m
}

func (m *followerMetrics) setState(current FollowerState) {
	for state, gauge := range m.states {
		if state == current {
			gauge.Set(1)
		} else {
			gauge.Set(0)
		}
	}
}
