package demo

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"likewise/storage"
)

const (
	// forwardedMetric counts the calls that a node sent to another node, by outcome.
	forwardedMetric = "likewise_regions_forwarded_total"
	// scrapeTimeout bounds reading one node's metrics.
	scrapeTimeout = 5 * time.Second
)

// forwardedCalls returns the number of calls that any node has forwarded successfully.
func (e *environment) forwardedCalls(ctx context.Context) (int64, error) {
	var sum float64
	err := e.scrapeAll(ctx, func(metrics string) { sum += sumSamples(metrics, forwardedMetric, `outcome="served"`) })
	return int64(sum), err
}

// projectionLag is the highest lag of any node's projector. Both values are 0 with synchronous counting.
type projectionLag struct {
	Changes int64   `json:"max_changes"`
	Seconds float64 `json:"max_seconds"`
}

// sampleProjectionLag updates t.lag each second until ctx ends.
func (t *trafficRun) sampleProjectionLag(ctx context.Context) {
	for storage.Sleep(ctx, time.Second) {
		_ = t.scrapeAll(ctx, func(metrics string) { // the sample is skipped while a node is down
			t.lag.Changes = max(t.lag.Changes, int64(sumSamples(metrics, "likewise_projection_lag_changes", "")))
			t.lag.Seconds = max(t.lag.Seconds, roundToHundredths(sumSamples(metrics, "likewise_projection_lag_seconds", "")))
		})
	}
}

// scrapeAll calls read with the metrics of each node.
func (e *environment) scrapeAll(ctx context.Context, read func(metrics string)) error {
	for _, n := range e.cluster.Nodes() {
		metrics, err := e.scrape(ctx, n.OpsAddr())
		if err != nil {
			return fmt.Errorf("reading the metrics of %s: %w", n.Name(), err)
		}
		read(string(metrics))
	}
	return nil
}

func (e *environment) scrape(ctx context.Context, addr string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, scrapeTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/metrics", http.NoBody)
	if err != nil {
		return nil, err
	}

	resp, err := e.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %s", resp.Status)
	}
	return io.ReadAll(resp.Body)
}

// sumSamples adds up the samples that have the given name and label. metrics is in the Prometheus text format.
func sumSamples(metrics, name, label string) (sum float64) {
	for line := range strings.Lines(metrics) {
		if (strings.HasPrefix(line, name+"{") || strings.HasPrefix(line, name+" ")) && strings.Contains(line, label) {
			value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndex(line, " ")+1:]), 64) // a node writes only numbers
			sum += value
		}
	}
	return sum
}
