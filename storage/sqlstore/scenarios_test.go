package sqlstore_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/pgproxy"
	"likewise/storage"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

// A scenario runs on its own database and returns the violations it found. Tests require no
// violations. Negative controls switch a guard off and require at least one.
type scenario func(t *testing.T) []string

// dialectScenario is a scenario that runs in both dialects.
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

// open starts a store and loads the placement of rows.
func open(t *testing.T, url string, options ...storagetest.Option) *sqlstore.Store {
	t.Helper()
	s := storagetest.Open(t, url, options...)
	_, err := s.Topology(t.Context())
	require.NoError(t, err)
	return s
}

// findings collects violations from concurrent goroutines.
type findings struct {
	mu    sync.Mutex
	found []string // guarded by mu
}

func (f *findings) add(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.found) < 20 {
		f.found = append(f.found, fmt.Sprintf(format, args...))
	}
}

func randomShard(storage.Slot) storage.Slot {
	return storage.Slot(rand.IntN(4))
}

func withShards(choose func(storage.Slot) storage.Slot) storagetest.Option {
	return func(c *sqlstore.Config) { c.Committer.ColdSlot = choose }
}

// concurrentSwitches has 100 callers on four nodes switch the reactions of a few users.
// Every node writes to every slot.
func concurrentSwitches(t *testing.T, db database) []string {
	var nodes []*sqlstore.Store
	for range 4 {
		nodes = append(nodes, open(t, db.url, withShards(randomShard), longTimeout))
	}
	var f findings
	var wg sync.WaitGroup
	for caller := range 100 {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(1, uint64(caller)))
			for range 12 {
				user := storage.UserID(fmt.Sprintf("user-%d", rng.IntN(5)))
				write := set("hot", user, storage.Reaction(rng.IntN(3)))
				if _, err := nodes[rng.IntN(len(nodes))].Set(t.Context(), write); err != nil {
					f.add("set: %v", err)
				}
			}
		})
	}
	wg.Wait()
	return append(f.found, anomalies(t, db.direct)...)
}

// duplicates sends the same like 100 times concurrently, to four nodes.
func duplicates(t *testing.T, db database) []string {
	var nodes []*sqlstore.Store
	for range 4 {
		nodes = append(nodes, open(t, db.url, withShards(randomShard), longTimeout))
	}
	var f findings
	var wg sync.WaitGroup
	results := make([]storage.Result, 100)
	for i := range results {
		wg.Go(func() {
			var err error
			if results[i], err = nodes[i%len(nodes)].Set(t.Context(), set("cat", "ann", storage.Like)); err != nil {
				f.add("set: %v", err)
			}
		})
	}
	wg.Wait()
	changed := 0
	for _, r := range results {
		if r.Changed {
			changed++
		}
		if r.Reaction != storage.Like || r.Version != results[0].Version {
			f.add("a duplicate returned %v", r)
		}
	}
	if changed != 1 {
		f.add("%d duplicates reported a change, want 1", changed)
	}
	return append(f.found, anomalies(t, db.direct)...)
}

// sharedShards has eight workers update overlapping groups of existing counter shards. It
// reports transactions that the database aborted because of a deadlock.
func sharedShards(t *testing.T, db database) []string {
	registry := prometheus.NewRegistry()
	video := func(i int) storage.VideoID { return storage.VideoID(fmt.Sprintf("video-%d", i)) }
	toShard := func(slot storage.Slot) storage.Slot { return slot % 2 }
	store := open(t, db.url, withShards(toShard), longTimeout, func(c *sqlstore.Config) {
		c.Committer.Workers, c.Committer.BatchLimit, c.Registerer = 8, 16, registry
	})
	sqlstore.KeepCold(store) // a hot video would create new counter shards
	var f findings
	var wg sync.WaitGroup
	startUser := func(user int, n int, desired func(int) storage.Reaction) {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(2, uint64(user)))
			for i := range n {
				write := set(video(rng.IntN(5)), storage.UserID(fmt.Sprintf("user-%d", user)), desired(i))
				if _, err := store.Set(t.Context(), write); err != nil {
					f.add("set: %v", err)
				}
			}
		})
	}
	createShards(t, store, video)
	before := metricSum(t, registry, "likewise_storage_attempt_failures_total")
	for user := range 96 {
		startUser(user, 40, func(i int) storage.Reaction { return storage.Reaction(i % 3) })
	}
	wg.Wait()
	if n := metricSum(t, registry, "likewise_storage_attempt_failures_total") - before; n > 0 {
		f.add("%v transactions were aborted", n)
	}
	return append(f.found, anomalies(t, db.direct)...)
}

