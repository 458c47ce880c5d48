package workload

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Stats holds the number of acknowledged Sets and the latencies of successful operations.
// The latency of a Set includes its retries.
type Stats struct {
	Acknowledged              int64
	SetP50, SetP99, CountsP99 time.Duration
}

// Stats returns the statistics since the workload started.
func (w *Workload) Stats() Stats {
	w.meter.mu.Lock()
	defer w.meter.mu.Unlock()
	return w.meter.total.stats()
}

// RecentStats returns the statistics since the previous call of RecentStats.
func (w *Workload) RecentStats() Stats {
	w.meter.mu.Lock()
	defer w.meter.mu.Unlock()

	stats := w.meter.recent.stats()
	w.meter.recent = newLatencies()
	return stats
}

// maxLatency is the largest latency that a histogram holds. The meter records a longer latency as maxLatency.
const maxLatency = time.Minute

// These constants are the indexes of the two histograms in a [latencies] array.
const (
	setLatency = iota
	countReadLatency
)

// latencies holds one histogram for Sets and one for count reads, in microseconds.
type latencies [2]*hdrhistogram.Histogram

func newLatencies() latencies {
	return latencies{hdrhistogram.New(1, maxLatency.Microseconds(), 3), hdrhistogram.New(1, maxLatency.Microseconds(), 3)}
}

func (l latencies) stats() Stats {
	percentile := func(histogram int, p float64) time.Duration {
		return time.Duration(l[histogram].ValueAtQuantile(p)) * time.Microsecond
	}

	return Stats{
		Acknowledged: l[setLatency].TotalCount(),
		SetP50:       percentile(setLatency, 50),
		SetP99:       percentile(setLatency, 99),
		CountsP99:    percentile(countReadLatency, 99),
	}
}

type meter struct {
	mu            sync.Mutex
	total, recent latencies // guarded by mu
}

func newMeter() *meter { return &meter{total: newLatencies(), recent: newLatencies()} }

func (m *meter) record(histogram int, latency time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, l := range []latencies{m.total, m.recent} {
		_ = l[histogram].RecordValue(min(latency, maxLatency).Microseconds()) // fails only for a value out of range
	}
}
