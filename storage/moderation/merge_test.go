package moderation

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/storagetest"
)

type mergeTest struct {
	*testing.T
	Merger
	url  string
	conn *pgx.Conn
	// race, if not nil, runs once, after a step has read its reactions and before it copies them.
	race func()
}

func newMergeTest(t *testing.T) *mergeTest {
	url := storagetest.URL(t)
	m := &mergeTest{T: t, url: url, conn: storagetest.Conn(t, url)}
	m.Store = storagetest.Open(t, url)
	m.SlotOf = func(video storage.VideoID, user storage.UserID) storage.Slot {
		if m.race != nil {
			m.race()
			m.race = nil
		}
		return storagetest.SlotOf(video, user)
	}
	return m
}

// like stores likes with a time in 2020.
func (m *mergeTest) like(video string, users ...string) {
	storagetest.WriteMany(m, m.Store, len(users), func(i int) storage.Set {
		set := storagetest.Set(video, users[i], storage.Like)
		set.ImportedTime = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
		return set
	})
}

func (m *mergeTest) requireReactions(want ...string) {
	m.Helper()
	rows, _ := m.conn.Query(m.Context(), "SELECT video_id || ' ' || user_id || ' ' || reaction::TEXT FROM reactions WHERE reaction <> 0")
	stored, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(m, err)
	require.ElementsMatch(m, want, stored)
	require.Zero(m, storagetest.Drift(m, m.conn))
}

// mergeAll does all steps of a merge. It returns their sums as text, or the text of the first error.
func mergeAll[ID ~string](t *testing.T, merge func(context.Context, ID, ID, MergePosition) (MergeStep, error), oldID, newID ID) string {
	var sum MergeStep
	for {
		step, err := merge(t.Context(), oldID, newID, sum.Next)
		if err != nil {
			return err.Error()
		}

		sum = MergeStep{sum.Added + step.Added, sum.Removed + step.Removed, sum.Left + step.Left, step.Next}
		if sum.Next == (MergePosition{}) {
			return fmt.Sprintf("%d added, %d removed, %d left", sum.Added, sum.Removed, sum.Left)
		}
	}
}

// R55
func TestMergeKeepsChoicesAndReportsRacingWrites(t *testing.T) {
	t.Parallel()
	m := newMergeTest(t)
	m.like("new", "undone")
	storagetest.Write(t, m.Store, "new", "undone", storage.None)
	m.like("new", "both")
	m.like("old", "only", "undone", "switches")
	storagetest.Write(t, m.Store, "old", "both", storage.Dislike) // even a newer reaction loses

	m.race = func() {
		storagetest.Write(t, m.Store, "old", "switches", storage.Dislike)
		storagetest.Write(t, m.Store, "old", "late", storage.Like)
	}
	require.Equal(t, "2 added, 2 removed, 3 left", mergeAll(t, m.Videos, "old", "new"))
	m.requireReactions("new only 1", "new both 1", "new switches 1", "old undone 1", "old switches 2", "old late 1")
	require.EqualValues(t, 3, storagetest.Number(t, m.conn, "SELECT count(*) FROM reactions WHERE video_id = 'new' AND updated_at < '2021-01-01'"))

	require.Equal(t, "1 added, 2 removed, 1 left", mergeAll(t, m.Videos, "old", "new"), "a repeat")
	require.Equal(t, "0 added, 0 removed, 4 left", mergeAll(t, m.Videos, "new", "old"), "a merge back loses nothing")
}

// Each node merges one user into the next user of a cycle. All users of the cycle like the same video.
func TestMergesInCycleLoseNoReaction(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "the emulation of CockroachDB is not SERIALIZABLE")
	m := newMergeTest(t)
	nodes := []Merger{m.Merger, {Store: storagetest.Open(t, m.url)}, {Store: storagetest.Open(t, m.url)}}

	for round := range 20 {
		size := 2 + round%2
		video := fmt.Sprint(round)
		users := []string{"a" + video, "b" + video, "c" + video}[:size]
		m.like(video, users...)

		var reading, merges sync.WaitGroup
		reading.Add(size)
		for i, node := range nodes[:size] {
			hasRead := sync.OnceFunc(reading.Done)
			node.SlotOf = func(video storage.VideoID, user storage.UserID) storage.Slot {
				hasRead()
				reading.Wait() // all nodes copy at the same time
				return m.SlotOf(video, user)
			}
			merges.Go(func() {
				defer hasRead()
				assert.Contains(t, mergeAll(t, node.Users, storage.UserID(users[i]), storage.UserID(users[(i+1)%size])), "0 added")
			})
		}
		merges.Wait()
	}

	require.EqualValues(t, 20, storagetest.Number(t, m.conn, "SELECT count(DISTINCT video_id) FROM reactions WHERE reaction <> 0"))
}

