package txn

import (
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/google/uuid"

	"likewise/storage"
	"likewise/storage/failurelog"
	"likewise/storage/sqldb"
)

// failureSeries describes the database errors since the last commit that changed a reaction.
type failureSeries struct {
	began time.Time

	// Only a failed probe sets lasted and err. A client's write may fail because of its own ids or rows, so
	// that failure does not prove that other writes fail.
	lasted time.Duration
	err    error
}

// Failing returns how long the database has rejected writes, and its last error. It returns 0 and nil while writes work.
func (r *Runner) Failing() (time.Duration, error) {
	if series := r.failing.Load(); series != nil {
		return series.lasted, series.err
	}
	return 0, nil
}

// suspect starts the probes if the database has rejected a transaction.
func (r *Runner) suspect(err error) {
	if sqldb.IsRejection(err) {
		r.failing.CompareAndSwap(nil, &failureSeries{began: time.Now()})
	}
}

// RunProbes runs until ctx ends. After the database has rejected a transaction, RunProbes tries a write once a second,
// until a write succeeds. So a node notices the recovery even if its load balancer sends it no more writes.
func (r *Runner) RunProbes(ctx context.Context) {
	failures := failurelog.New(r.db.Log, "the database rejects writes", "the database accepts writes again")

	for storage.Sleep(ctx, time.Second) {
		series := r.failing.Load()
		if series == nil {
			failures.Record(nil)
			continue
		}

		err := r.probe(ctx)
		if err == nil || sqldb.IsInvalidRow(err) { // an operator's constraint may refuse the probe's ids
			r.failing.Store(nil)
		} else if sqldb.IsRejection(err) {
			// The swap fails if a client's write has committed during the probe.
			r.failing.CompareAndSwap(series, &failureSeries{series.began, time.Since(series.began), err})
			failures.Record(err)

			if sqldb.EndsSession(err) {
				r.db.Writes.Reset() // a read-only session stays read-only after the database has recovered
			}
		}
	}
}

// probe sends the statements of a write transaction, but never commits them.
func (r *Runner) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.db.Timeouts.Attempt)
	defer cancel()

	conn, err := r.db.Acquire(ctx, r.db.Writes)
	if err != nil {
		return err
	}
	defer r.db.Release(ctx, conn) // rolls back

	sets := probeWrites()
	texts := r.db.SQL.Anywhere
	snap, err := r.lockAndRead(ctx, conn, texts, newLookupKeys(sets))
	if err != nil {
		return err
	}

	plan := fold(sets, func(int) bool { return true }, snap, r.counterSlots(nil, snap.async))
	batch := r.writeBatch(texts, &Attempt{Plan: plan, shards: map[storage.ShardKey]storage.CounterShard{}}, func() {})
	if r.db.Dialect() == sqldb.PostgreSQL {
		batch.Queue(sqldb.CheckDeferredSQL)
	}
	return sqldb.Send(ctx, conn, batch)
}

// probeWrites returns likes with random ids, which no client can have used. The rows exceed one page of each
// table, because a small row may still fit on a full disk. The slot is random, so that one locked slot cannot
// block every probe.
func probeWrites() []storage.Set {
	slot := storage.Slot(rand.N(storage.Slots)) //nolint:gosec // any slot will do

	sets := make([]storage.Set, 32)
	for i := range sets {
		id := strings.Repeat(uuid.NewString(), 7)
		sets[i] = storage.Set{Slot: slot, Video: storage.VideoID(id), User: "probe", Desired: storage.Like, IdempotencyKey: "probe"}
	}
	return sets
}
