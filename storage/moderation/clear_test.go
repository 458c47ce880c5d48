package moderation

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/erasure"
	"likewise/storage/retention"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// clearTest has a database in which ann likes the video cat.
type clearTest struct {
	*testing.T
	Clears
	conn *pgx.Conn
}

func newClearTest(t *testing.T) clearTest {
	url := storagetest.URL(t)
	c := clearTest{t, Clears{storagetest.Open(t, url), time.Hour}, storagetest.Conn(t, url)}
	c.react(storage.Like)
	return c
}

func (c clearTest) react(desired storage.Reaction) {
	storagetest.Write(c, c.Store, "cat", "ann", desired)
}

// remove clears the users whose ids start with "a". Ann makes the racing reactions between the scan and the removal.
func (c clearTest) remove(racing ...storage.Reaction) (time.Time, ClearStep) {
	start, err := c.Store.DB.Now(c.Context())
	require.NoError(c, err)

	step, err := c.Remove(c.Context(), Clear{Start: start}, Selection{UsersWithPrefix("a"), func(sqlstore.ListEntry) bool {
		for _, desired := range racing {
			c.react(desired)
		}
		return true
	}}, sqlstore.ListEntry{})
	require.NoError(c, err)
	return start, step
}

// undo undoes a clear for ann.
func (c clearTest) undo(start time.Time) ClearStep {
	step, err := c.Undo(c.Context(), start, Users{"ann", "ann"}, sqlstore.ListEntry{})
	require.NoError(c, err)
	return step
}

func (c clearTest) erase(user storage.UserID) {
	_, err := erasure.Eraser{Store: c.Store}.Erase(c.Context(), user, func(erasure.Receipt) {})
	require.NoError(c, err)
}

// R55
func TestUndoRestoresOneUserWithTimeOnceVideoIsNotDeleted(t *testing.T) {
	t.Parallel()
	c := newClearTest(t)
	c.erase("ann") // an erasure does not cover later reactions
	c.react(storage.Dislike)
	const checksum = "SELECT sum(reaction * extract(microseconds FROM updated_at))::INT8 FROM reactions"
	before := storagetest.Number(t, c.conn, checksum)

	storagetest.Write(t, c.Store, "cat", "an", storage.Like)
	storagetest.Write(t, c.Store, "cat", "anna", storage.Like)
	storagetest.Exec(t, c.conn, "INSERT INTO videos (video_id, state, updated_at) VALUES ('cat', $1, now())", storage.VideoDeleted)
	start, _ := c.remove()
	require.Equal(t, ClearStep{Skipped: 1}, c.undo(start))

	storagetest.Exec(t, c.conn, "UPDATE videos SET state = $1", storage.VideoDisabled)
	require.Equal(t, ClearStep{Changed: 1}, c.undo(start))
	require.Zero(t, c.undo(start))
	require.Equal(t, before, storagetest.Number(t, c.conn, checksum))
}

// R55
func TestUndoSkipsReaction(t *testing.T) {
	t.Parallel()
	for name, afterClear := range map[string]func(clearTest){
		"newer dislike": func(c clearTest) { c.react(storage.Dislike) },
		"second clear": func(c clearTest) {
			c.react(storage.Like)
			c.remove()
		},
		"new tombstone after a sweep": func(c clearTest) {
			storagetest.Exec(c, c.conn, "DELETE FROM reactions")
			c.react(storage.Like)
			c.react(storage.None)
		},
		"erased": func(c clearTest) { c.erase("ann") },
		"merged into an erased user": func(c clearTest) {
			require.NoError(c, erasure.RecordMerge(c.Context(), c.Store.DB, "ann", "bob"))
			c.erase("bob")
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClearTest(t)
			start, _ := c.remove()
			afterClear(c)
			require.Equal(t, ClearStep{Skipped: 1}, c.undo(start))
		})
	}
}

// The user's own undo leaves a tombstone with exactly the version that the clear's tombstone would have.
func TestClearDoesNotRecordRacingChange(t *testing.T) {
	t.Parallel()
	for racing, want := range map[storage.Reaction]ClearStep{storage.None: {}, storage.Dislike: {Skipped: 1}} {
		c := newClearTest(t)
		start, step := c.remove(racing)
		require.Equal(t, want, step)
		require.Zero(t, c.undo(start))
	}
}

// R55
func TestClearExpiresWithItsRecords(t *testing.T) {
	t.Parallel()
	c := newClearTest(t)
	c.remove()
	storagetest.Exec(t, c.conn, "UPDATE likewise_clears SET started_at = '2000-01-01T00:00:00Z'")
	storagetest.Exec(t, c.conn, "UPDATE likewise_cleared_reactions SET started_at = '2000-01-01T00:00:00Z'")
	expired := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

	_, err := c.Undo(t.Context(), expired, Users{}, sqlstore.ListEntry{})
	require.ErrorIs(t, err, ErrNoClear)
	_, err = c.Remove(t.Context(), Clear{Start: expired}, Selection{}, sqlstore.ListEntry{})
	require.ErrorIs(t, err, ErrNoClear)
	_, err = c.Remove(t.Context(), Clear{Start: expired.AddDate(200, 0, 0)}, Selection{}, sqlstore.ListEntry{})
	require.ErrorIs(t, err, ErrNoClear)

	c.remove() // finds nothing, and so stores nothing
	c.react(storage.Like)
	recent, _ := c.remove()

	cfg := retention.Config{Tombstones: time.Hour, Rate: 1000, Slots: storage.AllSlots, Log: zap.NewNop()}
	storagetest.RunJob(t, retention.New(c.Store.DB, cfg).Run)
	wait.Until(t, "each table has one row", func() bool {
		return storagetest.Number(t, c.conn, "SELECT count(*) FROM likewise_clears, likewise_cleared_reactions") == 1
	})
	require.Equal(t, ClearStep{Changed: 1}, c.undo(recent))
}
