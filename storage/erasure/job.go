package erasure

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
	"likewise/storage/sqldb"
)

var errOutdated = errors.New("the erasure was completed or requested again")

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
		return sqldb.ReportedIfDown(err)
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
		j.audit.Info("erasing a user", zap.Stringer("receipt", Receipt{key.id(), r.Hash, r.Cutoff}))
		if err := j.finish(ctx, r, identity); !errors.Is(err, errOutdated) {
			failed = cmp.Or(failed, err)
		}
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

// finish carries out one erasure. Another node may complete the erasure first, and the user may then make new
// reactions, which must stay. So finish rereads the erasure's row before it undoes each chunk of reactions, and
// returns errOutdated if the row has changed.
func (j *Job) finish(ctx context.Context, r record, identity string) error {
	began := time.Now()
	err := j.eraser.undo(ctx, r, func() error {
		storage.Sleep(ctx, min(time.Duration(j.pauseFactor)*time.Since(began), time.Second))
		began = time.Now()

		current, err := readRecords(ctx, j.eraser.Store.DB, "erasure_read", []string{r.Hash})
		if len(current) == 0 || current[0].User == "" || current[0].UndoAll != r.UndoAll || !current[0].DueAt.Equal(r.DueAt) {
			return cmp.Or(err, errOutdated)
		}
		return nil
	})
	if err != nil {
		return err
	}

	_, err = j.eraser.complete(ctx, r, identity)
	return err
}
