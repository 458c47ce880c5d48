package transfer

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/schema"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// queryLines returns the rows of a query with one text column, each row as a line.
func queryLines(t *testing.T, conn *pgx.Conn, sql string) string {
	t.Helper()
	rows, _ := conn.Query(t.Context(), sql) // CollectRows returns the error
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	return strings.Join(lines, "\n") + "\n"
}

// loadShards gives the videos 1, 2 and so on three counter shards each. Video n has 3n likes and 3 dislikes.
const loadShards = `INSERT INTO counter_shards (video_id, counter_slot, likes, dislikes, rev, updated_at)
	SELECT n::TEXT, 100 * s, n, 1, 1, now() FROM generate_series(1, $1::INT8) AS v (n), generate_series(0, 2) AS shards (s)`

// R29. The export reads 10,000 counter shards per query, and each video here has three. So one video's shards are split
// between two queries, and must still be summed.
func TestExportCountsSumsShardsAcrossPages(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	conn := storagetest.Conn(t, url)
	storagetest.Exec(t, conn, loadShards, 3400)
	storagetest.Exec(t, conn, "INSERT INTO videos (video_id, state, updated_at) VALUES ('1', 3, now()), ('2', 2, now()), ('3', 1, now())")

	want := queryLines(t, conn, "SELECT n::TEXT || ',' || (3 * n)::TEXT || ',3' FROM generate_series(2, 3400) AS v (n) ORDER BY n::TEXT")
	view := queryLines(t, conn, "SELECT concat_ws(',', video_id, likes::TEXT, dislikes::TEXT) FROM video_counts ORDER BY video_id")
	require.Equal(t, want, view, "only the deleted video 1 is missing")

	db := storagetest.Open(t, url).DB
	storagetest.AwaitSnapshot(t, db)

	var file strings.Builder
	require.NoError(t, ExportCounts(t.Context(), db, &file, "csv", func() {}))
	require.Equal(t, "video_id,likes,dislikes\n"+want, file.String())
}

// guideSite is a test database with the example table of posts from deploy/docs/sql.md, and that guide's example
// statements for PostgreSQL.
type guideSite struct {
	store                    *sqlstore.Store
	conn                     *pgx.Conn
	page, mostLiked, refresh string
}

func newGuideSite(tb testing.TB, posts int) guideSite {
	tb.Helper()
	storagetest.NeedsPostgreSQL(tb, "the guide has other statements for CockroachDB")
	guide, err := os.ReadFile("../../deploy/docs/sql.md")
	require.NoError(tb, err)
	blocks := regexp.MustCompile("```sql\n([A-Z][^`]*)```").FindAllStringSubmatch(string(guide), -1)
	require.Len(tb, blocks, 4)
	url := storagetest.URL(tb)
	conn := storagetest.Conn(tb, url)
	storagetest.Exec(tb, conn, loadShards, posts)
	storagetest.Exec(tb, conn, "CREATE TABLE posts (id INT8 PRIMARY KEY, title TEXT)")
	storagetest.Exec(tb, conn, "INSERT INTO posts SELECT n, 'post ' || n FROM generate_series(1, $1::INT8) AS p (n)", posts)
	storagetest.Exec(tb, conn, "ANALYZE posts, counter_shards, videos;"+blocks[1][1]+"ANALYZE most_liked")
	return guideSite{store: storagetest.Open(tb, url), conn: conn, page: blocks[0][1], mostLiked: blocks[2][1], refresh: blocks[3][1]}
}

// R29
func TestCountsViewGuideQueriesRun(t *testing.T) {
	t.Parallel()
	site := newGuideSite(t, 20)
	requireFirstRow := func(want []any, sql string, args ...any) {
		rows, _ := site.conn.Query(t.Context(), sql, args...) // CollectOneRow returns the error
		row, err := pgx.CollectOneRow(rows, pgx.CollectableRow.Values)
		require.NoError(t, err)
		require.Equal(t, want, row)
	}
	requireFirstRow([]any{"7", int64(21), int64(3)}, site.page, []string{"7", "unknown"})
	requireFirstRow([]any{"post 20", int64(60)}, site.mostLiked)

	storagetest.Write(t, site.store, "20", "ann", storage.Like)
	storagetest.Exec(t, site.conn, "BEGIN;"+site.refresh)
	require.NoError(t, site.store.Schema.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()}), "a running refresh must not block a migration")
	storagetest.Exec(t, site.conn, "COMMIT")
	requireFirstRow([]any{"post 20", int64(61)}, site.mostLiked)
}

// BenchmarkCountsView measures the costs that deploy/docs/sql.md states.
func BenchmarkCountsView(b *testing.B) {
	videos := storagetest.Size(5000, 1_000_000)
	site, posts := newGuideSite(b, videos), make([]string, 50)
	b.Run("page", func(b *testing.B) {
		for n := 0; b.Loop(); n++ {
			for i := range posts {
				posts[i] = fmt.Sprint(1 + (n+i*videos/len(posts))%videos)
			}
			storagetest.Exec(b, site.conn, site.page, posts)
		}
	})
	b.Run("most liked", func(b *testing.B) {
		for b.Loop() {
			storagetest.Exec(b, site.conn, site.mostLiked)
		}
	})
	b.Run("refresh", func(b *testing.B) {
		for b.Loop() {
			b.StopTimer()
			storagetest.Exec(b, site.conn, "UPDATE counter_shards SET likes = likes + 1 WHERE video_id LIKE '%00'")
			b.StartTimer()
			storagetest.Exec(b, site.conn, site.refresh)
		}
	})
	b.Run("export", func(b *testing.B) {
		for b.Loop() {
			require.NoError(b, ExportCounts(b.Context(), site.store.DB, io.Discard, "csv", func() {}))
		}
	})
}
