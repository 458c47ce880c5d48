package reconcile

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/internal/txn"
	"likewise/storage/sqldb"
)

const (
	repairAttempts = 8
	// retryPause separates attempts to repair a count, so that asynchronous counting or another repair can
	// finish. CockroachDB's snapshots lag; all pauses together exceed that lag, so a retry sees new data.
	retryPause = 250 * time.Millisecond
)

// Reconcile recounts a video and repairs its wrong counter shards. It may recount several times, and
// returns the wrong shards of the last recount. If the error is nil, Reconcile has repaired these shards.
func (r Reconciler) Reconcile(ctx context.Context, video storage.VideoID) (Report, error) {
	for attempt := 1; ; attempt++ {
		report, err := r.Measure(ctx, video)
		if err != nil || len(report.Drifts) == 0 {
			return report, err
		}

		if err = r.repair(ctx, report); err == nil {
			return report, nil
		}

		state := sqldb.SQLState(err)
		if attempt > 2 && (state == "23514" || state == "22P02") { // a shard would become negative, or is missing
			_ = r.repair(ctx, report.increases()) // if this repair fails, the next recount finds the wrong counts again
		}

		retryable := state != "" && state != "42501" && attempt < repairAttempts // 42501 is insufficient_privilege
		if !retryable || !storage.Sleep(ctx, time.Duration(attempt)*retryPause) {
			return report, fmt.Errorf("repair %q: %w", video, err)
		}
	}
}

// increases returns a copy of r with only the repairs that raise a count. Applying them first avoids a
// deadlock. No count may become negative, so a repair that lowers a count may have to wait for the
// background job that adds logged changes. That job may in turn be stuck on a count that is too low.
func (r Report) increases() Report {
	var drifts []Drift
	for _, d := range r.Drifts {
		d.Recount = storage.Tally{Likes: max(d.Stored.Likes, d.Recount.Likes), Dislikes: max(d.Stored.Dislikes, d.Recount.Dislikes)}
		if d.Recount != d.Stored {
			drifts = append(drifts, d)
		}
	}

	r.Drifts = drifts
	return r
}

// repair corrects all shards of a video in one transaction, so no reader sees a partial
// count. It fails if another process has repaired one of these shards since the recount in report.
func (r Reconciler) repair(ctx context.Context, report Report) error {
	return r.Store.Transact(ctx, func(ctx context.Context, tx *sqldb.Tx) error {
		corrections := map[storage.ShardKey]storage.Tally{}
		var slots []storage.Slot
		for i, d := range report.Drifts {
			slots = append(slots, d.CounterSlot)
			if guard.RepairNumber {
				notifyNodes := i == 0 // one record is enough to make the nodes reload the video
				tx.Queue("reconcile_insert_audit", report.Video, d.CounterSlot, d.repairs+1,
					d.Stored.Likes, d.Stored.Dislikes, d.Recount.Likes, d.Recount.Dislikes, d.Cause, r.Actor, notifyNodes)
			}
			corrections[storage.ShardKey{Video: report.Video, Slot: d.CounterSlot}] = d.Recount.Minus(d.Stored)
		}
		if err := tx.Flush(ctx); err != nil {
			return err
		}

		if tx.Identity() != report.identity {
			return errReplaced
		}

		txn.AddToCounterShards(tx, corrections) // sent with COMMIT, so the counter row locks block writes only briefly
		tx.Queue("reconcile_raise_revs", report.Video, slots)
		return nil
	})
}

// Repair records the repair of one counter shard. It holds the shard's wrong counts and the correct
// counts, both as of the recount that found the error.
type Repair struct {
	Video storage.VideoID `json:"video"`
	Drift
	Actor string    `json:"actor"`
	Time  time.Time `json:"time"`
}

// Repairs lists up to limit records, newest first. An empty video selects all videos.
// after is the last record of the previous page, or the zero Repair for the first page.
func (r Reconciler) Repairs(ctx context.Context, video storage.VideoID, after Repair, limit int) (repairs []Repair, err error) {
	if after.Time.IsZero() {
		after.Time = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	}

	repairs, err = sqldb.Collect(ctx, r.Store.Transact, func(row pgx.CollectableRow) (repair Repair, err error) {
		err = row.Scan(&repair.Video, &repair.CounterSlot, &repair.Stored.Likes, &repair.Stored.Dislikes,
			&repair.Recount.Likes, &repair.Recount.Dislikes, &repair.Cause, &repair.Actor, &repair.Time)
		return repair, err
	}, "reconcile_list_audits", video, after.Time, after.Video, after.CounterSlot, limit)
	if err != nil {
		return nil, fmt.Errorf("list repairs: %w", err)
	}
	return repairs, nil
}
