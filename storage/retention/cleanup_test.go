package retention

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"likewise/storage"
	"likewise/storage/projection"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// R8
func TestCountsEqualRowsThroughTheLifeOfAVideo(t *testing.T) {
	t.Parallel()
	for _, mode := range []projection.Mode{projection.Sync, projection.Async} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			url := storagetest.URL(t)
			store, conn, blocker := storagetest.Open(t, url), storagetest.Conn(t, url), storagetest.Conn(t, url)
			if mode == projection.Async {
				storagetest.CountAsynchronously(t, store)
			}
			storagetest.RunJob(t, projection.New(store.DB, storage.AllSlots, zap.NewNop(), nil).Run)
			job := VideoCleanup{Store: store, Slots: storage.AllSlots, Retention: time.Hour, Log: zap.NewNop()}
			rows := func() int64 { return storagetest.Number(t, conn, "SELECT count(*) FROM reactions WHERE reaction <> 0") }
			step := func(state storage.VideoState, wantRows int64) {
				t.Helper()
				_, err := store.SetVideoState(t.Context(), "cat", state)
				require.NoError(t, err)
				storagetest.AwaitSnapshot(t, store.DB)
				require.NoError(t, job.pass(t.Context()))
				require.Zero(t, storagetest.Drift(t, conn))
				require.Equal(t, wantRows, rows())
			}
			const perSlot = cleanupChunk + 8
			likeInSlots(t, store, perSlot, 1, 2)
			step(storage.VideoDeleted, 2*perSlot) // the video was deleted too recently to lose its reactions
			job.Retention = 0
			step(storage.VideoActive, 2*perSlot)
			step(storage.VideoDisabled, 2*perSlot)

			// Undelete the video while the clean-up waits for the lock of slot 2. That slot's reactions must stay.
			// The test detects the wait through pg_locks, which only works on PostgreSQL.
			if !storagetest.OnCockroachDB() {
				_, err := store.SetVideoState(t.Context(), "cat", storage.VideoDeleted)
				require.NoError(t, err)
				storagetest.Exec(t, blocker, "BEGIN; SELECT FROM slots WHERE slot = 2 FOR UPDATE")
				awaitPass := storagetest.RunJob(t, func(context.Context) { assert.NoError(t, job.pass(t.Context())) })
				storagetest.UntilBlocking(t, blocker)
				storagetest.Exec(t, blocker, "UPDATE videos SET state = 1, generation = generation + 1; COMMIT")
				awaitPass()
				storagetest.Write(t, store, "cat", "ann", storage.Like)
				step(storage.VideoActive, perSlot+1)
			}
			step(storage.VideoDeleted, 0)
			require.Zero(t, storagetest.Number(t, conn, fmt.Sprintf("SELECT count(*) FROM changes WHERE cause IS DISTINCT FROM CASE next WHEN 0 THEN %d END", storage.CauseCleanup)),
				"each removal has the cause clean-up, and each like has NULL")
			storagetest.Audit(t, url)
		})
	}
}

func likeInSlots(t *testing.T, store *sqlstore.Store, perSlot int, slots ...storage.Slot) {
	t.Helper()
	storagetest.WriteMany(t, store, perSlot*len(slots), func(i int) storage.Set {
		return storage.Set{Slot: slots[i%len(slots)], Video: "cat", User: storage.UserID(fmt.Sprint(i)), Desired: storage.Like}
	})
}
