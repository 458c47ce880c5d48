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

// listCounts returns the counts of the videos that follow a video. Only the last page is empty.
func listCounts(ctx context.Context, db *sqldb.DB, after storage.VideoID) ([]videoCounts, error) {
	page, err := sqldb.Collect(ctx, db.Snapshot, pgx.RowToStructByPos[videoCounts], "transfer_list_counts", after)

	// The statement's limit may cut off shards of the last video, so the next page reads that video again.
	// The first video is always complete: a video has at most 256 shards.
	if len(page) > 1 {
		page = page[:len(page)-1]
	}
	return page, err
}
