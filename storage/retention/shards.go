package retention

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
)

const (
	// shardsPerPage is the most counter shards that one transaction reads or deletes.
	shardsPerPage = 1000
	// maxIdlePages limits the cost of searching for empty counter shards. After reading this many pages of shards
	// with nothing to delete, the sweeper stops until its next run.
	maxIdlePages = 10
)

// sweepShards deletes counter shards that have been at zero for the tombstones' lifetime. It scans a part
// of the table in key order, and continues from a stored position. An index of the empty shards would make
// every update of a count more expensive.
//
// The deletion need not coordinate with writes or asynchronous counting, because a missing shard counts as zero. The
// next transaction that adds to the shard creates the shard again.
func (s *Sweeper) sweepShards(ctx context.Context) error {
	began := time.Now()

	for idlePages := 0; idlePages < maxIdlePages && time.Since(began) < maxTurn; {
		deleted, atEnd, err := s.sweepShardPage(ctx)
		if err != nil {
			return fmt.Errorf("delete empty counter shards: %w", err)
		}

		s.deleted.WithLabelValues("counter_shards").Add(float64(deleted))
		s.pause(ctx, int64(deleted))

		if atEnd {
			break
		}
		if deleted == 0 {
			idlePages++
		}
	}

	return nil
}

// sweepShardPage deletes the expired counter shards of the next page, and stores the new position. After
// the last page, the position returns to the start of the table.
func (s *Sweeper) sweepShardPage(ctx context.Context) (deleted int, atEnd bool, err error) {
	var position storage.ShardKey
	err = s.store.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
		tx.Queue("retention_read_position").Query(sqldb.ScanInto(new(int), &position.Video, &position.Slot))
		return nil
	})
	if err != nil {
		return 0, false, err
	}

	type scannedShard struct {
		storage.ShardKey
		Expired bool
	}
	limit := min(shardsPerPage, s.cfg.Rate)
	lifetime := s.cfg.Tombstones.Seconds()
	page, err := sqldb.Collect(ctx, s.store.Snapshot, pgx.RowToStructByPos[scannedShard],
		"retention_scan_shards", position.Video, position.Slot, limit, lifetime)
	if err != nil {
		return 0, false, err
	}

	var videos []storage.VideoID
	var slots []storage.Slot
	for _, shard := range page {
		if shard.Expired {
			videos = append(videos, shard.Video)
			slots = append(slots, shard.Slot)
		}
	}

	var next storage.ShardKey
	atEnd = len(page) < limit
	if !atEnd {
		next = page[limit-1].ShardKey
	}

	err = s.store.Transact(ctx, func(_ context.Context, tx *sqldb.Tx) error {
		if next != position {
			tx.Queue("retention_save_position", next.Video, next.Slot) // the lock order is cursors, then counter shards
		}
		if len(videos) > 0 {
			tx.Queue("retention_delete_shards", videos, slots, lifetime).Query(sqldb.ScanInto(&deleted, new(int)))
		}
		return nil
	})
	return deleted, atEnd, err
}
