package demo

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// forwardedMetric counts the calls that a node sent to another, by outcome.
const forwardedMetric = "likewise_regions_forwarded_total"

// scrapeTimeout bounds reading one node's metrics.
const scrapeTimeout = 5 * time.Second

// forwarded sums, over all nodes, the calls that were served by another node
// than the one that was asked.
func (s *stage) forwarded(ctx context.Context) (int64, error) {
	var sum float64
	err := s.scrapeAll(ctx, func(metrics string) { sum += sumSamples(metrics, forwardedMetric, `outcome="served"`) })
	return int64(sum), err
}

// ProjectionLag is the highest lag of a node's projector while traffic ran, sampled
// once a second. Both values are 0 with synchronous counting.
type ProjectionLag struct {
	Changes int64   `json:"max_changes"`
	Seconds float64 `json:"max_seconds"`
}

// watchProjection samples the projection's lag until ctx ends.
func (p *show) watchProjection(ctx context.Context) {
	for pause(ctx, time.Second); ctx.Err() == nil; pause(ctx, time.Second) {
		_ = p.scrapeAll(ctx, func(metrics string) { // a killed node costs one sample
			p.lag.Changes = max(p.lag.Changes, int64(sumSamples(metrics, "likewise_projection_lag_changes", "")))
			p.lag.Seconds = max(p.lag.Seconds, rounded(sumSamples(metrics, "likewise_projection_lag_seconds", "")))
		})
	}
}

// scrapeAll calls read with the metrics of each node.
func (s *stage) scrapeAll(ctx context.Context, read func(metrics string)) error {
	for _, region := range s.regions() {
		for _, addr := range region.OpsAddrs {
			metrics, err := scrape(ctx, s.client, addr)
			if err != nil {
				return fmt.Errorf("reading the metrics of %s: %w", addr, err)
			}
			read(string(metrics))
		}
	}
	return nil
}

func scrape(ctx context.Context, client *http.Client, addr string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, scrapeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/metrics", http.NoBody)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %s", resp.Status)
	}
	return io.ReadAll(resp.Body)
}

// sumSamples adds the samples of a metric that have a label, from the Prometheus text format.
func sumSamples(metrics, name, label string) (sum float64) {
	for line := range strings.Lines(metrics) {
		if (strings.HasPrefix(line, name+"{") || strings.HasPrefix(line, name+" ")) && strings.Contains(line, label) {
			value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndex(line, " ")+1:]), 64) // a node writes only numbers
			sum += value
		}
	}
	return sum
}
