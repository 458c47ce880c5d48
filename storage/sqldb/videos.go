package sqldb

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
)

// The rows that one call of ListVideos reads: about 10,000 in all, however large the videos are.
const (
	listedReactions = 32 // of each slot
	listedShards    = 2048
)

// ListVideos returns up to limit videos that follow after and have a reaction or a counter shard in the slots.
// The page is sorted, and empty only at the end. ListVideos reads a [DB.Snapshot].
func (db *DB) ListVideos(ctx context.Context, slots []storage.Slot, after storage.VideoID, limit int) ([]storage.VideoID, error) {
	var page videoPage
	err := db.Snapshot(ctx, func(_ context.Context, tx *Tx) error {
		tx.Queue("list_videos_of_shards", after, slots, listedShards).Query(page.add(listedShards))
		for _, slot := range slots { // CockroachDB cannot limit each lookup of a join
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
	// last is the lowest video at which a scan reached its limit, or "". The page must end at last, because
	// that scan may have missed later videos.
	last storage.VideoID
}

// add returns the callback for a scan that reads up to limit rows.
func (p *videoPage) add(limit int) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		var video string
		tag, err := pgx.ForEachRow(rows, []any{&video}, func() error {
			p.videos = append(p.videos, storage.VideoID(video))
			return nil
		})
		if err != nil {
			return err
		}

		last := storage.VideoID(video)
		if tag.RowsAffected() == int64(limit) && (p.last == "" || last < p.last) {
			p.last = last
		}
		return nil
	}
}
