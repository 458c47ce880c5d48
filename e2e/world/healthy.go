package world

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/verify"
)

// probes are what the harness asks of nodes by itself.
type probes struct {
	client *http.Client // from an address that is in no region
	writes atomic.Int64
}

const (
	probeEvery = 50 * time.Millisecond
	// probeTimeout bounds one question. It leaves a node the time to refuse.
	probeTimeout = 6 * time.Second
	// probeVideo is what is written and counted to see whether a node works.
	probeVideo = "world-is-healthy"
	// youngEnough is the age up to which counts are a standby's by default.
	youngEnough = 2 * time.Second
)

// AwaitHealthy returns once all is well: each node serves, sees that all of them
// are ready, and answers a write; and each region with a standby answers counts
// from it. After Promote standbys are not asked about any more. An error says all
// that is not well when ctx ends.
func (w *World) AwaitHealthy(ctx context.Context) error {
	var mu sync.Mutex
	var unwell []error
	var asking sync.WaitGroup
	await := func(name string, healthy func(context.Context) error) {
		asking.Go(func() {
			if err := until(ctx, healthy); err != nil {
				mu.Lock()
				defer mu.Unlock()
				unwell = append(unwell, fmt.Errorf("%s: %w", name, err))
			}
		})
	}
	if !w.promoted() {
		await(primaryHost, w.followed)
	}
	for _, n := range w.Nodes() {
		for _, healthy := range []func(context.Context, *cluster.Node) error{w.serves, w.seesAll, w.writes, w.countsByStandby} {
			await(n.Name(), func(ctx context.Context) error { return healthy(ctx, n) })
		}
	}
	asking.Wait()
	if len(unwell) > 0 {
		return fmt.Errorf("the world is not healthy: %w\n%w", context.Cause(ctx), errors.Join(unwell...))
	}
	return nil
}

// until asks again and again until all is well. When ctx ends it says what was not
// well the last time that there was an answer.
func until(ctx context.Context, healthy func(context.Context) error) error {
	tick := time.NewTicker(probeEvery)
	defer tick.Stop()
	var unwell error
	for {
		once, cancel := context.WithTimeout(ctx, probeTimeout)
		err := healthy(once)
		cancel()
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || unwell == nil {
			unwell = err
		}
		select {
		case <-ctx.Done():
			return unwell
		case <-tick.C:
		}
	}
}

var (
	errNotFollowed = errors.New("not all standbys follow the primary")
	errNotServing  = errors.New("it does not serve")
)

func (w *World) followed(ctx context.Context) error {
	follow, err := w.StandbysFollow(ctx)
	if err == nil && !follow {
		err = errNotFollowed
	}
	return err
}

func (w *World) serves(ctx context.Context, n *cluster.Node) error {
	_, err := w.page(ctx, n.Addr(), "/healthz")
	return err
}

// page gets a page from one of a node's listeners.
func (w *World) page(ctx context.Context, addr, path string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, http.NoBody)
	if err != nil {
		return "", fmt.Errorf("asking for %s: %w", path, err)
	}
	resp, err := w.probes.client.Do(req)
	if err != nil {
		return "", fmt.Errorf("asking for %s: %w", path, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return "", fmt.Errorf("reading %s: %w", path, err)
	}
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%w: %s of %s", errNotServing, resp.Status, path)
	}
	return string(text), nil
}

// seesAll asks whether all nodes are ready in a node's map, and nobody else.
func (w *World) seesAll(ctx context.Context, n *cluster.Node) error {
	text, err := w.page(ctx, n.OpsAddr(), "/metrics")
	if err != nil {
		return err
	}
	if ready := sample(text, `likewise_routing_nodes{state="ready"}`); ready != float64(len(w.Nodes())) {
		return fmt.Errorf("in its map %v of %d nodes are ready", ready, len(w.Nodes()))
	}
	return nil
}

// sample returns a metric of a page of metrics, 0 if it is not there.
func sample(text, name string) float64 {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), name+" "); ok {
			value, err := strconv.ParseFloat(rest, 64)
			if err != nil {
				return 0
			}
			return value
		}
	}
	return 0
}

// writes has a user of the node's own change his mind through it.
func (w *World) writes(ctx context.Context, n *cluster.Node) error {
	token, err := w.Token("probe-of-" + n.Name())
	if err != nil {
		return err
	}
	reaction := likewisev1.Reaction_LIKE
	if w.probes.writes.Add(1)%2 == 0 {
		reaction = likewisev1.Reaction_DISLIKE
	}
	door := workload.Dial(w.Clients(n.Region()), n.Addr())
	_, err = door.SetReaction(verify.WithToken(ctx, token), &likewisev1.SetReactionRequest{VideoId: probeVideo, Reaction: reaction})
	if err != nil {
		return fmt.Errorf("writing through it: %w", err)
	}
	return nil
}

// countsByStandby asks whether a node answers counts from its region's standby,
// where there is one.
func (w *World) countsByStandby(ctx context.Context, n *cluster.Node) error {
	if w.standbys[n.Region()] == nil || w.promoted() {
		return nil
	}
	door := workload.Dial(w.Clients(n.Region()), n.Addr())
	reply, err := door.GetCounts(ctx, &likewisev1.GetCountsRequest{VideoId: probeVideo})
	if err != nil {
		return fmt.Errorf("asking it for counts: %w", err)
	}
	counts := reply.GetCounts()
	if counts.GetSource() != likewisev1.CountSource_FOLLOWER {
		return fmt.Errorf("its counts are the %s's and not its standby's", counts.GetSource())
	}
	if age := time.Since(counts.GetAsOf().AsTime()); age > youngEnough {
		return fmt.Errorf("its counts are %s old", age)
	}
	return nil
}
