package transfer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/reconcile"
	"likewise/storage/storagetest"
)

const totalsHeader = "video_id,likes,dislikes\n"

// loadTotals imports text as a file of counts per video. report holds the import's TotalsPlan and its rejected
// lines.
func (db database) loadTotals(im Importer, text string) (sum Summary, report string) {
	im.Store, im.SlotOf, im.Progress = db.Store, storagetest.SlotOf, func(int64, int64) {}
	im.Reject = func(line int, reason error) { report += fmt.Sprintf("%d %.9s, ", line, reason) }
	sum, err := im.ImportTotals(db.Context(), strings.NewReader(text), func(p TotalsPlan) { report += fmt.Sprintf("+%d -%d", p.Add, p.Remove) })
	require.NoError(db, err)
	return sum, report
}

func (db database) counts(video string) [2]int {
	where := " FROM counter_shards WHERE video_id = '" + video + "'"
	return [2]int{db.Number("SELECT coalesce(sum(likes), 0)::INT8" + where), db.Number("SELECT coalesce(sum(dislikes), 0)::INT8" + where)}
}

// R58
func TestTotalsAddToRealReactionsAndFollowTheLastFile(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.Write("cat", "ann", storage.Like)
	db.Exec("INSERT INTO videos VALUES ('closed', 2, 1, now()), ('gone', 3, 1, now())")
	// Store reactions that the next import must correct: a gap in the numbering of the made-up users, as after an
	// interrupted import, and a dislike by a user that should hold a like.
	db.load(header + "§total:like:4,cat,LIKE,2020-01-01\n§total:like:2,cat,DISLIKE,2020-01-01")
	db.load(header + storage.DecodeUserID(storage.MadeUpUser("like:9").Moved("merged", "closed")) + ",closed,LIKE,")
	for _, step := range []struct {
		name, file, report string
		importer           Importer
		cat                [2]int
	}{
		{name: "dry run", file: "cat,5,2", importer: Importer{DryRun: true}, report: "+6 -0", cat: [2]int{2, 1}},
		{name: "first", file: "cat,5,2\nclosed,3,", report: "+9 -0", cat: [2]int{6, 2}},
		{name: "repeat", file: "cat,5,2\nclosed,3,", report: "+0 -0", cat: [2]int{6, 2}},
		{name: "lower", file: "cat,0,3", report: "+1 -5", cat: [2]int{1, 3}},
		{name: "first again", file: "cat,5,2\nclosed,3,", report: "+5 -1", cat: [2]int{6, 2}},
		{
			name: "bad lines", file: "cat,4,2\ncat,9,9\n,1,1\na,-1,0\nb,1,1.5\nc,1260759144,0\ngone,7,7", cat: [2]int{5, 2},
			report: "3 video_id:, 4 video_id:, 5 likes: wa, 6 dislikes:, 7 likes: wa, 8 the video, +0 -1",
		},
	} {
		_, report := db.loadTotals(step.importer, totalsHeader+step.file)
		require.Equal(t, step.report, report, step.name)
		require.Equal(t, step.cat, db.counts("cat"), step.name)
	}
	require.Equal(t, [2]int{4, 0}, db.counts("closed"), "a file changes only the videos that it names, and no merged total")

	db.AwaitSnapshot()
	_, err := reconcile.Reconciler{Store: db.Store.DB, Actor: "test"}.Reconcile(t.Context(), "cat")
	require.NoError(t, err)
	require.Equal(t, [2]int{5, 2}, db.counts("cat"), "after reconcile")
	require.Zero(t, db.Number("SELECT count(*) FROM audits"))
}

// R58
func TestExportCarriesMadeUpUsersAndStates(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	const totals = totalsHeader + "closed,2,1\ngone,1,0"
	db.loadTotals(Importer{}, totals)
	db.Exec("INSERT INTO videos VALUES ('closed', 2, 1, now()), ('gone', 3, 1, now()), ('reopened', 1, 2, now())")
	const states = "SELECT count(*) FROM videos WHERE (video_id, state) IN (('closed', 2), ('gone', 3))"
	for _, format := range []string{"csv", "jsonl"} {
		file, other := db.export(format), newDatabase(t)
		sum, _, err := importText(t.Context(), Importer{Store: other.Store, DryRun: true}, file)
		require.NoError(t, err)
		require.Equal(t, 6, sum.Changed)
		require.Zero(t, other.Number(states), "after a dry run")

		poll, err := other.Store.CountChanges(t.Context(), nil, 0)
		require.NoError(t, err)
		require.Equal(t, Summary{Changed: 6}, other.load(file))
		other.AwaitSnapshot()
		poll, err = other.Store.CountChanges(t.Context(), poll.Snapshot.Position, 6)
		require.NoError(t, err)
		require.ElementsMatch(t, []storage.VideoID{"closed", "gone"}, poll.Reload, "nodes learn of the imported states")

		require.Equal(t, 2, other.Number(states))
		sum, _ = other.loadTotals(Importer{}, totals)
		require.Equal(t, Summary{Unchanged: 3, Rejected: 1}, sum)
	}
	db.load(header+",reopened,DELETED,\n,closed,DISABLED,\nann,cat,DELETED,\n§total:like:01,cat,LIKE,", "4 reaction: ", "5 user_id: w", "2 the video ")
	require.Equal(t, 1, db.Number("SELECT state FROM videos WHERE video_id = 'reopened'"), "a stored state wins")
}

// BenchmarkTotals imports totals, and a file with a line for each of their likes. Each video has 100 likes.
func BenchmarkTotals(b *testing.B) {
	likes := storagetest.Size(20_000, 1_000_000)
	totals, lines := []byte(totalsHeader), []byte(header)
	for i := range likes {
		if i%100 == 0 {
			totals = fmt.Appendf(totals, "video-%d,100,0\n", i/100)
		}
		lines = fmt.Appendf(lines, "user-%d,video-%d,LIKE,2020-01-01\n", i, i/100)
	}
	for name, load := range map[string]func(database){
		"totals": func(db database) { db.loadTotals(Importer{}, string(totals)) },
		"lines":  func(db database) { db.load(string(lines)) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				db := newDatabase(b)
				b.StartTimer()
				load(db)
				require.Equal(b, likes, db.Number("SELECT sum(likes)::INT8 FROM counter_shards"))
			}
			b.ReportMetric(float64(b.N*likes)/b.Elapsed().Seconds(), "likes/s")
		})
	}
}
