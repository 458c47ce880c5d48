package transfer

import (
	"cmp"
	"context"
	"io"
	"strconv"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// videoCounts is a line of an export of counts.
type videoCounts struct {
	Video    storage.VideoID    `json:"video_id"`
	Likes    int64              `json:"likes"`
	Dislikes int64              `json:"dislikes"`
	State    storage.VideoState `json:"-"`
}

// ExportCounts writes the rows of the view video_counts in the format "csv" or "jsonl", ordered by id.
// It calls progress for each video.
//
// It reads the tables, because a LIMIT on the view would not limit the rows that CockroachDB reads.
func ExportCounts(ctx context.Context, db *sqldb.DB, file io.Writer, format string, progress func()) error {
	w := newLineWriter(file, format, "video_id", "likes", "dislikes")
	nextPage := func(after videoCounts) ([]videoCounts, error) { return listCounts(ctx, db, after.Video) }

	err := sqlstore.WalkPages(nextPage, func(c videoCounts) error {
		if c.State == storage.VideoDeleted {
			return nil
		}
		progress()
		return w.write(c, string(c.Video), strconv.FormatInt(c.Likes, 10), strconv.FormatInt(c.Dislikes, 10))
	})

	return cmp.Or(err, w.out.Flush())
}

// listCounts returns the next page of videos' counts, for ids greater than after. An empty page means the end.
func listCounts(ctx context.Context, db *sqldb.DB, after storage.VideoID) ([]videoCounts, error) {
	page, err := sqldb.Collect(ctx, db.Snapshot, pgx.RowToStructByPos[videoCounts], "transfer_list_counts", after)

	// The query's LIMIT counts shard rows, so the last video's sum may be incomplete. Drop that video; the next page
	// reads it again. A page's only video is complete, because a video's 256 shards at most fit within the LIMIT.
	if len(page) > 1 {
		page = page[:len(page)-1]
	}
	return page, err
}
