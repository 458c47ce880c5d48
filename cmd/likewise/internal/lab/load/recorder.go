package load

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// The histogram keeps three significant digits, and records a longer latency as maxLatency.
const (
	significantDigits = 3
	maxLatency        = 30 * time.Minute
)

// Latency holds percentiles of the calls' durations, accurate to 0.1 %. Without calls, all fields are zero.
type Latency struct {
	P50, P90, P99, P999, Max time.Duration
}

// recorder counts the outcomes and latencies of calls. It is safe for concurrent use.
type recorder struct {
	mu        sync.Mutex
	counts    Result
	latencies *hdrhistogram.Histogram
}

func newRecorder() *recorder {
	return &recorder{latencies: hdrhistogram.New(1, maxLatency.Nanoseconds(), significantDigits)}
}

func (r *recorder) addSuccess(latency time.Duration) { r.addTimed(&r.counts.Succeeded, latency) }

func (r *recorder) addUnsent(waited time.Duration) { r.addTimed(&r.counts.Unsent, waited) }

func (r *recorder) addTimed(counter *int64, latency time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*counter++
	_ = r.latencies.RecordValue(min(latency, maxLatency).Nanoseconds()) // the value is in range
}

func (r *recorder) addRefusal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts.Refused++
}

func (r *recorder) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts = Result{}
	r.latencies.Reset()
}

// result returns the counts and latencies since the last reset.
func (r *recorder) result() Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	percentile := func(p float64) time.Duration { return time.Duration(r.latencies.ValueAtPercentile(p)) }
	result := r.counts
	result.Latency = Latency{
		P50: percentile(50), P90: percentile(90), P99: percentile(99), P999: percentile(99.9), Max: time.Duration(r.latencies.Max()),
	}
	return result
}
