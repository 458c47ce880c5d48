package transfer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

const header = "user_id,video_id,reaction,created_at\n"

// The large test file must span at least two chunks, the units in which an import saves its progress. Short test
// runs set a rate limit, because that makes the chunks smaller, and so allows a smaller file.
var (
	largeRate  = storagetest.Size(10_000, 0)
	largeChunk = cmp.Or(largeRate, chunkLines)
	largeLines = storagetest.Size(largeChunk+500, 1_000_000)
)

func TestMain(m *testing.M) {
	storagetest.MainWithJob(m, func(ctx context.Context, store *sqlstore.Store) {
		go func() { _ = store.Run(ctx, ctx) }()
		_, _, _ = importText(ctx, Importer{Store: store, Rate: largeRate}, largeFile())
	})
}

// largeFile has likes of 1,000 videos. A line of its second half likes the video "marker".
func largeFile() string {
	file := []byte(header)
	for i := range largeLines {
		video := fmt.Sprint("old-", i%1000)
		if i == max(largeChunk, largeLines/2) {
			video = "marker"
		}
		file = fmt.Appendf(file, "user-%d,%s,1,2020-01-01\n", i, video)
	}
	return string(file)
}

func importText(ctx context.Context, im Importer, text string) (sum Summary, rejected []string, err error) {
	im.SlotOf = storagetest.SlotOf
	im.Reject = func(line int, reason error) { rejected = append(rejected, fmt.Sprintf("%d %.10s", line, reason)) }
	im.Progress = func(int64, int64) {}
	sum, err = im.Import(ctx, io.NewSectionReader(strings.NewReader(text), 0, int64(len(text))))
	return sum, rejected, err
}

type database struct{ storagetest.Database }

func newDatabase(tb testing.TB) database { return database{storagetest.NewDatabase(tb)} }

func (db database) load(text string, wantRejected ...string) Summary {
	sum, rejected, err := importText(db.Context(), Importer{Store: db.Store}, text)
	require.NoError(db, err)
	require.Equal(db, wantRejected, rejected)
	return sum
}

func (db database) export(format string) string {
	var out strings.Builder
	db.AwaitSnapshot()
	require.NoError(db, ExportAll(db.Context(), db.Store, &out, format, func() {}))
	return out.String()
}

// R55, R58
func TestNewestReactionUndoAndErasureWinAgainstFile(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.Write("cat", "undone", storage.Like)
	db.Write("cat", "undone", storage.None)
	_, err := erasure.Request(t.Context(), db.Store.DB, "erased", func(erasure.Receipt) {})
	require.NoError(t, err)
	const file = header + "undone,cat,1,2020-01-01\nerased,cat,1,2020-01-01\n"
	require.Equal(t, Summary{Unchanged: 1, Lost: 1, Erased: 1}, db.load(file))
	db.Exec("DELETE FROM reactions") // the sweeper deletes the tombstone
	require.Equal(t, Summary{Skipped: 2}, db.load(file))
	for _, line := range []string{"-1,2019-01-01", "1,2020-01-01T00:00:00+0200", "1,2020-06-01 00:00:00", "-1,2022-01-01\nann,cat,1,2022-01-01", "-1,2021-01-01", "-1,2022-01-01"} {
		db.load(header + "ann,cat," + line)
	}
	require.Equal(t, header+"ann,cat,LIKE,2022-01-01T00:00:00Z\n", db.export("csv"))
	require.Zero(t, db.Number(fmt.Sprintf("SELECT count(*) FROM changes WHERE cause IS DISTINCT FROM CASE user_id WHEN 'ann' THEN %d END", storage.CauseImport)),
		"only the imported changes have the cause import")
}

// R55, R58
func TestErasureAndRestoreDuringChunkAreNoticed(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads lock waits from pg_locks")
	db, failed := newDatabase(t), make(chan error, 1)
	db.Exec("BEGIN; SELECT 1 FROM slots FOR UPDATE")
	go func() {
		_, _, err := importText(t.Context(), Importer{Store: db.Store}, header+"ann,cat,1,2020-01-01")
		failed <- err
	}()
	storagetest.UntilBlocking(t, db.Conn)
	_, err := erasure.Request(t.Context(), db.Store.DB, "ann", func(erasure.Receipt) {})
	require.NoError(t, err)
	storagetest.Exec(t, storagetest.Conn(t, db.URL), "UPDATE erasures SET user_id = ''; TRUNCATE counter_shards") // TRUNCATE changes the identity, as a restore does
	db.Exec("ROLLBACK")
	require.ErrorContains(t, <-failed, "restored")
	require.Equal(t, 1, db.Number("SELECT count(*) FROM erasures WHERE user_id = 'ann'"))

	db.Exec("UPDATE erasures SET user_id = ''") // as if the import was killed before it restarted the erasure
	require.Equal(t, Summary{Erased: 1}, db.load(header+"ann,cat,1,2020-01-01"))
	require.Equal(t, 1, db.Number("SELECT count(*) FROM erasures WHERE user_id = 'ann'"))
}

// R58
func TestImportRejectsBadLinesAndExportRoundTrips(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.Exec("INSERT INTO videos VALUES ('closed', 3, 1, now())")
	db.load("\uFEFF"+`id,value,item_id,user_id,created_at
1,-1,"a,b","Zoë ""/""",2020-01-01 12:00:00.5+02
2,0,cat,ann,2020-01-01
3,1,c	t,ann,2020-01-01
4,1,cat,,2020-01-01
5,1,cat,ann,2999-01-01
6,1,cat
7,1,closed,ann,2020-01-01`, "3 reaction: ", "4 video_id: ", "5 user_id: i", "6 created_at", "7 want 5 col", "8 the video ")
	db.load(`{"user_id":9007199254740993,"item_id":7,"value":1,"created_at":"2020-01-01T00:00:00+05:30"}

{"user_id":{}}
[
{"user_id":"ann","item_id":"\\ufffd\ud800","value":1,"created_at":"2020-01-01"}
{"user_id":"ann","item_id":"\uFFFD\ud83c\udf89","value":0}`, "3 user_id: w", "4 want one J", "5 video_id: ", "6 reaction: ")
	// Leave video states out of the export. An import gives them new timestamps, so the compared exports would
	// differ.
	db.Exec("DELETE FROM videos")
	want := db.export("csv")
	require.Contains(t, want, `"Zoë ""/""","a,b",DISLIKE,2020-01-01T10:00:00.5Z`)
	require.Contains(t, want, "9007199254740993,7,LIKE,2019-12-31T18:30:00Z")
	for _, format := range []string{"csv", "jsonl"} {
		other := newDatabase(t)
		require.Equal(t, Summary{Changed: 2}, other.load(db.export(format)))
		require.Equal(t, want, other.export("csv"))
	}
	_, _, err := importText(t.Context(), Importer{Store: db.Store}, "ann,cat,1,2020-01-01")
	require.ErrorIs(t, err, ErrFormat)
}
