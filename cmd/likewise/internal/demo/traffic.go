package demo

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"likewise/cmd/likewise/internal/lab/naive"
	"likewise/deploy/local/workload"
	"likewise/storage"
)

// naiveWorkers is the number of concurrent writers of the naive counter that loses updates.
const naiveWorkers = 4

// trafficRun is one run of the simulated users, with its measurements.
type trafficRun struct {
	*environment
	seed          uint64
	workload      *workload.Workload
	prober        *prober
	naiveCounters *naive.Feeder
	initialCounts map[storage.VideoID]storage.Tally // not empty if --data has the reactions of an earlier demo
	duration      time.Duration
	lag           projectionLag
}

// runAndCheck runs traffic until ctx or --duration ends, and then checks the counts.
func (e *environment) runAndCheck(ctx, checkCtx context.Context) (result, error) {
	defer context.AfterFunc(checkCtx, func() {
		e.logf("skipping the check; another Ctrl-C stops at once and leaves temporary files")
	})()

	t, err := e.prepareTraffic(checkCtx)
	if err != nil {
		return result{}, err
	}
	defer t.naiveCounters.Close()

	if err := t.run(ctx, checkCtx); err != nil {
		return result{}, err
	}

	r, err := t.check(checkCtx)
	if err != nil && checkCtx.Err() != nil {
		return result{}, errors.New("the final check was skipped, so the counts are not verified")
	}
	return r, err
}

func (e *environment) prepareTraffic(ctx context.Context) (_ *trafficRun, err error) {
	if err := e.warmUp(ctx); err != nil {
		return nil, err
	}

	runID := newRunID()
	t := &trafficRun{environment: e, seed: e.flags.seed(), prober: e.newProber(runID)}
	if t.initialCounts, err = e.recountAll(ctx); err != nil {
		return nil, err
	}

	t.workload, err = workload.New(workload.Config{
		Seed:             t.seed,
		RunID:            runID,
		Regions:          e.addrsByRegion(),
		Token:            userToken,
		ClientsPerRegion: e.flags.Clients,
		Rate:             e.flags.rateLimit(),
		BeforeSet: func(video storage.VideoID, from, to storage.Reaction) error {
			return t.naiveCounters.Feed(naive.Event{Video: video, From: from, To: to})
		},
	})
	if err != nil {
		return nil, err
	}

	t.naiveCounters, err = naive.OpenFeeder(ctx, e.databaseURL, naiveWorkers)
	return t, err
}

func (e *environment) newProber(runID string) *prober {
	var endpoints []endpoint
	for _, n := range e.cluster.Nodes() {
		endpoints = append(endpoints, endpoint{n.Region(), workload.Dial(e.client, n.Addr())})
	}

	if e.flags.rateLimit() > 0 {
		return newProber(endpoints, slowProbeInterval, runID)
	}
	return newProber(endpoints, probeInterval, runID)
}

// run runs traffic until ctx or --duration ends. It returns when all operations have ended
// and the naive counters have counted all events. The end of checkCtx stops the naive counters.
func (t *trafficRun) run(ctx, checkCtx context.Context) error {
	if t.flags.Duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.flags.Duration)
		defer cancel()
	}

	start := time.Now()
	var counters errgroup.Group
	counters.Go(func() error { return t.naiveCounters.Run(checkCtx) })

	g, ctx := errgroup.WithContext(ctx)
	if t.flags.hasTraffic() {
		g.Go(func() error { return t.workload.Run(ctx) })
		g.Go(func() error { return t.prober.run(ctx) })
	}
	g.Go(func() error { return t.serveLabAndSupervise(ctx) })

	var monitors sync.WaitGroup
	monitors.Go(func() { t.sampleProjectionLag(ctx) })
	if t.showStatusLine {
		monitors.Go(func() { t.updateStatusLine(ctx) })
	}

	err := g.Wait()
	monitors.Wait()
	t.duration = time.Since(start)

	t.naiveCounters.Finish()
	if countersErr := counters.Wait(); countersErr != nil {
		return countersErr // a failure of the naive counters also stops the workload, so report the cause
	}
	return err
}
