package sqlstore_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// A scenario is a test body that runs on its own database and returns the violated guarantees. A normal test requires
// an empty result. A negative control disables a safety check and requires a violation, to prove that the scenario can
// fail.
type scenario func(t *testing.T) []string

// dialectScenario is a test body that runs on both PostgreSQL and the CockroachDB emulator, and returns the violations
// it found.
type dialectScenario func(t *testing.T, db database) []string

// database holds the URLs of a new, migrated database.
type database struct {
	url    string // for stores
	direct string // for inspection; bypasses the CockroachDB emulator, if there is one
}

// postgres runs the scenario on PostgreSQL.
func (s dialectScenario) postgres(t *testing.T) []string {
	t.Helper()
	return s(t, onPostgreSQL(t))
}

func onPostgreSQL(t *testing.T) database {
	t.Helper()
	url := storagetest.URL(t)
	return database{url, url}
}

// findings collects the violations of a scenario.
type findings []string

func (f *findings) add(format string, args ...any) { *f = append(*f, fmt.Sprintf(format, args...)) }

// openNodes opens n stores on one database. The stores spread new reactions over all counter shards, round-robin.
func openNodes(t *testing.T, url string, n int) (nodes []*sqlstore.Store) {
	t.Helper()
	var shards atomic.Int64
	for range n {
		nodes = append(nodes, open(t, url, func(c *sqlstore.Config) {
			c.Committer.ColdSlot = func(storage.Slot) storage.Slot { return storage.Slot(shards.Add(1) % storage.Slots) }
		}))
	}
	return nodes
}

// overlappingWrites sends 100 concurrent writes of one reaction to two nodes. The writes take the desired
// values in turn. A row lock holds up the first node's transaction until the second node's has begun.
func overlappingWrites(desired ...storage.Reaction) dialectScenario {
	return func(t *testing.T, db database) []string {
		nodes := openNodes(t, db.url, 2)
		for _, reaction := range []storage.Reaction{storage.Like, storage.None} {
			if _, err := nodes[0].Set(t.Context(), set("cat", "ann", reaction)); err != nil {
				return []string{fmt.Sprintf("set %s: %v", reaction, err)}
			}
		}
		blocker := storagetest.Conn(t, db.direct)
		storagetest.Exec(t, blocker, "BEGIN; SELECT FROM reactions FOR UPDATE")
		var replies []<-chan txn.Reply
		for i := range 100 {
			replies = append(replies, setAsync(t.Context(), nodes[i%len(nodes)], set("cat", "ann", desired[i%len(desired)])))
			if i < len(nodes) {
				awaitLockWaits(t, db.direct, i+1)
			}
		}
		storagetest.Exec(t, blocker, "ROLLBACK")

		var f findings
		versions, changes := map[int64]bool{}, 0
		for _, reply := range replies {
			got := <-reply
			if got.Err != nil {
				f.add("set: %v", got.Err)
			} else if versions[got.Result.Version] = true; got.Result.Changed {
				changes++
			}
		}
		if changes != len(versions) || len(desired) == 1 && changes != 1 {
			f.add("%d writes reported a change, with %d different versions", changes, len(versions))
		}
		return append(f, anomalies(t, db.direct)...)
	}
}

// concurrentSwitches has 100 callers on three nodes switch the reactions of a few users.
// Every node writes to every slot.
func concurrentSwitches(t *testing.T, db database) []string {
	nodes := openNodes(t, db.url, 3)
	var callers errgroup.Group
	for caller := range 100 {
		callers.Go(func() (err error) {
			rng := rand.New(rand.NewPCG(1, uint64(caller)))
			for i := 0; i < 8 && err == nil; i++ {
				write := set("hot", storage.UserID(fmt.Sprint("user-", rng.IntN(5))), storage.Reaction(rng.IntN(3)))
				_, err = nodes[rng.IntN(len(nodes))].Set(t.Context(), write)
			}
			return err
		})
	}
	require.NoError(t, callers.Wait())
	return anomalies(t, db.direct)
}

