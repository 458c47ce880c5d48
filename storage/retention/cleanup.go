package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"likewise/storage"
	"likewise/storage/failurelog"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

const (
	// cleanupChunk is the number of reactions that the clean-up removes concurrently.
	cleanupChunk = 32
	// pausePerRemoval limits a node to 1,000 removals a second.
	pausePerRemoval = time.Millisecond
)

// VideoCleanup removes the reactions of deleted videos from the slots of one node.
//
// Each removal is an ordinary write to NONE, so it enters the change log and lowers the count. The
// write carries the video's generation, a number that changes when the video is restored. The write
// fails if that number has changed, so restoring a video stops the clean-up.
type VideoCleanup struct {
	Store *sqlstore.Store
	// Retention is how long a deleted video keeps its reactions.
	Retention time.Duration
	// Slots returns the node's current slots.
	Slots func() []storage.Slot
	Log   *zap.Logger
}

// deletedVideo is a deleted video, as the query cleanup_list_videos returns it.
type deletedVideo struct {
	ID         storage.VideoID
	Generation int64
	Due        bool
}

// Run periodically removes the reactions of deleted videos until ctx ends. The Store must be running.
func (c VideoCleanup) Run(ctx context.Context) {
	failures := failurelog.New(c.Log, "the clean-up of deleted videos failed", "the clean-up of deleted videos works again")
	for storage.Sleep(ctx, min(max(c.Retention/10, time.Second), 10*time.Minute)) {
		if err := c.pass(ctx); ctx.Err() == nil {
			failures.Record(err)
		}
	}
}

// pass removes the reactions of every video that has been deleted for longer than the retention period.
// An error for one video does not stop the other videos.
func (c VideoCleanup) pass(ctx context.Context) (failed error) {
	var after storage.VideoID
	for {
		videos, err := sqldb.Collect(ctx, c.Store.DB.Snapshot, pgx.RowToStructByPos[deletedVideo], "cleanup_list_videos", after, c.Retention.Seconds())
		if err != nil || len(videos) == 0 {
			return cmp.Or(failed, c.Store.DB.RecordPoll(err))
		}

		for _, v := range videos {
			after = v.ID
			if !v.Due {
				continue
			}
			if err := c.cleanVideo(ctx, v); err != nil && !errors.Is(err, storage.ErrRestored) {
				failed = fmt.Errorf("video %q: %w", v.ID, err)
			}
		}
	}
}

func (c VideoCleanup) cleanVideo(ctx context.Context, v deletedVideo) error {
	var slots []storage.Slot
	err := c.Store.DB.Snapshot(ctx, func(_ context.Context, tx *sqldb.Tx) error {
		for _, slot := range c.Slots() {
			tx.Queue("cleanup_probe_slot", slot, v.ID).Query(sqldb.AppendTo(&slots, pgx.RowTo[storage.Slot]))
		}
		return nil
	})

	if len(slots) > 0 {
		c.Log.Info("removing the reactions of a deleted video", zap.String("video_id", string(v.ID)))
	}
	for _, slot := range slots {
		err = cmp.Or(c.cleanSlot(ctx, v, slot), err)
		if errors.Is(err, storage.ErrRestored) {
			break
		}
	}
	return err
}

func (c VideoCleanup) cleanSlot(ctx context.Context, v deletedVideo, slot storage.Slot) error {
	type row struct {
		User     storage.UserID
		Reaction storage.Reaction
	}

	var after storage.UserID
	for {
		rows, err := sqldb.Collect(ctx, c.Store.DB.Snapshot, pgx.RowToStructByPos[row], "cleanup_list_reactions", slot, v.ID, after, cleanupChunk)
		if err != nil {
			return err
		}

		var removals errgroup.Group
		pause := pausePerRemoval // pause even if the chunk has no reaction to remove, to limit the rate of reads
		for _, r := range rows {
			after = r.User
			if r.Reaction == storage.None {
				continue
			}

			pause += pausePerRemoval
			removals.Go(func() error {
				_, err := c.Store.Set(ctx, storage.Set{
					Slot: slot, Video: v.ID, User: r.User, Desired: storage.None, DeletedGeneration: v.Generation, Cause: storage.CauseCleanup,
				})
				return err
			})
		}

		storage.Sleep(ctx, pause)
		if err := removals.Wait(); err != nil || len(rows) < cleanupChunk {
			return err
		}
	}
}
