package sqlstore_test

import (
	"context"
	"fmt"
	"math"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"likewise/e2e/check"
	_ "likewise/e2e/harness/fixedseed"
	"likewise/e2e/harness/pgproxy"
	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/internal/txn"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
	"likewise/storage/storagetest"
)

func TestMain(m *testing.M) { storagetest.Main(m) }

var slotOf = storagetest.SlotOf

func set(video storage.VideoID, user storage.UserID, desired storage.Reaction) storage.Set {
	return storage.Set{Slot: slotOf(video, user), Video: video, User: user, Desired: desired}
}

// requireExact requires that the reaction rows, the counter shards and a count read all add
// up to want.
func requireExact(t *testing.T, s *sqlstore.Store, video storage.VideoID, want storage.Tally) {
	t.Helper()
	recount, err := s.Recount(t.Context(), video)
	require.NoError(t, err)
	require.Equal(t, want, recount.Rows, "rows")
	require.Equal(t, want, recount.Stored, "counter shards")
	shown := readCounts(t, s, storage.Primary, video)
	require.Equal(t, want, sum(shown), "shown")
}

func sum(c storage.CountShards) (total storage.Tally) {
	for _, shard := range c.Shards {
		total.Likes += shard.Likes
		total.Dislikes += shard.Dislikes
	}
	return total
}

// usersOf returns n users whose reactions to the video belong to the slot.
func usersOf(video storage.VideoID, slot storage.Slot, n int) (users []storage.UserID) {
	for i := 0; len(users) < n; i++ {
		if user := storage.UserID(fmt.Sprintf("user-%d", i)); slotOf(video, user) == slot {
			users = append(users, user)
		}
	}
	return users
}

func oneWorker(c *sqlstore.Config) { c.Committer.Workers = 1 }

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

// open starts a store, and makes it load which region stores each slot's rows.
func open(t *testing.T, url string, options ...storagetest.Option) *sqlstore.Store {
	t.Helper()
	s := storagetest.Open(t, url, options...)
	readTopology(t, s)
	return s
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

// startProxy starts a proxy in front of a database. It returns the proxy and its URL.
func startProxy(t *testing.T, url string) (*pgproxy.Proxy, string) {
	t.Helper()
	target, err := pgproxy.Target(url)
	require.NoError(t, err)
	proxy, err := pgproxy.New(t.Context(), target)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, proxy.Close()) })
	proxied, err := proxy.URL(url)
	require.NoError(t, err)
	return proxy, proxied
}

// count runs a query that returns one number.
func count(t *testing.T, url, query string) int64 {
	t.Helper()
	conn := storagetest.Conn(t, url)
	defer sqldb.CloseConn(t.Context(), conn)
	return storagetest.Number(t, conn, query)
}

// lockWaits counts the sessions of conn's database that wait for a lock.
func lockWaits(t *testing.T, conn *pgx.Conn) int {
	t.Helper()
	if storagetest.OnCockroachDB() {
		// CockroachDB does not show lock waits in pg_stat_activity. MaxInt lets callers that poll for lock waits
		// continue at once.
		return math.MaxInt
	}
	return int(storagetest.Number(t, conn, "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"))
}

// awaitLockWaits waits until at least n sessions of the database wait for a lock.
func awaitLockWaits(t *testing.T, url string, n int) {
	t.Helper()
	conn := storagetest.Conn(t, url)
	wait.Until(t, fmt.Sprint(n, " sessions wait for a lock"), func() bool { return lockWaits(t, conn) >= n })
}

// setAsync sends a write in the background. The channel receives the reply.
func setAsync(ctx context.Context, s *sqlstore.Store, write storage.Set) <-chan txn.Reply {
	reply := make(chan txn.Reply, 1)
	go func() { reply <- s.SetAll(ctx, write)[0] }()
	return reply
}

// requireSetAll commits writes, and requires that each write succeeds.
func requireSetAll(t *testing.T, s *sqlstore.Store, writes ...storage.Set) []txn.Reply {
	t.Helper()
	replies := s.SetAll(t.Context(), writes...)
	for _, reply := range replies {
		require.NoError(t, reply.Err)
	}
	return replies
}

// anomalies lists the differences between the change log, the reactions and the counter shards of an idle database.
func anomalies(t *testing.T, url string) (found []string) {
	t.Helper()
	for _, violation := range check.Log(storagetest.Final(t, url)) {
		found = append(found, violation.String())
	}
	return found
}

// migrate creates the schema for the regions eu, us and ap.
func migrate(t *testing.T, s *sqlstore.Store) error {
	return s.Schema.Migrate(t.Context(), schema.Spec{Homes: storagetest.Regions()})
}

// readTopology also makes the store load which region stores each slot's rows.
func readTopology(t *testing.T, s *sqlstore.Store) storage.Topology {
	t.Helper()
	topology, err := s.Schema.Topology(t.Context())
	require.NoError(t, err)
	return topology
}

func readLayout(t *testing.T, s *sqlstore.Store) schema.Layout {
	t.Helper()
	layout, err := s.Schema.Layout(t.Context())
	require.NoError(t, err)
	return layout
}

func readReaction(t *testing.T, s *sqlstore.Store, video storage.VideoID, user storage.UserID) storage.State {
	t.Helper()
	state, err := s.Get(t.Context(), slotOf(video, user), video, user)
	require.NoError(t, err)
	return state
}

func readCounts(t *testing.T, s *sqlstore.Store, source storage.Source, video storage.VideoID) storage.CountShards {
	t.Helper()
	shards, err := s.CountShards(t.Context(), source, video)
	require.NoError(t, err)
	return shards
}
