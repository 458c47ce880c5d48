package sqlstore_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// A batch writes to 40 slots while another transaction locks 8 of them, enough to block every connection for retries.
// After the batch's lock timeout, the writes to the 32 unlocked slots must still commit.
func TestLockedHeadsDoNotBlockOtherSlots(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "a batch on CockroachDB has only one slot")
	const locked, unlocked = 8, 32
	url := storagetest.URL(t)
	store := storagetest.Open(t, url, oneWorker, func(c *sqlstore.Config) { c.Timeouts.HeadLock = 100 * time.Millisecond })
	blocker, observer := storagetest.Conn(t, url), storagetest.Conn(t, url)
	storagetest.Exec(t, blocker, fmt.Sprintf("BEGIN; SELECT FROM slots WHERE slot < %d FOR UPDATE", locked))
	var writes []storage.Set
	for slot := range storage.Slot(locked + unlocked) {
		writes = append(writes, set("cat", usersOf("cat", slot, 1)[0], storage.Like))
	}
	replies := make(chan []txn.Reply, 1)
	go func() { replies <- store.SetAll(t.Context(), writes...) }()
	wait.Until(t, "the unlocked slots have committed", func() bool { return storagetest.Number(t, observer, "SELECT count(*) FROM reactions") == unlocked })
	storagetest.Exec(t, blocker, "ROLLBACK")
	for _, reply := range <-replies {
		require.NoError(t, reply.Err)
		require.True(t, reply.Result.Changed)
	}
	storagetest.Audit(t, url)
}

func TestFullQueueRejectsImmediately(t *testing.T) { // R54
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads lock waits from pg_stat_activity")
	url := storagetest.URL(t)
	store := storagetest.Open(t, url, oneWorker, func(c *sqlstore.Config) { c.Committer.QueueLimit = 5 })
	release := holdHead(t, url, 7)
	// All writes go to the locked slot 7, so that none can commit and free a place in the queue.
	users := usersOf("cat", 7, 21)
	blocked := setAsync(t.Context(), store, set("cat", users[0], storage.Like))
	awaitLockWaits(t, url, 1)
	ended := make(chan error, 20)
	for _, user := range users[1:] {
		go func() { ended <- store.SetAll(t.Context(), set("cat", user, storage.Like))[0].Err }()
	}
	for range 15 { // five writes are queued; the other 15 are rejected while the head is still locked
		var overloaded *storage.OverloadedError
		require.ErrorAs(t, <-ended, &overloaded)
		require.Positive(t, overloaded.RetryAfter)
	}
	release()
	require.NoError(t, errors.Join((<-blocked).Err, <-ended, <-ended, <-ended, <-ended, <-ended))
	storagetest.Audit(t, url)
}

func TestDrainFinishesAcceptedWrites(t *testing.T) { // R44
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads lock waits from pg_stat_activity")
	url := storagetest.URL(t)
	store, err := sqlstore.Open(t.Context(), storagetest.Config(url))
	require.NoError(t, err)
	t.Cleanup(store.Close)
	ctx, drain := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- store.Run(ctx, t.Context()) }()
	release := holdHead(t, url, slotOf("cat", "ann"))
	accepted := setAsync(t.Context(), store, set("cat", "ann", storage.Like))
	awaitLockWaits(t, url, 1)

	drain()
	wait.Until(t, "the store refuses new writes", func() bool {
		_, err := store.Set(t.Context(), set("cat", "bob", storage.None))
		return errors.Is(err, storage.ErrClosing)
	})
	require.Empty(t, ended, "Run waits for the accepted write")
	release()
	require.NoError(t, errors.Join((<-accepted).Err, <-ended))
	requireExact(t, store, "cat", storage.Tally{Likes: 1})
}

func TestExpiredIdempotencyKeyCanBeReused(t *testing.T) { // R9
	t.Parallel()
	store := storagetest.Store(t, func(c *sqlstore.Config) { c.Committer.KeyLifetime = time.Microsecond })
	write := set("cat", "ann", storage.Like)
	write.IdempotencyKey = "k"
	_, err := store.Set(t.Context(), write)
	require.NoError(t, err)
	write.Desired = storage.Dislike
	wait.Until(t, "the key has expired", func() bool {
		got, err := store.Set(t.Context(), write)
		return err == nil && got.Reaction == storage.Dislike
	})
}

// If a stored count is wrongly 0, undoing a like fails instead of leaving the count at 0. The failure increments the
// metric behind the alert LikewiseNegativeCountRefused.
func TestDriftedCountIsNotClamped(t *testing.T) { // R26, R52
	t.Parallel()
	for name, corruption := range map[string]string{
		"shard too low": "UPDATE counter_shards SET likes = 0",
		"shard missing": "DELETE FROM counter_shards",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := storagetest.URL(t)
			registry := prometheus.NewRegistry()
			store := storagetest.Open(t, url, func(c *sqlstore.Config) { c.Registerer = registry })
			storagetest.Write(t, store, "cat", "ann", storage.Like)
			storagetest.Exec(t, storagetest.Conn(t, url), corruption)
			_, err := store.Set(t.Context(), set("cat", "ann", storage.None))
			require.Error(t, err)
			require.NotErrorIs(t, err, storage.ErrOutcomeUnknown)
			require.Positive(t, metricSum(t, registry, "likewise_storage_refused_negatives_total"))
			state := readReaction(t, store, "cat", "ann")
			require.Equal(t, storage.Like, state.Reaction, "the whole write is rolled back")
		})
	}
}
