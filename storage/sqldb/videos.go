package sqldb

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
)

// These LIMITs keep one call of ListVideos to about 10,000 rows: 32 reactions in each of 256 slots, plus the counter
// shards.
const (
	listedReactions = 32 // of each slot
	listedShards    = 2048
)

// ListVideos returns, in order, up to limit video ids that are greater than after. It lists the videos that have a
// reaction or a counter shard in the given slots, from one [DB.Snapshot]. Only an empty result means that no videos
// remain.
func (db *DB) ListVideos(ctx context.Context, slots []storage.Slot, after storage.VideoID, limit int) ([]storage.VideoID, error) {
	var page videoPage
	err := db.Snapshot(ctx, func(_ context.Context, tx *Tx) error {
		tx.Queue("list_videos_of_shards", after, slots, listedShards).Query(page.add(listedShards))
		for _, slot := range slots { // one query each: in a LATERAL join, CockroachDB would read all rows before the LIMIT
			tx.Queue("list_videos_of_reactions", after, slot, listedReactions).Query(page.add(listedReactions))
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list videos: %w", err)
	}

	videos := slices.DeleteFunc(page.videos, func(v storage.VideoID) bool { return page.last != "" && v > page.last })
	slices.Sort(videos)
	videos = slices.Compact(videos)
	return videos[:min(limit, len(videos))], nil
}

// videoPage merges the video ids of several sorted queries into one page.
type videoPage struct {
	videos []storage.VideoID
	// last is the highest video id up to which every query's result is complete, or "" if no query hit its LIMIT.
	// The page ends at last, because videos with higher ids may be missing.
	last storage.VideoID
}

// add returns the callback for a scan that reads up to limit rows.
func (p *videoPage) add(limit int) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		videos, err := pgx.CollectRows(rows, pgx.RowTo[storage.VideoID])
		p.videos = append(p.videos, videos...)

		if len(videos) == limit && (p.last == "" || videos[limit-1] < p.last) {
			p.last = videos[limit-1]
		}
		return err
	}
}
