package sqlstore_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/storage"
	"likewise/storage/groupcommit"
	"likewise/storage/schema"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// holdHead locks a slot's head in a separate transaction until the test calls release. It
// imitates a node that stalls between the two round trips of a write transaction.
func holdHead(t *testing.T, url string, slot storage.Slot) (release func()) {
	t.Helper()
	conn := storagetest.Conn(t, url)
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "SELECT FROM slots WHERE slot = $1 FOR UPDATE", int64(slot))
	require.NoError(t, err)
	return func() { require.NoError(t, tx.Rollback(t.Context())) }
}

// userInOtherSlot returns a user whose reaction to the video is in a different slot than the
// given user's.
func userInOtherSlot(video storage.VideoID, user storage.UserID) storage.UserID {
	for i := 0; ; i++ {
		other := storage.UserID(fmt.Sprintf("user-%d", i))
		if slotOf(video, other) != slotOf(video, user) {
			return other
		}
	}
}

func oneWorker(c *sqlstore.Config) { c.Committer.Workers = 1 }

// longTimeout sets a request timeout that even a busy machine does not reach. It is for tests
// that are not about deadlines.
func longTimeout(c *sqlstore.Config) { c.Committer.RequestTimeout = pollTimeout }

func TestLockedHeadDelaysOtherSlotsOnlyOnce(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	store := storagetest.Open(t, url, oneWorker)
	release := holdHead(t, url, slotOf("cat", "ann"))
	var wg sync.WaitGroup
	wg.Go(func() {
		got, err := store.Set(t.Context(), set("cat", "ann", storage.Like))
		if err != nil {
			t.Error(err)
			return
		}
		assert.True(t, got.Changed)
	})
	// The first attempt waits for the lock. The worker then continues without the locked slot.
	bob := userInOtherSlot("cat", "ann")
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := store.Set(ctx, set("cat", bob, storage.Like))
		return err == nil
	}, 4500*time.Millisecond, 10*time.Millisecond)
	release()
	wg.Wait()
	require.Empty(t, anomalies(t, url))
}

// Other transactions lock more heads of a batch than the retry limit allows to wait for. The
// unlocked slots continue as soon as the committer has identified the locked ones. From then
// on, the locked slots are isolated.
func TestManyLockedHeadsDelayOtherSlotsBriefly(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	store := storagetest.Open(t, url, oneWorker, longTimeout)
	users := map[storage.Slot]storage.UserID{}
	for i := 0; len(users) < 40; i++ {
		user := storage.UserID(fmt.Sprintf("user-%d", i))
		users[slotOf("cat", user)] = user
	}
	var held sync.WaitGroup
	var release []func()
	var healthy []storage.UserID
	for _, user := range users {
		if len(release) == 8 {
			healthy = append(healthy, user)
			continue
		}
		release = append(release, holdHead(t, url, slotOf("cat", user)))
		held.Go(func() {
			_, err := store.Set(t.Context(), set("cat", user, storage.Like))
			assert.NoError(t, err)
		})
	}
	like := func(reaction storage.Reaction) time.Duration {
		began := time.Now()
		var all sync.WaitGroup
		for _, user := range healthy {
			all.Go(func() {
				_, err := store.Set(t.Context(), set("cat", user, reaction))
				assert.NoError(t, err)
			})
		}
		all.Wait()
		return time.Since(began)
	}
	var slow int
	for i := range 20 {
		if like(storage.Reaction(1+i%2)) > time.Second {
			slow++
		}
	}
	for _, free := range release {
		free()
	}
	held.Wait()
	require.LessOrEqual(t, slow, 2, "an unlocked slot waits at most twice: for the locked heads, and while they are identified")
}

