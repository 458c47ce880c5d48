package reconcile

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"likewise/storage"
	"likewise/storage/failurelog"
	"likewise/storage/sqldb"
)

const (
	// rowsPerCheck makes the rate limit, in videos per second, account for a video's size. A recount takes one token
	// from the limiter, plus one token for every rowsPerCheck rows that it reads.
	rowsPerCheck = 2500
	// roundInterval is the pause between two background passes that look for wrong counts.
	roundInterval = 30 * time.Second
	// scanPage is how many videos the background recount of all videos checks before it stores its position.
	scanPage = 100
)

// Job continuously finds and repairs wrong counts. Its three queues share one rate limit:
//
//   - videos that changed recently in this node's slots;
//   - the large videos among them, which would delay the small ones;
//   - a scan of all videos by id, so the least recently checked video comes next.
//     The home node of slot 0 runs the scan.
type Job struct {
	reconciler Reconciler
	slots      func() []storage.Slot
	log        *zap.Logger
	failureLog *failurelog.Log
	interval   time.Duration
	maxRecent  int
	large      sync.Map // a set of video ids

	checked, mismatches, failures prometheus.Counter
}

// NewJob returns a Job that checks up to videosPerSecond videos a second. It calls slots
// to get the node's current slots. registerer may be nil.
func NewJob(r Reconciler, videosPerSecond int, slots func() []storage.Slot, log *zap.Logger, registerer prometheus.Registerer) *Job {
	limiter := rate.NewLimiter(rate.Limit(videosPerSecond), 1)
	r.pace = func(ctx context.Context, rows int64) (err error) {
		for ; rows >= 0 && err == nil; rows -= rowsPerCheck {
			err = limiter.Wait(ctx)
		}
		return err
	}

	metrics := promauto.With(registerer)
	return &Job{
		reconciler: r,
		slots:      slots,
		log:        log,
		interval:   roundInterval,
		maxRecent:  videosPerSecond * int(roundInterval.Seconds()),
		failureLog: failurelog.New(log,
			"reconcile failed: stored counts could not be checked or repaired, so a wrong count may stay until a later check",
			"reconcile works again"),
		checked: metrics.NewCounter(prometheus.CounterOpts{
			Name: "likewise_reconcile_checked_total", Help: "Videos whose counter shards this node has compared with their reactions.",
		}),
		mismatches: metrics.NewCounter(prometheus.CounterOpts{
			Name: "likewise_reconcile_mismatches_total", Help: "Counter shards that differed from their reactions.",
		}),
		failures: metrics.NewCounter(prometheus.CounterOpts{
			Name: "likewise_reconcile_failures_total", Help: "Checks and repairs that failed.",
		}),
	}
}

// Run finds and repairs wrong counts until ctx ends. It pauses while the node is idle.
func (j *Job) Run(ctx context.Context) {
	repeat := func(pass func(context.Context) error, pause time.Duration) {
		for storage.Sleep(ctx, pause) && j.reconciler.Store.Heartbeat.AwaitActive(ctx) {
			j.reportFailure(ctx, j.reconciler.Store.RecordPoll(pass(ctx)))
		}
	}

	var queues sync.WaitGroup
	queues.Go(func() { repeat(j.checkRecent, j.interval) })
	queues.Go(func() { repeat(j.checkLarge, j.interval/10) })
	queues.Go(func() { repeat(j.checkAll, j.interval) })
	queues.Wait()
}

func (j *Job) checkRecent(ctx context.Context) error {
	small := j.reconciler
	small.skipLarge = true

	videos, err := sqldb.Collect(ctx, small.Store.Snapshot, pgx.RowTo[storage.VideoID], "reconcile_list_recent", j.slots(), j.maxRecent)
	if err != nil {
		return err
	}

	for _, video := range videos {
		j.check(ctx, small, video)
	}
	return nil
}

func (j *Job) checkLarge(ctx context.Context) error {
	for key := range j.large.Range {
		video, _ := key.(storage.VideoID)
		j.check(ctx, j.reconciler, video)
		j.large.Delete(key)
	}
	return nil
}

// checkAll checks the counts of all videos in id order, resuming at the position stored in the database.
func (j *Job) checkAll(ctx context.Context) error {
	store := j.reconciler.Store
	for slices.Contains(j.slots(), 0) {
		var last storage.VideoID
		err := store.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
			tx.Queue("reconcile_read_position").QueryRow(sqldb.ScanRow(&last))
			return nil
		})
		if err != nil {
			return err
		}

		videos, err := store.ListVideos(ctx, storage.AllSlots(), last, scanPage)
		if err != nil {
			return err
		}

		last = "" // after an empty page, the next scan starts at the first video
		for _, video := range videos {
			j.check(ctx, j.reconciler, video)
			last = video
		}

		err = store.Exec(ctx, "reconcile_save_position", last)
		if err != nil || len(videos) == 0 {
			return err
		}
	}
	return nil
}

// check recounts one video and repairs its counts. It only logs an error, so that the next videos are
// still checked.
func (j *Job) check(ctx context.Context, r Reconciler, video storage.VideoID) {
	r.Store.Heartbeat.AwaitActive(ctx) // a pass can take hours

	report, err := r.Reconcile(ctx, video)
	if errors.Is(err, errLarge) {
		j.large.Store(video, nil)
		return
	}

	j.mismatches.Add(float64(len(report.Drifts)))
	if err != nil {
		j.reportFailure(ctx, err)
		return
	}

	j.checked.Inc()
	j.failureLog.Record(nil)
	if len(report.Drifts) > 0 {
		j.log.Warn(`repaired a wrong count: see "likewise repairs"`,
			zap.String("video_id", string(video)), zap.String("cause", report.Drifts[0].Cause))
	}
}

// reportFailure logs a failed count check and increments the failure metric. It then pauses, so that
// the job does not keep querying a database that may be down.
func (j *Job) reportFailure(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		j.failures.Inc()
		j.failureLog.Record(err)
		storage.Sleep(ctx, j.interval/10)
	}
}
