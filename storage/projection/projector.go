package projection

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/failurelog"
	"likewise/storage/sqldb"
)

const (
	// busyInterval is the time between polls of the change log while changes arrive.
	busyInterval = 100 * time.Millisecond
	// idleInterval is the time between polls of an idle change log. Such a poll only records that the
	// counts are still current.
	idleInterval = 500 * time.Millisecond
)

// Projector adds logged changes to the counts in the background, for one node's asynchronous slots.
type Projector struct {
	store    *sqldb.DB
	slots    func() []storage.Slot
	failures *failurelog.Log

	oldestAsOf atomic.Pointer[time.Time] // nil without asynchronous slots
	lagChanges prometheus.Gauge
	applied    prometheus.Counter
	negatives  prometheus.Counter
}

// New returns a Projector, the background job that adds logged changes to the counts. Before each poll
// of the change log, the job calls slots to get the node's current slots. registerer may be nil.
func New(store *sqldb.DB, slots func() []storage.Slot, log *zap.Logger, registerer prometheus.Registerer) *Projector {
	metrics := promauto.With(registerer)
	p := &Projector{
		store: store, slots: slots,
		failures: failurelog.New(log,
			"projection failed: with asynchronous counting, new reactions are missing from the counts until an automatic retry succeeds",
			"projection works again"),
		lagChanges: metrics.NewGauge(prometheus.GaugeOpts{
			Name: "likewise_projection_lag_changes", Help: "Changes that this node found uncounted at the start of its last round.",
		}),
		applied: metrics.NewCounter(prometheus.CounterOpts{
			Name: "likewise_projection_changes_total", Help: "Changes that this node has added to the counter shards asynchronously.",
		}),
		negatives: metrics.NewCounter(prometheus.CounterOpts{
			Name: "likewise_projection_refused_negatives_total",
			Help: "Rounds in which a count would have fallen below zero. Any value above 0 means that a count was wrong.",
		}),
	}

	metrics.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "likewise_projection_lag_seconds",
		Help: "Age of the oldest as-of among the slots that this node projects. 0 with synchronous counting.",
	}, p.lagSeconds)
	return p
}

func (p *Projector) lagSeconds() float64 {
	if oldest := p.oldestAsOf.Load(); oldest != nil {
		return max(0, p.store.Clock().Now().Sub(*oldest).Seconds())
	}
	return 0
}

// Run adds logged changes to the counts until ctx ends. After an error, it continues from the log
// positions stored in the database.
func (p *Projector) Run(ctx context.Context) {
	for ctx.Err() == nil {
		began := time.Now()
		interval := idleInterval

		changes, err := p.round(ctx)
		switch {
		case ctx.Err() != nil:
		case damaged(err), err != nil && !errors.Is(err, errCursorMoved):
			p.failures.Record(err)
		default:
			p.failures.Record(nil)
			if changes > 0 {
				interval = busyInterval
			}
		}

		storage.Sleep(ctx, interval-time.Since(began))
		if err == nil && p.oldestAsOf.Load() == nil {
			p.failures.End()
			p.awaitAsyncSlot(ctx)
		}
	}
}

// awaitAsyncSlot polls the database until a slot uses asynchronous counting, a poll fails, or ctx ends. To keep the
// cost low, it polls rarely, and on CockroachDB reads this region's replicas. So after an operator turns on
// asynchronous counting, counts are stale until a poll notices. Clients can tell that from the counts' as-of time.
func (p *Projector) awaitAsyncSlot(ctx context.Context) {
	for p.store.Heartbeat.AwaitActive(ctx) {
		async, err := sqldb.Collect(ctx, p.store.Snapshot, pgx.RowToStructByPos[backlog], "projection_read_backlogs", storage.AllSlots(), 0)
		if err != nil || len(async) > 0 {
			return // if the error persists, Run's next query gets it too, and logs it
		}
		storage.Sleep(ctx, p.store.MaxAge()/2)
	}
}

// round adds all pending change log entries to the counts, and returns how many it found.
func (p *Projector) round(ctx context.Context) (changes int64, err error) {
	slots := p.slots()
	backlogs, err := readBacklogs(ctx, p.store, slots)
	if err != nil {
		// The lag of the counts is unknown now, so this node stops reporting it. The nodes that take over its slots
		// report the lag instead.
		p.oldestAsOf.Store(nil)
		return 0, p.store.RecordPoll(err)
	}

	var own, abandoned []backlog
	var oldest *time.Time
	for _, b := range backlogs {
		switch {
		case b.Cursor == b.Head && b.HeadAsOf.Sub(b.AsOf).Abs() < idleInterval/2:
			// Skip a slot that has no new changes and a recent as-of time. Updating that time at every poll would
			// bloat the table cursors.
		case slices.Contains(slots, b.Slot):
			own = append(own, b)
		default:
			abandoned = append(abandoned, b)
		}

		if oldest == nil || b.AsOf.Before(*oldest) {
			oldest = &b.AsOf
		}
		changes += b.Head - b.Cursor
	}

	p.oldestAsOf.Store(oldest)
	p.lagChanges.Set(float64(changes))

	count := func(n int64) { p.applied.Add(float64(n)) }
	// All nodes compete for slots whose owner has stalled. These slots get separate transactions, so that
	// a conflict does not roll back this node's own slots.
	err = errors.Join(catchUp(ctx, p.store, own, count), catchUp(ctx, p.store, abandoned, count))
	if sqldb.IsNegativeCounter(err) {
		p.negatives.Inc()
	}

	if err == nil && len(backlogs) > 0 && len(own)+len(abandoned) == len(backlogs) {
		p.oldestAsOf.Store(&backlogs[0].HeadAsOf)
	}
	return changes, err
}
