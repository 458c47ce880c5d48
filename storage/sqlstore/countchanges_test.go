package sqlstore_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/reconcile"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// awaitChanges returns up to three updates after an earlier poll, from a snapshot that is newer than the call.
func awaitChanges(t *testing.T, s *sqlstore.Store, earlier storage.CountChanges) (poll storage.CountChanges) {
	t.Helper()
	now, err := s.Now(t.Context())
	require.NoError(t, err)

	wait.Until(t, "a poll has a new snapshot", func() bool {
		poll, err = s.CountChanges(t.Context(), earlier.Snapshot.Position, 3)
		return err == nil && poll.Snapshot.SnapshotTime().After(now)
	})
	require.True(t, poll.Snapshot.Position.Covers(earlier.Snapshot.Position))
	return poll
}

// R33, R42
func TestCountChangesListEveryUpdate(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	testCountChanges(t, open(t, url), url)
}

// R46: pg_restore fills the table videos last. Until then, a node caches each deleted video as active.
func TestCountChangesListStatesThatRestoreLoadsLast(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	s := open(t, url)
	conn := storagetest.Conn(t, url)

	setState(t, s, "dog", storage.VideoDeleted)
	storagetest.Exec(t, conn, "DELETE FROM videos")
	poll := awaitChanges(t, s, storage.CountChanges{})

	storagetest.Exec(t, conn, "INSERT INTO videos (video_id, state, updated_at, sequence_number) VALUES ('dog', 3, now(), 1)")
	require.Equal(t, []storage.VideoID{"dog"}, awaitChanges(t, s, poll).Reload)
}

// testCountChanges makes each kind of update, and requires that the next poll lists the update.
func testCountChanges(t *testing.T, s *sqlstore.Store, url string) {
	t.Helper()
	ctx := t.Context()
	conn := storagetest.Conn(t, url)

	start := awaitChanges(t, s, storage.CountChanges{})
	require.False(t, start.Complete, "no position was given")
	require.Equal(t, s.Identity(), start.Snapshot.Identity)
	before := readCounts(t, s, storage.Follower, "cat")

	requireSetAll(t, s, set("cat", "ann", storage.Like), set("cat", "ann", storage.Dislike))
	release := holdHead(t, url, 0)
	poll := awaitChanges(t, s, start)
	release()
	after := readCounts(t, s, storage.Follower, "cat")
	require.True(t, poll.Complete)
	require.Equal(t, []storage.VideoShard{{Video: "cat", CounterShard: after.Shards[0]}}, poll.Shards)
	require.Empty(t, poll.Reload)
	require.False(t, before.Position.Covers(poll.Snapshot.Position))
	require.Equal(t, after.Source == storage.Follower, after.Position.Covers(poll.Snapshot.Position))

	storagetest.Exec(t, conn, "DELETE FROM counter_shards")
	require.Equal(t, []storage.VideoID{"cat"}, awaitChanges(t, s, start).Reload, "the shard of a change is gone")

	_, err := reconcile.Reconciler{Store: s.DB}.Reconcile(ctx, "cat")
	require.NoError(t, err)
	setState(t, s, "dog", storage.VideoDeleted)
	poll = awaitChanges(t, s, poll)
	require.True(t, poll.Complete)
	require.ElementsMatch(t, []storage.VideoID{"cat", "dog"}, poll.Reload)

	tooMany := awaitChanges(t, s, start)
	require.Equal(t, storage.CountChanges{Snapshot: tooMany.Snapshot, Changes: 4}, tooMany)

	require.NoError(t, projection.SetMode(ctx, s.DB, projection.Async, func(int) {}))
	written := storagetest.Write(t, s, "fox", "ann", storage.Like)
	poll = awaitChanges(t, s, poll)
	require.Equal(t, storage.CountChanges{Snapshot: poll.Snapshot, Complete: true}, poll, "the write is not counted yet")
	require.Less(t, poll.Snapshot.AsOf, written.CommittedAt)

	require.NoError(t, projection.SetMode(ctx, s.DB, projection.Sync, func(int) {}))
	require.Len(t, awaitChanges(t, s, poll).Shards, 1, "the switch has counted the write")

	storagetest.Exec(t, conn, "DELETE FROM changes")
	require.False(t, awaitChanges(t, s, poll).Complete, "the log is trimmed")
}
