package erasure

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"likewise/storage"
	"likewise/storage/lists"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

const (
	// removalChunk is the number of a user's reactions that an erasure removes concurrently.
	removalChunk = 64
	// chunksPerTurn limits how many batches of one user's reactions are removed in a row. So erasing a
	// user with many reactions does not delay the erasure of other users.
	chunksPerTurn = 128
)

// Job erases users in the background and stores its progress in the database. A second, concurrent Job
// is harmless: it only repeats work.
type Job struct {
	store      *sqlstore.Store
	active     func() bool
	log, audit *zap.Logger
	age        *prometheus.GaugeVec
	// pauseFactor is how many times longer the job sleeps than it works, so that clients' writes stay fast.
	pauseFactor int
	// pollDelay sleeps between two checks of how far the consumers of the change log have read. Tests replace it.
	pollDelay func(context.Context)
}

// NewJob returns a Job that erases users while active returns true. The Job logs each erasure to
// audit, so that an operator can repeat it after a restore. registerer may be nil.
func NewJob(store *sqlstore.Store, active func() bool, log, audit *zap.Logger, registerer prometheus.Registerer) *Job {
	age := promauto.With(registerer).NewGaugeVec(prometheus.GaugeOpts{
		Name: "likewise_erasure_pending_seconds", Help: "Age of the oldest erasure that this node is working on, by phase: remove or anonymize.",
	}, []string{"phase"})
	pollDelay := func(ctx context.Context) { storage.Sleep(ctx, 50*time.Millisecond) }
	return &Job{store: store, active: active, log: log, audit: audit, age: age, pauseFactor: 7, pollDelay: pollDelay}
}

// Run erases users until ctx ends. The Store must be running. Removing reactions and removing user ids
// run in separate loops: counts should fall at once, but scanning the change log can take hours.
func (j *Job) Run(ctx context.Context) {
	var phases sync.WaitGroup
	phases.Go(func() { j.runPhase(ctx, "remove", removing, removing, j.removeAll) })
	phases.Go(func() { j.runPhase(ctx, "anonymize", 0, complete, j.anonymize) })
	phases.Wait()
}

// runPhase runs one phase of erasing users until ctx ends. It repeatedly loads the erasures whose
// progress is between first and last, calls work to advance them, and stores their new progress.
func (j *Job) runPhase(ctx context.Context, phase string, first, last int64, work func(context.Context, []record) error) {
	warn, age := rate.Sometimes{Interval: time.Minute}, j.age.WithLabelValues(phase)
	for ctx.Err() == nil {
		var pending []record
		var err error
		identity, oldest := j.store.Identity(), time.Duration(0)
		if j.active() {
			pending, err = readRecords(ctx, j.store, "erasure_list_pending", first, last)
		}
		for _, r := range pending {
			oldest = max(oldest, j.store.Clock().Now().Sub(r.RequestedAt))
		}
		if err == nil {
			age.Set(oldest.Seconds())
		}
		if len(pending) > 0 {
			advanced := slices.Clone(pending)
			err = errors.Join(work(ctx, advanced), j.saveSteps(ctx, identity, pending, advanced))
		}
		if err != nil && ctx.Err() == nil {
			warn.Do(func() {
				j.log.Warn("erasure failed: if a user has asked to be erased, the data stays until an automatic retry succeeds", zap.String("phase", phase), zap.Error(err))
			})
		}
		if err != nil || len(pending) == 0 {
			storage.Sleep(ctx, time.Second)
		}
	}
}

// saveSteps stores the progress of user erasures. It stores nothing if the database was restarted or
// restored since the work began: the deletions may be lost, and must then be repeated.
func (j *Job) saveSteps(ctx context.Context, identity string, before, after []record) error {
	return j.store.Transact(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
		if err := tx.Flush(ctx); err != nil || tx.Identity() != identity {
			return err
		}
		for i, r := range before {
			if after[i].Step != r.Step {
				tx.Queue("erasure_advance", r.Hash, r.RequestedAt, r.Step, after[i].Step)
			}
		}
		return nil
	})
}

// pause sleeps in proportion to the time since began, so that erasures leave the database time for
// clients' writes.
func (j *Job) pause(ctx context.Context, began time.Time) {
	storage.Sleep(ctx, min(time.Duration(j.pauseFactor)*time.Since(began), time.Second))
}

// removeAll removes a limited number of reactions for each pending erasure. A failed erasure does not
// stop the others.
func (j *Job) removeAll(ctx context.Context, pending []record) error {
	key, _, failed := readKey(ctx, j.store)
	if failed != nil {
		return failed
	}
	for i, r := range pending {
		j.audit.Info("erasing a user", zap.Stringer("receipt", Receipt{key.id(), r.Hash, r.Cutoff}))
		done, err := j.remove(ctx, r)
		if failed = cmp.Or(failed, err); done {
			pending[i].Step = 0
		}
	}
	return failed
}

// remove sets a user's reactions from before the erasure request to NONE. It reports whether no such
// reaction is left.
func (j *Job) remove(ctx context.Context, r record) (done bool, err error) {
	last := lists.Entry{UpdatedAt: r.Cutoff}
	for range chunksPerTurn {
		began := time.Now()
		entries, err := lists.ByUser(ctx, j.store, r.User, last, removalChunk)
		if err != nil || len(entries) == 0 {
			return err == nil, err
		}
		removals := sqldb.Column(entries, func(e lists.Entry) storage.Set {
			return storage.Set{Slot: e.Slot, Video: e.Video, User: e.User, Desired: storage.None, ExpectedVersion: &e.Version, Erasure: true}
		})
		for _, reply := range j.store.SetAll(ctx, removals...) {
			// A version mismatch means that the user has reacted again since the request. That reaction stays.
			if _, changed := errors.AsType[*storage.VersionMismatchError](reply.Err); reply.Err != nil && !changed {
				return false, reply.Err
			}
		}
		last = entries[len(entries)-1]
		j.pause(ctx, began)
	}
	return false, nil
}