// shardLockOrder commits a batch that adds to the counts of video "a" and subtracts from the counts of
// video "b". The test acts as a second transaction that locks the same counter shards in key order.
// The two transactions would deadlock if the batch held the shard of "b" while it waits for "a".
func shardLockOrder(t *testing.T, db database) []string {
	store := open(t, db.url, oneWorker)
	write := func(video storage.VideoID, desired storage.Reaction) storage.Set {
		return storage.Set{Video: video, User: "ann", Desired: desired}
	}
	requireSetAll(t, store, write("a", storage.Like), write("b", storage.Like))
	requireSetAll(t, store, write("a", storage.None))

	other := storagetest.Conn(t, db.direct)
	storagetest.Exec(t, other, "BEGIN; SELECT FROM counter_shards WHERE video_id = 'a' FOR UPDATE")
	replies := make(chan []txn.Reply, 1)
	go func() { replies <- store.SetAll(t.Context(), write("b", storage.None), write("a", storage.Like)) }()
	awaitLockWaits(t, db.direct, 1)
	var f findings
	if _, err := other.Exec(t.Context(), "SELECT FROM counter_shards WHERE video_id = 'b' FOR UPDATE NOWAIT"); err != nil {
		f.add("the batch locked its counter shards out of order: %v", err)
	}
	storagetest.Exec(t, other, "ROLLBACK")
	for _, reply := range <-replies {
		require.NoError(t, reply.Err)
	}
	return append(f, anomalies(t, db.direct)...)
}

// commitFault breaks a write transaction through a proxy.
type commitFault struct {
	pgproxy.Fault
	// expires means that the fault lasts until the database has aborted the idle transaction.
	expires bool
}

func (c commitFault) String() string { return fmt.Sprintf("%s, expires=%t", c.Name, c.expires) }

// openBehindProxy opens a store that connects through a fault-injecting proxy. If the fault lasts until the database
// aborts the idle transaction, the store gets a short idle timeout to keep the test fast.
func (c commitFault) openBehindProxy(t *testing.T, url string) (*pgproxy.Proxy, *sqlstore.Store) {
	t.Helper()
	proxy, proxied := startProxy(t, url)
	return proxy, open(t, proxied, oneWorker, func(cfg *sqlstore.Config) {
		if c.expires {
			cfg.Timeouts.IdleInTransaction = 200 * time.Millisecond
		}
	})
}

func awaitFault(t *testing.T, armed *pgproxy.ArmedFault) {
	t.Helper()
	select {
	case <-armed.Triggered():
	case <-time.After(wait.Timeout):
		t.Fatal("the fault was not triggered")
	}
}

// ambiguousCommit injects a fault into the commits of a conditional write and of a no-op write. Each
// write must take effect exactly once and return the correct result. A delayed COMMIT reaches the
// database when the node's next transaction waits for the same slot.
func ambiguousCommit(fault commitFault) dialectScenario {
	return func(t *testing.T, db database) []string {
		proxy, store := fault.openBehindProxy(t, db.url)
		observer := storagetest.Conn(t, db.direct)
		setUnderFault := func(write storage.Set) (storage.Result, error) {
			armed := proxy.Arm(fault.Fault)
			reply := setAsync(t.Context(), store, write)
			awaitFault(t, armed)
			wait.Until(t, "the write ends or waits for its slot", func() bool { return len(reply) > 0 || !fault.expires && lockWaits(t, observer) > 0 })
			armed.Heal()
			got := <-reply
			return got.Result, got.Err
		}
		var f findings
		write, first := conditionalWrite(t, store)
		got, err := setUnderFault(write)
		if err != nil || !got.Changed || got.Previous != storage.Like || got.Version != first.Version+1 {
			f.add("a change: %+v, %v", got, err)
		}
		noop, err := setUnderFault(set("cat", "ann", storage.Dislike))
		if err != nil || noop.Changed || noop.Version != got.Version {
			f.add("no change: %+v, %v", noop, err)
		}
		return append(f, anomalies(t, db.direct)...)
	}
}

// conditionalWrite stores a like. It returns an unsent write that expects the like's version, and the like's result.
// Executing that write twice causes a version mismatch, so tests can detect a wrong retry.
func conditionalWrite(t *testing.T, s *sqlstore.Store) (storage.Set, storage.Result) {
	t.Helper()
	first := storagetest.Write(t, s, "cat", "ann", storage.Like)
	write := set("cat", "ann", storage.Dislike)
	write.ExpectedVersion = &first.Version
	return write, first
}

