package transfer

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/retention"
	"likewise/storage/storagetest"
)

func (db database) loadWith(im Importer, lines string) Summary {
	im.Store = db.Store
	sum, rejected, err := importText(db.Context(), im, header+lines)
	require.NoError(db, err)
	require.Empty(db, rejected)
	return sum
}

// reactionOf returns the user's only reaction.
func (db database) reactionOf(user string) storage.Reaction {
	return storage.Reaction(db.Number("SELECT coalesce(max(reaction), 0)::INT8 FROM reactions WHERE user_id = $1", user))
}

// R55, R58
func TestOverwriteDoesWhatDryRunPredicts(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.loadWith(Importer{}, "ann,cat,-1,2024-01-01\nbob,cat,1,2024-01-01\ncy,cat,1,2024-01-01")
	db.Write("cat", "undone", storage.Like)
	db.Write("cat", "undone", storage.None)
	_, err := erasure.Request(t.Context(), db.Store.DB, "erased", func(erasure.Receipt) {})
	require.NoError(t, err)
	db.Exec("UPDATE erasures SET user_id = ''")               // the erasure is complete
	db.Exec("INSERT INTO videos VALUES ('cat', 2, 1, now())") // the video is disabled

	const file = "ann,cat,1,2024-01-01\nbob,cat,NONE,2020-01-01\ncy,cat,1,2020-01-01\nundone,cat,1,2020-01-01\nerased,cat,1,2020-01-01"
	const state = `SELECT (SELECT sum(version + extract(epoch FROM updated_at)::INT8) FROM reactions)::INT8 + (SELECT count(*) FROM changes)
		+ (SELECT count(*) FROM likewise_imports) + (SELECT count(*) FROM erasures WHERE user_id <> '')`
	for _, step := range []struct {
		im   Importer
		want Summary
	}{
		{Importer{}, Summary{Unchanged: 4, Lost: 3, Erased: 1}},
		{Importer{Overwrite: true}, Summary{Changed: 3, Unchanged: 1, Erased: 1}},
		{Importer{Overwrite: true}, Summary{Skipped: 5}},
		{Importer{Overwrite: true, Again: true}, Summary{Unchanged: 4, Erased: 1}},
	} {
		before, dry := db.Number(state), step.im
		dry.DryRun = true
		require.Equal(t, step.want, db.loadWith(dry, file))
		require.Equal(t, before, db.Number(state), "a dry run stores nothing")
		require.Equal(t, step.want, db.loadWith(step.im, file))
	}
	require.ElementsMatch(t, []string{"ann,cat,LIKE,2024-01-01T00:00:00Z", "cy,cat,LIKE,2020-01-01T00:00:00Z", "undone,cat,LIKE,2020-01-01T00:00:00Z"},
		slices.DeleteFunc(strings.Fields(db.export("csv")), func(line string) bool { return !strings.Contains(line, "LIKE") }))
	require.Equal(t, 1, db.Number("SELECT count(*) FROM reactions WHERE reaction = 0 AND updated_at > now() - INTERVAL '1 hour'"),
		"retention finds only tombstones that have the time of their undo")
	require.Zero(t, db.Drift())

	db.Exec("DELETE FROM videos")
	db.Write("cat", "ann", storage.None)
	require.Equal(t, 1, db.loadWith(Importer{Overwrite: true, Again: true}, file).Changed, "Again is a new start")
}

const interruptedFile = "bob,cat,1,2020-01-01\nann,cat,1,2020-01-01"

// interruptOverwrite interrupts an overwriting import before ann's like, and lets ann dislike.
func interruptOverwrite(t *testing.T) database {
	t.Helper()
	db := newDatabase(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, _, err := importText(ctx, Importer{Store: db.Store, Overwrite: true, Rate: 1, Observe: func(Write) { interrupt() }}, header+interruptedFile)
	require.ErrorIs(t, err, context.Canceled)
	db.Write("cat", "ann", storage.Dislike)
	return db
}

func continueOverwriteAfterClick(t *testing.T) storage.Reaction {
	t.Helper()
	db := interruptOverwrite(t)
	db.loadWith(Importer{Overwrite: true}, interruptedFile)
	return db.reactionOf("ann")
}

// R58
func TestOverwriteKeepsClickAfterFirstStart(t *testing.T) {
	t.Parallel()
	require.Equal(t, storage.Dislike, continueOverwriteAfterClick(t))
}

// R58
func TestImportNeedsAgainAfterTombstoneExpired(t *testing.T) {
	t.Parallel()
	db := interruptOverwrite(t)
	db.Write("cat", "ann", storage.None)
	db.AwaitSnapshot()
	sweep := retention.Config{Changes: time.Hour, Tombstones: time.Microsecond, Rate: 50_000, Slots: storage.AllSlots, Log: zap.NewNop()}
	storagetest.RunJob(t, retention.New(db.Store.DB, sweep).Run)
	wait.Until(t, "the tombstone is deleted", func() bool { return db.Number("SELECT count(*) FROM reactions") == 1 })

	_, _, err := importText(t.Context(), Importer{Store: db.Store, Overwrite: true}, header+interruptedFile)
	require.ErrorIs(t, err, ErrRevives)
	require.Equal(t, storage.None, db.reactionOf("ann"))

	db.loadWith(Importer{}, "cy,cat,1,") // a later import is not refused
	db.loadWith(Importer{Overwrite: true, Again: true}, interruptedFile)
	require.Equal(t, storage.Like, db.reactionOf("ann"))
}

// importInTwoChunks imports several lines of each of four users, and returns the users' reactions. The newest lines have
// NONE, DISLIKE, LIKE and DISLIKE. The spaces give the file two partitions.
func importInTwoChunks(t *testing.T, im Importer) []storage.Reaction {
	t.Helper()
	db := newDatabase(t)
	im.Rate = 3 // the lines in a chunk
	db.loadWith(im, "ann,cat,NONE,2021-01-01\nbob,cat,-1,2021-01-01\ncy,cat,NONE,2021-01-01\ndi,cat,1,2021-01-01\n"+
		"other,cat,1,"+strings.Repeat(" ", partitionBytes)+"\n"+
		"ann,cat,1,2020-01-01\nbob,cat,1,2020-01-01\ncy,cat,1,\ncy,cat,-1,2020-01-01\ndi,cat,-1,2021-01-01")
	return []storage.Reaction{db.reactionOf("ann"), db.reactionOf("bob"), db.reactionOf("cy"), db.reactionOf("di")}
}

// R58
func TestNewestLineWinsAcrossChunks(t *testing.T) {
	t.Parallel()
	for _, im := range []Importer{{}, {Overwrite: true}} {
		require.Equal(t, []storage.Reaction{storage.None, storage.Dislike, storage.Like, storage.Dislike}, importInTwoChunks(t, im), "overwrite: %t", im.Overwrite)
	}
}
