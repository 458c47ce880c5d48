//go:build faults

package faults

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/workload"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/routing"
	"likewise/storage"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

const (
	// longDeadline keeps a call from timing out on a busy machine.
	longDeadline = "--deadline=30s"
	// shortPeerTimeout makes a node wait only 1.5 s for a paused peer, and 4.5 s for a slow peer. The peer's
	// transaction has longer timeouts, so the peer may still commit a write after the node has stopped waiting.
	shortPeerTimeout = "--peer-timeout=1500ms"
)

// fixture is a cluster whose first node reaches the database through a proxy that can inject faults.
type fixture struct {
	*testcluster.Cluster
	target *cluster.Node // the first node, eu-1
	proxy  *pgproxy.Proxy
	db     *pgx.Conn // a direct connection, for pg_stat_activity and other queries of the test
}

// start starts a fixture. By default it has a single node.
func start(t *testing.T, cfg cluster.Config) *fixture {
	t.Helper()
	if cfg.Regions == nil {
		cfg.Regions = []string{"eu"}
	}
	cfg.NodesPerRegion = max(1, cfg.NodesPerRegion)
	cfg.DatabaseURL = storagetest.EmptyURL(t)
	server, err := pgproxy.Target(cfg.DatabaseURL)
	require.NoError(t, err)
	proxy, err := pgproxy.New(t.Context(), server)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, proxy.Close()) })
	proxyURL, err := proxy.URL(cfg.DatabaseURL)
	require.NoError(t, err)
	cfg.DatabaseURLOf = func(node string) string {
		if node == "eu-1" {
			return proxyURL
		}
		return cfg.DatabaseURL
	}
	c := testcluster.Start(t, cfg)
	return &fixture{Cluster: c, target: c.Node("eu-1"), proxy: proxy, db: storagetest.Conn(t, cfg.DatabaseURL)}
}

// startRival starts a second node, called the rival, on the database of a single-node fixture. The rival forms a
// cluster of its own, so both nodes commit writes to every slot and compete for the same locks. The rival connects to
// the database directly, so the faults of the fixture's proxy do not affect it.
func (f *fixture) startRival(t *testing.T, args ...string) *testcluster.Cluster {
	t.Helper()
	cfg := f.Config
	cfg.DatabaseURLOf, cfg.Args = nil, append(args, cfg.Args...)
	return testcluster.Start(t, cfg)
}

// arm injects a fault between the node eu-1 and the database. The fault heals when the test ends, at the latest.
func (f *fixture) arm(t *testing.T, fault pgproxy.Fault) *pgproxy.ArmedFault {
	t.Helper()
	armed := f.proxy.Arm(fault)
	t.Cleanup(armed.Heal)
	return armed
}

// lock runs a locking statement in a transaction, and holds the locks until unlock is called.
func (f *fixture) lock(t *testing.T, sql string) (unlock func()) {
	t.Helper()
	conn := storagetest.Conn(t, f.Config.DatabaseURL)
	storagetest.Exec(t, conn, "BEGIN; "+sql)
	return func() { storagetest.Exec(t, conn, "ROLLBACK") }
}

// lockSlot locks a slot's row in the table "slots", which blocks all writes to the slot until unlock is called.
func (f *fixture) lockSlot(t *testing.T, slot routing.Slot) (unlock func()) {
	t.Helper()
	return f.lock(t, fmt.Sprintf("SELECT FROM slots WHERE slot = %d FOR UPDATE", slot))
}

// These SQL conditions select sessions in pg_stat_activity by what they wait for: a lock, or the node's next statement.
const (
	waitsForLock = "wait_event_type = 'Lock'"
	waitsForNode = "state = 'idle in transaction'"
)

// writeSessions counts the database sessions that the nodes use for writes and that match an SQL condition on
// pg_stat_activity.
func (f *fixture) writeSessions(t *testing.T, condition string) (n int) {
	t.Helper()
	require.NoError(t, f.db.QueryRow(t.Context(), `SELECT count(*) FROM pg_stat_activity
		WHERE datname = current_database() AND application_name = 'likewise-write' AND `+condition).Scan(&n))
	return n
}