// createShards creates every counter shard that sharedShards writes.
func createShards(t *testing.T, store *sqlstore.Store, video func(int) storage.VideoID) {
	t.Helper()
	for i := range 5 {
		made := map[storage.Slot]bool{}
		for user := 0; len(made) < 2; user++ {
			write := set(video(i), storage.UserID(fmt.Sprintf("filler-%d", user)), storage.Like)
			if made[write.Slot%2] {
				continue
			}
			made[write.Slot%2] = true
			_, err := store.Set(t.Context(), write)
			require.NoError(t, err)
		}
	}
}

func metricSum(t *testing.T, registry *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := registry.Gather()
	require.NoError(t, err)
	sum := 0.0
	for _, family := range families {
		if family.GetName() == name {
			for _, m := range family.GetMetric() {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// ambiguousCommit injects a fault into the commits of a conditional write and of a no-op
// write. Each write must take effect exactly once and return the correct result.
func ambiguousCommit(fault pgproxy.Fault) dialectScenario {
	return func(t *testing.T, db database) []string {
		proxy, err := pgproxy.New(t.Context(), target(t, db.url))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, proxy.Close()) })
		through, err := proxy.URL(db.url)
		require.NoError(t, err)
		store := open(t, through, oneWorker, longTimeout)
		var f findings
		first, err := store.Set(t.Context(), set("cat", "ann", storage.Like))
		require.NoError(t, err)

		write := set("cat", "ann", storage.Dislike)
		write.ExpectedVersion = new(first.Version)
		armed := proxy.Arm(fault)
		got, err := store.Set(t.Context(), write)
		awaitFault(t, armed)
		if err != nil || !got.Changed || got.Previous != storage.Like || got.Version != first.Version+1 {
			f.add("a change: %+v, %v", got, err)
		}

		armed = proxy.Arm(fault)
		noop, err := store.Set(t.Context(), set("cat", "ann", storage.Dislike))
		awaitFault(t, armed)
		if err != nil || noop.Changed || noop.Version != got.Version {
			f.add("no change: %+v, %v", noop, err)
		}
		return append(f.found, anomalies(t, db.direct)...)
	}
}

func target(t *testing.T, url string) string {
	t.Helper()
	addr, err := pgproxy.Target(url)
	require.NoError(t, err)
	return addr
}

func awaitFault(t *testing.T, armed *pgproxy.ArmedFault) {
	t.Helper()
	select {
	case <-armed.Triggered():
	case <-time.After(10 * time.Second):
		t.Fatalf("the fault %q was not triggered", armed.Fault().Name)
	}
}

// unreachableNode drops all traffic of a node between the two round trips of a transaction.
// Another node must be able to write the slot within 3 s.
func unreachableNode(t *testing.T, db database) []string {
	proxy, err := pgproxy.New(t.Context(), target(t, db.url))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, proxy.Close()) })
	through, err := proxy.URL(db.url)
	require.NoError(t, err)
	lost := open(t, through, func(c *sqlstore.Config) { c.Committer.Workers = 1 })
	other := open(t, db.url)
	_, err = other.Set(t.Context(), set("cat", "ann", storage.Like))
	require.NoError(t, err)

	armed := proxy.Arm(pgproxy.BlackHoleInTransaction())
	var wg sync.WaitGroup
	wg.Go(func() { _, _ = lost.Set(t.Context(), set("cat", "ann", storage.Dislike)) })
	defer wg.Wait()
	defer armed.Heal()
	awaitFault(t, armed)

	var f findings
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	if got, err := other.Set(ctx, set("cat", "ann", storage.None)); err != nil || !got.Changed {
		f.add("after %s: %+v, %v", "3 s", got, err)
	}
	return f.found
}

// missingHead deletes the head of a slot. Even a no-op write to that slot must then fail.
func missingHead(t *testing.T, db database) []string {
	store := open(t, db.url)
	_, err := storagetest.Conn(t, db.direct).Exec(t.Context(), "DELETE FROM slots WHERE slot = $1", int64(slotOf("cat", "ann")))
	require.NoError(t, err)
	if _, err := store.Set(t.Context(), set("cat", "ann", storage.None)); !errors.Is(err, storage.ErrStaleMap) {
		return []string{fmt.Sprintf("write to a missing slot: %v", err)}
	}
	return nil
}
