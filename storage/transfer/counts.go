package transfer

import (
	"bufio"
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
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
func ExportCounts(ctx context.Context, store *sqlstore.Store, file io.Writer, format string, progress func()) error {
	out := bufio.NewWriter(file)
	table, objects := csv.NewWriter(out), json.NewEncoder(out)
	if format == "csv" {
		_ = table.Write([]string{"video_id", "likes", "dislikes"}) // Flush returns the error
	}
	nextPage := func(after videoCounts) ([]videoCounts, error) { return listCounts(ctx, store, after.Video) }
	err := sqlstore.WalkPages(nextPage, func(c videoCounts) error {
		if c.State == storage.VideoDeleted {
			return nil
		}
		progress()
		if format == "csv" {
			return writeCSV(out, table, []string{string(c.Video), strconv.FormatInt(c.Likes, 10), strconv.FormatInt(c.Dislikes, 10)})
		}
		return objects.Encode(c)
	})
	table.Flush()
	return cmp.Or(err, out.Flush())
}

// listCounts returns the counts of the videos that follow a video. Only the last page is empty.
func listCounts(ctx context.Context, store *sqlstore.Store, after storage.VideoID) ([]videoCounts, error) {
	page, err := sqldb.Collect(ctx, store.Snapshot, pgx.RowToStructByPos[videoCounts], "transfer_list_counts", after)
	// The statement's limit may cut off shards of the last video, so the next page reads that video again.
	// The first video is always complete: a video has at most 256 shards.
	if len(page) > 1 {
		page = page[:len(page)-1]
	}
	return page, err
}
