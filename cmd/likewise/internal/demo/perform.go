package demo

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"likewise/cmd/likewise/internal/lab"
	"likewise/deploy/local/workload"
	"likewise/regions/verify"
	"likewise/storage"
	"likewise/storage/naive"
	"likewise/storage/reconcile"
)

const (
	// quiet is how long the demo waits after the last reply before it checks.
	quiet = time.Second
	// quietAfterUnknown is longer than any node works on a request whose
	// outcome a client does not know: the default deadline, and a commit.
	quietAfterUnknown = 8 * time.Second
	// checkTimeout bounds the checks.
	checkTimeout = 3 * time.Minute
	// page is how many videos are listed at once.
	page = 1000
	// maxDetails is how many faults are named.
	maxDetails = 10
)

// show is one run of traffic on a stage.
type show struct {
	*stage
	traffic  *workload.Workload
	prober   *prober
	naive    *naive.Feeder
	before   map[storage.VideoID]storage.Tally
	duration time.Duration
	lag      ProjectionLag
}

// perform lets traffic run, and checks. Once it has begun, the end of ctx ends
// the traffic and not the checks.
func (s *stage) perform(ctx context.Context) (Result, error) {
	begun, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	go func() {
		select {
		case <-s.cfg.SkipCheck:
			s.cfg.say("skipping the check; another Ctrl-C stops at once and leaves temporary files")
			cancel()
		case <-begun.Done():
		}
	}()
	p, err := s.open(begun)
	if err != nil {
		return Result{}, err
	}
	defer p.naive.Close()
	if err := p.run(ctx, begun); err != nil {
		return Result{}, err
	}
	checking, cancelCheck := context.WithTimeout(begun, checkTimeout)
	defer cancelCheck()
	result, err := p.check(checking)
	if err != nil && begun.Err() != nil {
		return Result{}, errors.New("the final check was skipped, so the counts are not verified")
	}
	return result, err
}

func (s *stage) open(ctx context.Context) (*show, error) {
	if err := s.warmUp(ctx); err != nil {
		return nil, err
	}
	before, err := s.recountAll(ctx)
	if err != nil {
		return nil, err
	}
	feeder, err := naive.Open(ctx, naive.Config{URL: s.databaseURL})
	if err != nil {
		return nil, err
	}
	run := strconv.FormatInt(time.Now().UnixMilli(), 36)
	t, err := workload.New(workload.Config{
		Seed:    s.cfg.Seed,
		RunID:   run,
		Regions: s.regions(),
		Token:   s.token,
		BeforeSet: func(ctx context.Context, video storage.VideoID, from, to storage.Reaction) error {
			return feeder.Feed(ctx, naive.Event{Video: video, From: from, To: to})
		},
		ClientsPerRegion: s.cfg.Clients,
		Rate:             s.cfg.Rate,
	})
	if err != nil {
		feeder.Close()
		return nil, err
	}
	return &show{stage: s, traffic: t, prober: s.newProber(run), naive: feeder, before: before}, nil
}

func (s *stage) token(user string) (string, error) { return s.cfg.Mint(user, tokenLife) }

func (s *stage) newProber(run string) *prober {
	var doors []door
	for _, n := range s.cluster.Nodes() {
		doors = append(doors, door{n.Region(), workload.Dial(s.client, n.Addr())})
	}
	pause := probePause
	if s.cfg.Rate > 0 {
		pause = probePauseAtRest
	}
	return newProber(doors, pause, run, s.token)
}

// run runs traffic until ctx or the duration ends, and returns when every
// operation is over and every naive event counted.
func (p *show) run(ctx, begun context.Context) error {
	if p.cfg.Duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.cfg.Duration)
		defer cancel()
	}
	began := time.Now()
	feeding, stopped := errgroup.WithContext(begun)
	feeding.Go(func() error { return p.naive.Run(stopped) })

	acting, ctx := errgroup.WithContext(ctx)
	acting.Go(func() error {
		if p.cfg.Quiet {
			<-ctx.Done()
			return nil
		}
		return p.traffic.Run(ctx)
	})
	if !p.cfg.Quiet {
		acting.Go(func() error { return p.prober.Run(ctx) })
	}
	acting.Go(func() error { return p.runLabAndRestarts(ctx) })
	acting.Go(func() error {
		p.watchProjection(ctx)
		return nil
	})
	if p.cfg.Live {
		acting.Go(func() error { return p.live(ctx) })
	}
	err := acting.Wait()
	p.duration = time.Since(began)
	p.naive.Finish()
	if feedErr := feeding.Wait(); feedErr != nil {
		return feedErr // it is why the traffic ended, if that ended early
	}
	return err
}