func TestPoisonedRequestFailsAlone(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it injects the error with a PL/pgSQL trigger")
	url := storagetest.URL(t)
	conn := storagetest.Conn(t, url)
	_, err := conn.Exec(t.Context(), `
		CREATE FUNCTION poison() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'poisoned' USING ERRCODE = '22023'; END $$`)
	require.NoError(t, err)
	_, err = conn.Exec(t.Context(), `
		CREATE TRIGGER poison BEFORE INSERT ON changes FOR EACH ROW WHEN (new.video_id = 'poison') EXECUTE FUNCTION poison()`)
	require.NoError(t, err)
	registry := prometheus.NewRegistry()
	store := storagetest.Open(t, url, oneWorker, func(c *sqlstore.Config) { c.Registerer = registry })
	slot := slotOf("first", "ann")
	release := holdHead(t, url, slot) // so that the slot's writes queue up and form one batch
	var wg sync.WaitGroup
	wg.Go(func() { _, _ = store.Set(t.Context(), set("first", "ann", storage.Like)) })
	until(t, func() bool { return waitsForLock(t, url) }, "a transaction waits for the lock")
	var failed sync.Map
	like := func(video storage.VideoID, user storage.UserID) {
		wg.Go(func() {
			if _, err := store.Set(t.Context(), set(video, user, storage.Like)); err != nil {
				failed.Store(video, err)
			}
		})
	}
	const healthy = 9
	for i, n := 0, 0; n <= healthy; i++ {
		user, video := storage.UserID(fmt.Sprintf("user-%d", i)), storage.VideoID(fmt.Sprintf("video-%d", n))
		if n == healthy/2 {
			video = "poison"
		}
		if slotOf(video, user) == slot {
			like(video, user)
			n++
		}
	}
	until(t, func() bool { return metricSum(t, registry, "likewise_storage_waiting_writes") > healthy }, "all writes are queued")
	release()
	wg.Wait()
	failed.Range(func(video, err any) bool {
		require.Equal(t, storage.VideoID("poison"), video, err)
		return true
	})
	_, ok := failed.Load(storage.VideoID("poison"))
	require.True(t, ok)
	require.Empty(t, anomalies(t, url))
}

// R9: a caller that gives up before COMMIT is told that nothing was written, and nothing is.
func TestWriteAbandonedBeforeCommitIsNotApplied(t *testing.T) {
	t.Parallel()
	require.Empty(t, abandonedCallers(t, onPostgreSQL(t)))
}

// abandonedCallers lets two callers time out while a slot's head is locked. Ann's transaction
// waits for the lock, and bob's write is queued behind that transaction.
func abandonedCallers(t *testing.T, db database) []string {
	storagetest.NeedsPostgreSQL(t, "it reads lock waits from pg_stat_activity")
	store := storagetest.Open(t, db.url, oneWorker)
	release := holdHead(t, db.direct, slotOf("cat", "ann"))
	bob := userInOtherSlot("cat", "ann")
	releaseBob := holdHead(t, db.direct, slotOf("cat", bob)) // bob's write leaves the queue once ann's transaction is slow
	var f findings
	var wg sync.WaitGroup
	abandon := func(user storage.UserID) {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			defer cancel()
			_, err := store.Set(ctx, set("cat", user, storage.Like))
			if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, storage.ErrOutcomeUnknown) {
				f.add("%s was told: %v", user, err)
			}
		})
	}
	abandon("ann")
	until(t, func() bool { return waitsForLock(t, db.direct) }, "a transaction waits for the lock")
	abandon(bob)
	wg.Wait()
	release()
	releaseBob()
	_, err := store.Set(t.Context(), set("dog", "ann", storage.Like)) // the only worker handles this write after the abandoned ones
	require.NoError(t, err)
	for _, user := range []storage.UserID{"ann", bob} {
		state, err := store.Get(t.Context(), slotOf("cat", user), "cat", user)
		require.NoError(t, err)
		if state != (storage.State{}) {
			f.add("%s was told that nothing happened, and has %v", user, state)
		}
	}
	return append(f.found, anomalies(t, db.direct)...)
}

func waitsForLock(t *testing.T, url string) bool {
	var n int
	err := storagetest.Conn(t, url).QueryRow(t.Context(),
		"SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'").Scan(&n)
	require.NoError(t, err)
	return n > 0
}

func TestFullQueueRejectsImmediately(t *testing.T) { // R54
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads lock waits from pg_stat_activity")
	url := storagetest.URL(t)
	store := storagetest.Open(t, url, oneWorker, func(c *sqlstore.Config) { c.Committer.QueueLimit = 5 })
	release := holdHead(t, url, slotOf("cat", "ann"))
	var wg sync.WaitGroup
	wg.Go(func() { _, _ = store.Set(t.Context(), set("cat", "ann", storage.Like)) })
	until(t, func() bool { return waitsForLock(t, url) }, "a transaction waits for the lock")
	refused := make(chan error, 20)
	for _, user := range usersOf("cat", slotOf("cat", "ann"), 20) { // a write to another slot could leave the queue
		wg.Go(func() {
			_, err := store.Set(t.Context(), set("cat", user, storage.Like))
			refused <- err
		})
	}
	var overloaded *storage.OverloadedError
	for range 15 { // five writes are queued; the other 15 are rejected while the head is still locked
		require.ErrorAs(t, <-refused, &overloaded)
		require.Positive(t, overloaded.RetryAfter)
	}
	release()
	wg.Wait()
	require.Empty(t, anomalies(t, url))
}