func (f *fixture) awaitWriteSessions(t *testing.T, n int, condition string) {
	t.Helper()
	wait.Until(t, fmt.Sprintf("%d write sessions have %s", n, condition), func() bool { return f.writeSessions(t, condition) >= n })
}

// blockSlot makes a node queue all further writes to a slot. It takes the slot's lock, and sends the node one write,
// which waits for that lock. The returned function releases the lock. The node then commits the waiting write, and
// runs the queued writes as one batch.
func (f *fixture) blockSlot(t *testing.T, n *cluster.Node, slot routing.Slot) (unblock func()) {
	t.Helper()
	unlock, blocked := f.lockSlot(t, slot), f.writeSessions(t, waitsForLock)
	reply := async(t, func() workload.Op {
		return f.NewRecorder(t).Do(t.Context(), n, testcluster.Set(keysInSlot("blocker", slot, 1)[0], storage.Like))
	})
	f.awaitWriteSessions(t, blocked+1, waitsForLock)
	return func() {
		unlock()
		requireOK(t, reply())
	}
}

func (f *fixture) awaitQueuedWrites(t *testing.T, n *cluster.Node, writes int) {
	t.Helper()
	wait.Until(t, fmt.Sprintf("%s has queued %d writes", n.Name(), writes), func() bool {
		return f.Metric(t, n, "likewise_storage_waiting_writes") >= float64(writes)
	})
}

// unansweredForwards counts the writes that the other nodes forwarded without getting a reply.
func (f *fixture) unansweredForwards(t *testing.T) (sum float64) {
	t.Helper()
	for _, n := range f.Nodes()[1:] {
		sum += f.Metric(t, n, "likewise_regions_forwarded_total", "call=set", "outcome=unknown")
	}
	return sum
}

func slotOf(key workload.Key) routing.Slot {
	return routing.SlotOf(string(key.Video), string(key.User))
}

// keysInSlot returns n keys of a video that all belong to one slot.
func keysInSlot(video storage.VideoID, slot routing.Slot, n int) (keys []workload.Key) {
	for i := 0; len(keys) < n; i++ {
		if key := (workload.Key{Video: video, User: storage.UserID(fmt.Sprint("user-", i))}); slotOf(key) == slot {
			keys = append(keys, key)
		}
	}
	return keys
}

func withIdempotencyKey(op workload.Op, key string) workload.Op {
	op.IdempotencyKey = key
	return op
}

func requireOK(t *testing.T, ops ...workload.Op) {
	t.Helper()
	for _, op := range ops {
		require.Equal(t, workload.OK, op.Outcome, "%s: %v", op, op.Err)
	}
}

// async runs a function in a goroutine. The returned function waits for the result.
// The test's cleanup also waits for the goroutine.
func async[T any](t *testing.T, run func() T) (result func() T) {
	t.Helper()
	var value T
	var running sync.WaitGroup
	running.Go(func() { value = run() })
	t.Cleanup(running.Wait)
	return func() T {
		running.Wait()
		return value
	}
}

// await waits until a channel is closed.
func await(t *testing.T, event string, closed <-chan struct{}) {
	t.Helper()
	select {
	case <-closed:
	case <-time.After(wait.Timeout):
		t.Fatalf("timed out waiting until %s", event)
	}
}

// parallelIfShort runs the test in parallel only with -short. Without -short, [checkRecoveryTime]
// enforces time limits, so the test must not share the CPU with other tests.
func parallelIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Parallel()
	}
}

// checkRecoveryTime logs a recovery time. Without -short, the time must not exceed the limit.
func checkRecoveryTime(t *testing.T, took, limit time.Duration) {
	t.Helper()
	t.Logf("recovered in %s; the limit is %s", took.Round(time.Millisecond), limit)
	if !testing.Short() {
		require.LessOrEqual(t, took, limit)
	}
}

// shortOr returns its first argument if the tests run with the flag -short, and its second argument otherwise.
func shortOr[T any](short, full T) T {
	if testing.Short() {
		return short
	}
	return full
}