// check waits for quiet and compares.
func (p *show) check(ctx context.Context) (Result, error) {
	ops := p.traffic.History().Ops()
	summary, figures := workload.Summarize(ops), p.traffic.Stats()
	p.cfg.say("traffic stopped; waiting for quiet, then checking")
	wait := quiet
	if summary.Unknown > 0 {
		wait = quietAfterUnknown
	}
	pause(ctx, wait)
	forwarded, err := p.forwarded(ctx)
	if err != nil {
		return Result{}, err
	}
	r := Result{
		Database: p.describe(), Regions: len(p.cfg.Regions), Nodes: len(p.cfg.Regions) * p.cfg.NodesPerRegion,
		Acknowledged: summary.Acknowledged, Changed: summary.Changed, Unchanged: summary.Unchanged,
		Failed: summary.Failed, Unknown: summary.Unknown, Forwarded: forwarded, ProjectionLag: p.lag,
		SetP50: milliseconds(figures.SetP50), SetP99: milliseconds(figures.SetP99), CountsP99: milliseconds(figures.CountsP99),
		NaiveEvents: p.naive.Fed(), DurationSeconds: seconds(p.duration), RTT: milliseconds(p.cfg.RTT), Seed: p.cfg.Seed,
	}
	r.Freshness, r.Sources = p.prober.results()
	if err := p.checkKeys(ctx, ops, &r); err != nil {
		return Result{}, err
	}
	return r, p.checkCounts(ctx, &r)
}

func (p *show) checkKeys(ctx context.Context, ops []workload.Op, r *Result) error {
	ops, err := readable(ctx, p.store, ops)
	if err != nil {
		return err
	}
	keys := workload.Keys(ops)
	p.cfg.say("reading %s reactions back", grouped(len(keys)))
	final, err := p.traffic.History().ReadBack(ctx, p.nodeClients(), p.token, keys)
	if err != nil {
		return err
	}
	lost := workload.Lost(ops, final)
	r.Lost = len(lost)
	r.Details = append(r.Details, lost[:min(len(lost), maxDetails)]...)
	return nil
}

func (p *show) nodeClients() verify.Nodes {
	clients := verify.Nodes{}
	for _, n := range p.cluster.Nodes() {
		clients[n.Name()] = workload.Dial(p.client, n.Addr())
	}
	return clients
}

func (p *show) checkCounts(ctx context.Context, r *Result) error {
	after, err := p.recountAll(ctx)
	if err != nil {
		return err
	}
	p.cfg.say("comparing what every node shows of %s videos with a recount", grouped(len(after)))
	verifier := verify.Verifier{Store: p.store, Nodes: p.nodeClients(), WritesStopped: true}
	report, err := verifier.Videos(ctx, slices.Sorted(maps.Keys(after)))
	if err != nil {
		return err
	}
	for _, row := range report.Rows {
		if row.Deleted {
			r.VideosDeleted++
		}
		if r.Drift += row.Drift(); row.Drift() != 0 && len(r.Details) < 2*maxDetails {
			r.Details = append(r.Details, row.String())
		}
	}
	repairs, err := reconcile.Reconciler{Store: p.store.DB}.Audits(ctx, "", reconcile.Audit{}, page)
	if err != nil {
		return err
	}
	repairs = slices.DeleteFunc(repairs, func(a reconcile.Audit) bool { return a.Video == lab.RepairVideo })
	r.VideosChecked, r.Repairs = report.Checked-r.VideosDeleted, len(repairs)
	return p.checkNaive(ctx, r, p.ofThisRun(after))
}

// ofThisRun is what the traffic of this run added to the rows: the naive
// counters know nothing of what was there before, nor of other videos.
func (p *show) ofThisRun(after map[storage.VideoID]storage.Tally) map[storage.VideoID]storage.Tally {
	touched := make(map[storage.VideoID]storage.Tally)
	for _, key := range workload.Keys(p.traffic.History().Ops()) {
		video := key.Video
		touched[video] = storage.Tally{
			Likes:    after[video].Likes - p.before[video].Likes,
			Dislikes: after[video].Dislikes - p.before[video].Dislikes,
		}
	}
	return touched
}

func (p *show) checkNaive(ctx context.Context, r *Result, truth map[storage.VideoID]storage.Tally) error {
	blind, err := p.naive.Blind(ctx)
	if err != nil {
		return err
	}
	readThenWrite, err := p.naive.ReadThenWrite(ctx)
	if err != nil {
		return err
	}
	r.BlindOffBy = naive.OffBy(blind, truth)
	r.ReadThenWriteOffBy = naive.OffBy(readThenWrite, truth)
	return nil
}

// recountAll counts the reactions of every video.
func (s *stage) recountAll(ctx context.Context) (map[storage.VideoID]storage.Tally, error) {
	counts := make(map[storage.VideoID]storage.Tally)
	var after storage.VideoID
	for {
		videos, err := s.store.Videos(ctx, after, page)
		if err != nil || len(videos) == 0 {
			return counts, err
		}
		for _, video := range videos {
			recount, err := s.store.Recount(ctx, video)
			if err != nil {
				return nil, err
			}
			counts[video] = recount.Rows
		}
		after = videos[len(videos)-1]
	}
}

func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}