func TestDrainFinishesAcceptedWrites(t *testing.T) { // R44
	t.Parallel()
	url := storagetest.URL(t)
	store, err := sqlstore.Open(t.Context(), sqlstore.Config{URL: url, Committer: groupcommit.Config{BatchLimit: 4}})
	require.NoError(t, err)
	defer store.Close()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	var wg sync.WaitGroup
	var done, refused sync.Map
	for i := range 200 {
		wg.Go(func() {
			user := storage.UserID(fmt.Sprintf("user-%d", i))
			switch _, err := store.Set(t.Context(), set("cat", user, storage.Like)); {
			case err == nil:
				done.Store(user, true)
			case errors.Is(err, storage.ErrClosing):
				refused.Store(user, true)
			default:
				t.Errorf("neither done nor refused: %v", err)
			}
		})
	}
	go func() { ended <- store.Run(ctx, t.Context()) }()
	require.Eventually(t, func() bool { // stop when some writes are done and others are in flight
		some := false
		done.Range(func(any, any) bool { some = true; return false })
		return some
	}, 10*time.Second, time.Millisecond)
	stop()
	wg.Wait()
	require.NoError(t, <-ended)
	recount, err := store.Recount(t.Context(), "cat")
	require.NoError(t, err)
	acknowledged := int64(0)
	done.Range(func(any, any) bool { acknowledged++; return true })
	require.Equal(t, acknowledged, recount.Rows.Likes)
	_, err = store.Set(t.Context(), set("cat", "late", storage.Like))
	require.ErrorIs(t, err, storage.ErrClosing)
}

func TestDisabledVideoRejectsWrites(t *testing.T) { // R8
	t.Parallel()
	url := storagetest.URL(t)
	store := storagetest.Open(t, url)
	_, err := storagetest.Conn(t, url).Exec(t.Context(), "INSERT INTO videos (video_id, state, updated_at) VALUES ('cat', 2, now())")
	require.NoError(t, err)
	_, err = store.Set(t.Context(), set("cat", "ann", storage.Like))
	var state *storage.VideoStateError
	require.ErrorAs(t, err, &state)
	require.Equal(t, storage.VideoDisabled, state.State)
	require.Empty(t, anomalies(t, url))
}

func TestExpiredIdempotencyKeyCanBeReused(t *testing.T) { // R9
	t.Parallel()
	store := storagetest.Store(t, func(c *sqlstore.Config) { c.Committer.KeyLifetime = 50 * time.Millisecond })
	write := set("cat", "ann", storage.Like)
	write.IdempotencyKey = "k"
	_, err := store.Set(t.Context(), write)
	require.NoError(t, err)
	write.Desired = storage.Dislike
	require.Eventually(t, func() bool {
		got, err := store.Set(t.Context(), write)
		return err == nil && got.Reaction == storage.Dislike
	}, 2*time.Second, 20*time.Millisecond)
}

func TestDriftedCountIsNotClamped(t *testing.T) { // R26, R52
	t.Parallel()
	url := storagetest.URL(t)
	registry := prometheus.NewRegistry()
	store := storagetest.Open(t, url, func(c *sqlstore.Config) { c.Registerer = registry })
	_, err := store.Set(t.Context(), set("cat", "ann", storage.Like))
	require.NoError(t, err)
	_, err = storagetest.Conn(t, url).Exec(t.Context(), "UPDATE counter_shards SET likes = 0") // corruption that Likewise itself never causes
	require.NoError(t, err)
	_, err = store.Set(t.Context(), set("cat", "ann", storage.None))
	require.Error(t, err)
	require.NotErrorIs(t, err, storage.ErrOutcomeUnknown)
	require.Positive(t, metricSum(t, registry, "likewise_storage_refused_negatives_total"))
	state, err := store.Get(t.Context(), slotOf("cat", "ann"), "cat", "ann")
	require.NoError(t, err)
	require.Equal(t, storage.Like, state.Reaction, "the whole write is rolled back")
}

func TestMigrateFromSeveralNodesConcurrently(t *testing.T) { // R30
	t.Parallel()
	url := storagetest.EmptyURL(t)
	var wg sync.WaitGroup
	for node := range 6 {
		wg.Go(func() {
			store, err := sqlstore.Open(t.Context(), sqlstore.Config{URL: url})
			if err != nil {
				t.Error(err)
				return
			}
			defer store.Close()
			var regions storage.SlotRegions
			for i := range regions {
				regions[i] = fmt.Sprintf("region-%d", node)
			}
			if err := store.Migrate(t.Context(), schema.Spec{Homes: regions}); err != nil {
				t.Error(err)
			}
			if err := store.Migrate(t.Context(), schema.Spec{Homes: regions}); err != nil {
				t.Error(err)
			}
			topology, err := store.Topology(t.Context())
			if err != nil {
				t.Error(err)
				return
			}
			assert.EqualValues(t, 1, topology.Epoch)
			for _, region := range topology.Regions {
				assert.Equal(t, topology.Regions[0], region, "the whole topology comes from one node")
			}
		})
	}
	wg.Wait()
}
