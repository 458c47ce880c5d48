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
)

const (
	// probePause lies between two probes from one region, so that counts have the
	// time to be as old as they get. With bounded traffic it is longer.
	probePause, probePauseAtRest = 250 * time.Millisecond, time.Second
	// probeEvery is how often a front door is asked for a change that it does not
	// show yet.
	probeEvery = 50 * time.Millisecond
	// probePatience is as long as a probe lasts: what takes longer took that.
	probePatience = 10 * time.Second
	// probeUsers take turns, as each has a home of its own.
	probeUsers = 16
)

// Freshness is how long an acknowledged reaction takes until a region's front
// doors count it: 99 of 100 times no longer, in milliseconds.
type Freshness struct {
	// SameRegion is about reactions that were acknowledged in that region.
	SameRegion float64 `json:"same_region"`
	// OtherRegions is about those that were acknowledged in any other.
	OtherRegions float64 `json:"other_regions,omitzero"`
}

// Sources is how many of the counts that probes read came from where.
type Sources struct {
	Follower int64 `json:"follower"`
	Writer   int64 `json:"writer"`
}

// door is a front door that probes use.
type door struct {
	region string
	client interface {
		SetReaction(context.Context, *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error)
		GetCounts(context.Context, *likewisev1.GetCountsRequest) (*likewisev1.GetCountsResponse, error)
	}
}

// prober measures freshness as a caller sees it. In each region somebody likes
// and unlikes a video of the prober's own, and every front door of every region
// is asked for its counts until it shows that: through the caches of nodes and
// the copies of regions, as everybody's are.
type prober struct {
	doors []door
	pause time.Duration
	mint  func(user string) (string, error)
	run   string // is part of the names of videos, so that each run has its own

	mu      sync.Mutex
	regions map[string]*gauge // guarded by mu
}

// gauge is what was measured of one region's counts.
type gauge struct {
	same, other *hdrhistogram.Histogram // in milliseconds
	sources     Sources
}

func newProber(doors []door, pause time.Duration, run string, mint func(string) (string, error)) *prober {
	p := &prober{doors: doors, pause: pause, mint: mint, run: run, regions: make(map[string]*gauge)}
	for _, d := range doors {
		p.regions[d.region] = &gauge{same: newProbeHistogram(), other: newProbeHistogram()}
	}
	return p
}

func newProbeHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, probePatience.Milliseconds(), 3)
}

// Run probes until ctx ends. A probe that has begun is finished, as otherwise
// those that take long would not count.
func (p *prober) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for region, doors := range p.byRegion() {
		g.Go(func() error { return p.probeFrom(ctx, region, doors) })
	}
	return g.Wait()
}

func (p *prober) byRegion() map[string][]door {
	regions := make(map[string][]door)
	for _, d := range p.doors {
		regions[d.region] = append(regions[d.region], d)
	}
	return regions
}

// probeFrom changes what one region's video shows, by turns from 0 likes to 1 and
// back.
func (p *prober) probeFrom(ctx context.Context, region string, near []door) error {
	video := fmt.Sprintf("fresh-%s-%s", region, p.run)
	for turn := 0; ctx.Err() == nil; turn++ {
		token, err := p.mint(fmt.Sprintf("fresh-%s-%d", region, turn/2%probeUsers))
		if err != nil {
			return err
		}
		likes, reaction := int64(1), likewisev1.Reaction_LIKE
		if turn%2 == 1 {
			likes, reaction = 0, likewisev1.Reaction_NONE
		}
		set := &likewisev1.SetReactionRequest{VideoId: video, Reaction: reaction}
		if acknowledged, ok := p.set(ctx, token, near[turn/2%len(near)], set); ok {
			p.watch(context.WithoutCancel(ctx), region, video, likes, acknowledged)
		}
		pause(ctx, p.pause)
	}
	return nil
}

// set brings a reaction through, and says when it was acknowledged. It is not
// ok if it failed and ctx has ended.
func (p *prober) set(ctx context.Context, token string, d door, req *likewisev1.SetReactionRequest) (acknowledged time.Time, ok bool) {
	for ctx.Err() == nil {
		call, cancel := context.WithTimeout(verify.WithToken(context.WithoutCancel(ctx), token), probePatience)
		_, err := d.client.SetReaction(call, req)
		cancel()
		if err == nil {
			return time.Now(), true
		}
		pause(ctx, p.pause)
	}
	return time.Time{}, false
}

// watch asks every front door until it shows the likes.
func (p *prober) watch(ctx context.Context, from, video string, likes int64, acknowledged time.Time) {
	ctx, cancel := context.WithDeadline(ctx, acknowledged.Add(probePatience))
	defer cancel()
	var all sync.WaitGroup
	for _, d := range p.doors {
		all.Go(func() {
			p.await(ctx, d, video, likes)
			p.record(d.region, from, time.Since(acknowledged))
		})
	}
	all.Wait()
}

func (p *prober) await(ctx context.Context, d door, video string, likes int64) {
	for ctx.Err() == nil {
		reply, err := d.client.GetCounts(ctx, &likewisev1.GetCountsRequest{VideoId: video})
		if err == nil {
			p.note(d.region, reply.GetCounts().GetSource())
			if reply.GetCounts().GetLikes() == likes {
				return
			}
		}
		pause(ctx, probeEvery)
	}
}

func (p *prober) note(region string, source likewisev1.CountSource) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch source {
	case likewisev1.CountSource_FOLLOWER:
		p.regions[region].sources.Follower++
	case likewisev1.CountSource_WRITER:
		p.regions[region].sources.Writer++
	}
}

func (p *prober) record(region, from string, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	histogram := p.regions[region].other
	if region == from {
		histogram = p.regions[region].same
	}
	_ = histogram.RecordValue(max(1, min(took, probePatience).Milliseconds())) // it fits
}

// results are what was measured so far of each region of which anything was.
func (p *prober) results() (map[string]Freshness, map[string]Sources) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fresh, sources := make(map[string]Freshness), make(map[string]Sources)
	for region, g := range p.regions {
		if g.same.TotalCount() > 0 {
			fresh[region] = Freshness{SameRegion: p99(g.same), OtherRegions: p99(g.other)}
		}
		if g.sources != (Sources{}) {
			sources[region] = g.sources
		}
	}
	return fresh, sources
}

func p99(h *hdrhistogram.Histogram) float64 { return float64(h.ValueAtQuantile(99)) }