func TestMergeAddsNothingToDeletedVideo(t *testing.T) {
	t.Parallel()
	m := newMergeTest(t)
	m.like("disabled", "ann")
	m.like("deleted", "ann")
	storagetest.Exec(t, m.conn, "INSERT INTO videos VALUES ('disabled', 2, 1, now()), ('deleted', 3, 1, now())")

	require.Equal(t, "1 added, 1 removed, 1 left", mergeAll(t, m.Users, "ann", "bob"))
	require.Contains(t, mergeAll(t, m.Videos, "disabled", "deleted"), "deleted video")

	mergeAll(t, m.Videos, "deleted", "cat")
	mergeAll(t, m.Videos, "disabled", "cat")
	m.requireReactions("cat ann 1", "cat bob 1")
}

func TestMergeAddsUpImportedTotals(t *testing.T) {
	t.Parallel()
	m := newMergeTest(t)
	madeUp := string(storage.MadeUpUser("like:1"))
	m.like("a", madeUp)
	m.like("b", madeUp)
	mergeAll(t, m.Videos, "a", "b")
	mergeAll(t, m.Videos, "b", "c")

	// The video a has its like again, as after another import, or a kill between the copy and the removal.
	storagetest.Write(t, m.Store, "a", madeUp, storage.Like)
	require.Equal(t, "0 added, 1 removed, 0 left", mergeAll(t, m.Videos, "a", "c"))

	storagetest.Exec(t, m.conn, "DELETE FROM reactions WHERE reaction = 0") // the tombstones expire
	mergeAll(t, m.Videos, "c", "a")
	m.requireReactions("a "+madeUp+" 1", "a "+madeUp+"@3e23e8160039594a 1")
}

func TestMergeKeepsErasedUsersErased(t *testing.T) {
	t.Parallel()
	m := newMergeTest(t)
	m.like("old", "erased", "ann")

	m.race = func() {
		_, err := erasure.Eraser{Store: m.Store}.Erase(t.Context(), "erased", func(erasure.Receipt) {})
		require.NoError(t, err)
	}
	require.Equal(t, "1 added, 1 removed, 0 left", mergeAll(t, m.Videos, "old", "new"))

	m.like("imported", "erased")
	require.Contains(t, mergeAll(t, m.Users, "ann", "erased"), "an erased user")
	require.Contains(t, mergeAll(t, m.Users, "erased", "ann"), "being erased")

	m.requireReactions("new ann 1", "imported erased 1")
	require.EqualValues(t, 1, storagetest.Number(t, m.conn, "SELECT count(*) FROM erasures WHERE user_id = 'erased'"), "the erasure restarts")
	require.Zero(t, storagetest.Number(t, m.conn, "SELECT count(*) FROM likewise_merges"))
}

func TestMergeOfSeveralStepsIsRecordedOnce(t *testing.T) {
	t.Parallel()
	m := newMergeTest(t)
	storagetest.WriteMany(t, m.Store, 2*mergeMoveRows, func(i int) storage.Set { return storagetest.Set(fmt.Sprint(i), "old", storage.Like) })

	m.race = func() {
		storagetest.Write(t, m.Store, "later", "old", storage.Like)
	}
	require.Equal(t, "128 added, 128 removed, 1 left", mergeAll(t, m.Users, "old", "new"))

	// The erasure covers the old id's reactions from before the first step, and no later reaction.
	m.like("restored", "old")
	_, err := erasure.Eraser{Store: m.Store}.Erase(t.Context(), "new", func(erasure.Receipt) {})
	require.NoError(t, err)
	m.requireReactions("later old 1")
}
