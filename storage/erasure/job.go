package erasure

import (
	"cmp"
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
	"likewise/storage/sqldb"
)

// Job carries out the stored erasures that are incomplete. A second, concurrent Job only repeats work.
type Job struct {
	eraser     Eraser
	active     func() bool
	log, audit *zap.Logger
	age        prometheus.Gauge
	// pauseFactor is how many times longer the job sleeps than it works, so that clients' writes stay fast.
	pauseFactor int
}

// NewJob returns a Job that erases users while active returns true. The Job logs each erasure to
// audit, so that an operator can repeat it after a restore. registerer may be nil.
func NewJob(eraser Eraser, active func() bool, log, audit *zap.Logger, registerer prometheus.Registerer) *Job {
	age := promauto.With(registerer).NewGauge(prometheus.GaugeOpts{
		Name: "likewise_erasure_pending_seconds", Help: "Age of the oldest erasure that this node is working on.",
	})
	return &Job{eraser: eraser, active: active, log: log, audit: audit, age: age, pauseFactor: 7}
}

// Run erases users until ctx ends.
func (j *Job) Run(ctx context.Context) {
	failures := failurelog.New(j.log, "erasure failed: the user's data stays until an automatic retry succeeds", "erasure works again")
	for ctx.Err() == nil {
		if err := j.pass(ctx); ctx.Err() == nil {
			failures.Record(err)
		}
		storage.Sleep(ctx, time.Second)
	}
}

// pass carries out the oldest incomplete erasures. A failed erasure does not stop the others.
func (j *Job) pass(ctx context.Context) error {
	pending, err := j.listPending(ctx)
	if len(pending) == 0 {
		return j.eraser.Store.DB.RecordPoll(err)
	}

	store := j.eraser.Store
	key, _, failed := readKey(ctx, store.DB)
	if failed != nil {
		return failed
	}

	identity := store.Identity()
	bounded, cancel := context.WithTimeout(ctx, time.Minute) // WaitForWriters retries until its context ends
	defer cancel()
	if err := store.WaitForWriters(bounded); err != nil {
		return err
	}

	for _, r := range pending {
		failed = cmp.Or(failed, j.finish(ctx, key, r, identity))
	}
	return failed
}

// listPending returns the oldest incomplete erasures, or none while the job is inactive. It updates the gauge for
// the age of the oldest erasure.
func (j *Job) listPending(ctx context.Context) (pending []record, err error) {
	if j.active() {
		pending, err = readRecords(ctx, j.eraser.Store.DB, "erasure_list_pending")
	}

	if len(pending) > 0 {
		j.age.Set(j.eraser.Store.DB.Clock().Now().Sub(pending[0].DueAt).Seconds())
	} else if err == nil {
		j.age.Set(0)
	}
	return pending, err
}

// Pending returns the number of incomplete erasures that are due, up to 1,000, and how long the oldest has been due.
func Pending(ctx context.Context, db *sqldb.DB) (int, time.Duration, error) {
	pending, err := readRecords(ctx, db, "erasure_list_pending")
	if len(pending) == 0 {
		return 0, 0, err
	}
	return len(pending), max(0, db.Clock().Now().Sub(pending[0].DueAt)), err
}

// finish logs the receipt of one erasure, and carries the erasure out. The erasure's request may have ended long
// ago, so the user's reactions from after the cutoff stay.
func (j *Job) finish(ctx context.Context, key hashKey, r record, identity string) error {
	j.audit.Info("erasing a user", zap.Stringer("receipt", key.receipt(r)))
	if err := j.eraser.keep(key.receipt(r)); err != nil {
		return err
	}

	began := time.Now()
	err := j.eraser.undo(ctx, r.User, r.Cutoff, func() {
		storage.Sleep(ctx, min(time.Duration(j.pauseFactor)*time.Since(began), time.Second))
		began = time.Now()
	})
	if err != nil {
		return err
	}

	_, err = j.eraser.complete(ctx, r, identity)
	return err
}