// unreachableNode drops all traffic of a node between the two round trips of a transaction.
// Another node must be able to write the slot before the timeout.
func unreachableNode(timeout time.Duration) dialectScenario {
	return func(t *testing.T, db database) []string {
		fault := commitFault{pgproxy.BlackHoleInTransaction(), true}
		proxy, lost := fault.openBehindProxy(t, db.url)
		other := open(t, db.url)
		armed := proxy.Arm(fault.Fault)
		stuck := setAsync(t.Context(), lost, set("cat", "ann", storage.Dislike))
		awaitFault(t, armed)

		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		got, err := other.Set(ctx, set("cat", "ann", storage.Like))
		armed.Heal()
		<-stuck
		if err != nil || !got.Changed {
			return []string{fmt.Sprintf("write to the slot of an unreachable node: %+v, %v", got, err)}
		}
		return nil
	}
}

// disableDuringWrite disables a video while a fault delays a transaction that has read the video as
// active. The scenario reports a change that commits after SetVideoState has returned.
func disableDuringWrite(fault commitFault) dialectScenario {
	return func(t *testing.T, db database) []string {
		proxy, slow := fault.openBehindProxy(t, db.url)
		admin, observer := open(t, db.url), storagetest.Conn(t, db.direct)
		armed := proxy.Arm(fault.Fault)
		delayed := setAsync(t.Context(), slow, set("cat", "ann", storage.Like))
		awaitFault(t, armed)

		const changes = "SELECT count(*) FROM changes"
		var before int64
		disabled := make(chan error, 1)
		go func() {
			_, err := admin.SetVideoState(t.Context(), "cat", storage.VideoDisabled)
			disabled <- errors.Join(err, admin.DB.Reads.QueryRow(t.Context(), changes).Scan(&before))
		}()
		wait.Until(t, "SetVideoState returns, or waits for the slot as the outcome lookup does", func() bool {
			return len(disabled) > 0 || !fault.expires && lockWaits(t, observer) > 1
		})
		armed.Heal()
		require.NoError(t, <-disabled)
		<-delayed
		if storagetest.Number(t, observer, changes) != before {
			return []string{"a change was committed after the video was disabled"}
		}
		return anomalies(t, db.direct)
	}
}

// abandonedCallers lets two callers give up while a slot's head is locked. The first caller's
// transaction waits for the lock, and the second caller's write is queued behind that transaction.
func abandonedCallers(t *testing.T, db database) []string {
	store := open(t, db.url, oneWorker)
	users := usersOf("cat", 7, 3)
	release := holdHead(t, db.direct, 7)
	ctx, cancel := context.WithCancel(t.Context())
	first := setAsync(ctx, store, set("cat", users[0], storage.Like))
	awaitLockWaits(t, db.direct, 1)
	cancel()
	for _, reply := range []txn.Reply{<-first, <-setAsync(ctx, store, set("cat", users[1], storage.Like))} {
		require.ErrorIs(t, reply.Err, context.Canceled)
		require.NotErrorIs(t, reply.Err, storage.ErrOutcomeUnknown)
	}
	release()
	// A slot handles its writes in order. So after this third write, the two canceled writes can no longer commit.
	requireSetAll(t, store, set("cat", users[2], storage.Like))
	if n := count(t, db.direct, "SELECT count(*) FROM reactions"); n != 1 {
		return []string{fmt.Sprintf("%d writes were applied although their callers got an error", n-1)}
	}
	return anomalies(t, db.direct)
}

// missingHead deletes the head of a slot. Even a no-op write to that slot must then fail.
func missingHead(t *testing.T, db database) []string {
	store := open(t, db.url)
	storagetest.Exec(t, storagetest.Conn(t, db.direct), "DELETE FROM slots WHERE slot = $1", int64(slotOf("cat", "ann")))
	if _, err := store.Set(t.Context(), set("cat", "ann", storage.None)); !errors.Is(err, storage.ErrStaleMap) {
		return []string{fmt.Sprintf("write to a missing slot: %v", err)}
	}
	return nil
}
