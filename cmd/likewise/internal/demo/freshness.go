package demo

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"golang.org/x/sync/errgroup"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
	"likewise/storage"
)

const (
	// probeInterval is the wait between two probes of one region. It lets the cached counts age.
	probeInterval = 250 * time.Millisecond
	// slowProbeInterval replaces probeInterval if the traffic has a rate limit, so that the probes add little load.
	slowProbeInterval = time.Second
	// pollInterval is the wait between two reads of a count that does not yet include the probe's write.
	pollInterval = 50 * time.Millisecond
	// probeTimeout is recorded as the delay of a count that never includes the probe's write.
	probeTimeout = 10 * time.Second
	// probeUsers is the number of users per region. Several users spread the writes over the home nodes.
	probeUsers = 16
)

// freshness is the 99th percentile of the time from a write's acknowledgement until a node's count includes the write.
// The unit is milliseconds.
type freshness struct {
	// SameRegion covers the writes that the node's own region acknowledged.
	SameRegion float64 `json:"same_region"`
	// OtherRegions covers the writes that another region acknowledged.
	OtherRegions float64 `json:"other_regions,omitzero"`
}

// sources counts the probes' reads by the source that the node reported.
type sources struct {
	Follower int64 `json:"follower"`
	Primary  int64 `json:"primary"`
}

// endpoint is the API of one node.
type endpoint struct {
	region string
	client interface {
		SetReaction(context.Context, *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error)
		GetCounts(context.Context, *likewisev1.GetCountsRequest) (*likewisev1.GetCountsResponse, error)
	}
}

// prober measures the freshness of counts as a client sees them, including the delays of caches and standbys.
// A probe likes or unlikes a video in one region, then polls every node until the node's count includes that write.
type prober struct {
	endpoints []endpoint
	interval  time.Duration
	runID     string // part of each video's name, so that each run begins with 0 likes

	mu      sync.Mutex
	regions map[string]*probeStats // guarded by mu
}

// probeStats holds the measurements of one region's nodes.
type probeStats struct {
	sameRegion, otherRegions *hdrhistogram.Histogram // in milliseconds
	sources                  sources
}

func newProber(endpoints []endpoint, interval time.Duration, runID string) *prober {
	p := &prober{endpoints: endpoints, interval: interval, runID: runID, regions: make(map[string]*probeStats)}
	for _, node := range endpoints {
		p.regions[node.region] = &probeStats{sameRegion: newProbeHistogram(), otherRegions: newProbeHistogram()}
	}
	return p
}

func newProbeHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, probeTimeout.Milliseconds(), 3)
}

// run probes until ctx ends. It finishes the running probes, because dropping them would hide the slowest probes.
func (p *prober) run(ctx context.Context) error {
	byRegion := make(map[string][]endpoint)
	for _, node := range p.endpoints {
		byRegion[node.region] = append(byRegion[node.region], node)
	}

	g, ctx := errgroup.WithContext(ctx)
	for region, nodes := range byRegion {
		g.Go(func() error { return p.probeFrom(ctx, region, nodes) })
	}
	return g.Wait()
}

// probeFrom alternates the likes of a region's video between 1 and 0. It writes through the region's nodes.
func (p *prober) probeFrom(ctx context.Context, region string, nodes []endpoint) error {
	video := fmt.Sprintf("fresh-%s-%s", region, p.runID)
	for i := 0; ctx.Err() == nil; i++ {
		token, err := userToken(fmt.Sprintf("fresh-%s-%d", region, i/2%probeUsers))
		if err != nil {
			return err
		}

		likes := int64(1)
		reaction := likewisev1.Reaction_LIKE
		if i%2 == 1 {
			likes = 0
			reaction = likewisev1.Reaction_NONE
		}

		req := &likewisev1.SetReactionRequest{VideoId: video, Reaction: reaction}
		acknowledged := p.write(verify.WithToken(ctx, token), nodes[i/2%len(nodes)], req)
		if acknowledged {
			p.measure(context.WithoutCancel(ctx), region, video, likes)
		}

		storage.Sleep(ctx, p.interval)
	}
	return nil
}

// write retries a write until the node acknowledges it. It returns false if ctx ends first.
func (p *prober) write(ctx context.Context, node endpoint, req *likewisev1.SetReactionRequest) bool {
	for ctx.Err() == nil {
		callCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
		_, err := node.client.SetReaction(callCtx, req)
		cancel()
		if err == nil {
			return true
		}

		storage.Sleep(ctx, p.interval)
	}
	return false
}

// measure records for each node how long the node takes to return the given number of likes.
func (p *prober) measure(ctx context.Context, writeRegion, video string, likes int64) {
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	var wg sync.WaitGroup
	for _, node := range p.endpoints {
		wg.Go(func() {
			p.awaitLikes(ctx, node, video, likes)
			p.recordDelay(node.region, writeRegion, time.Since(start))
		})
	}
	wg.Wait()
}

func (p *prober) awaitLikes(ctx context.Context, node endpoint, video string, likes int64) {
	for ctx.Err() == nil {
		reply, err := node.client.GetCounts(ctx, &likewisev1.GetCountsRequest{VideoId: video})
		if err == nil {
			p.recordSource(node.region, reply.GetCounts().GetSource())
			if reply.GetCounts().GetLikes() == likes {
				return
			}
		}

		storage.Sleep(ctx, pollInterval)
	}
}

func (p *prober) recordSource(region string, source likewisev1.CountSource) {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch source {
	case likewisev1.CountSource_FOLLOWER:
		p.regions[region].sources.Follower++
	case likewisev1.CountSource_PRIMARY:
		p.regions[region].sources.Primary++
	}
}

func (p *prober) recordDelay(readRegion, writeRegion string, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()

	histogram := p.regions[readRegion].otherRegions
	if readRegion == writeRegion {
		histogram = p.regions[readRegion].sameRegion
	}
	_ = histogram.RecordValue(max(1, min(delay, probeTimeout).Milliseconds())) // fails only for a value out of range
}

// results returns the measurements by region. It leaves out the regions without measurements.
func (p *prober) results() (map[string]freshness, map[string]sources) {
	p.mu.Lock()
	defer p.mu.Unlock()

	delays := make(map[string]freshness)
	reads := make(map[string]sources)
	for region, stats := range p.regions {
		if stats.sameRegion.TotalCount() > 0 {
			delays[region] = freshness{SameRegion: p99(stats.sameRegion), OtherRegions: p99(stats.otherRegions)}
		}
		if stats.sources != (sources{}) {
			reads[region] = stats.sources
		}
	}

	return delays, reads
}

func p99(h *hdrhistogram.Histogram) float64 { return float64(h.ValueAtQuantile(99)) }
