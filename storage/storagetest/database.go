package storagetest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"likewise/e2e/harness/wait"
	"likewise/storage"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

// Regions returns the topology of the test databases: eu, us and ap, each with
// one contiguous range of slots.
func Regions() storage.SlotRegions { return HomesOf("eu", "us", "ap") }

// URL returns the URL of a fresh database with the schema and the topology. The database is
// dropped when the test ends, even if it still has connections.
func URL(t testing.TB) string {
	t.Helper()
	return fresh(t, (*server).copyTemplate)
}

// EmptyURL is like URL, but the database is empty. It is for tests of migrations.
func EmptyURL(t testing.TB) string {
	t.Helper()
	return fresh(t, func(s *server, ctx context.Context, name string) error {
		return s.database.CreateDatabase(ctx, name)
	})
}

func fresh(t testing.TB, create func(*server, context.Context, string) error) string {
	t.Helper()
	s := running(t)
	name := "likewise_test_" + random()

	ctx, cancel := context.WithTimeout(t.Context(), s.ddlTimeout())
	defer cancel()
	if err := create(s, ctx, name); err != nil {
		t.Fatalf("creating a database for this test: %v", err)
	}

	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), s.ddlTimeout())
		defer cancel()
		if err := s.database.DropDatabase(ctx, name); err != nil {
			t.Errorf("removing this test's database: %v", err)
		}
	})

	return s.database.URL(name)
}

// Option changes the configuration of a test's Store, for example how it batches writes.
type Option func(*sqlstore.Config)

// Store opens a fresh database and runs a Store on it until the test has ended.
func Store(t testing.TB, options ...Option) *sqlstore.Store {
	t.Helper()
	return Open(t, URL(t), options...)
}

// Config returns the configuration of a test's Store. Every timeout is so long that a busy machine
// does not reach it. A test shortens only the timeout under test, with an option.
func Config(url string, options ...Option) sqlstore.Config {
	const long = wait.Timeout
	cfg := sqlstore.Config{URL: url, Timeouts: sqldb.Timeouts{
		Connect: long, Ping: long, Read: long, Attempt: long, Heartbeat: long, Placement: long,
		Statement: long, IdleInTransaction: long, Lock: long, HeadLock: long,
		FollowerRead: long, StandbyCheck: long, Probe: long,
	}}
	cfg.Committer.RequestTimeout = long
	cfg.Committer.QueueTime = long

	for _, o := range options {
		o(&cfg)
	}
	return cfg
}

// Open runs a Store with [Config] on a database until the test ends. Several Stores may share the
// database. The URL may point to a proxy.
func Open(t testing.TB, url string, options ...Option) *sqlstore.Store {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()

	store, err := sqlstore.Open(ctx, Config(url, options...))
	if err != nil {
		t.Fatalf("opening this test's store: %v", err)
	}
	t.Cleanup(store.Close)

	runUntilEnd(t, store)
	return store
}

// runUntilEnd runs the store's background loop that commits writes. The loop outlives the test's
// context, so that the test's cleanup functions can still write.
func runUntilEnd(t testing.TB, store *sqlstore.Store) {
	t.Helper()
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan error, 1)
	go func() { ended <- store.Run(ctx, context.WithoutCancel(ctx)) }()

	t.Cleanup(func() {
		stop()
		select {
		case err := <-ended:
			if err != nil {
				t.Errorf("running this test's store: %v", err)
			}
		case <-time.After(stepTimeout):
			t.Error("this test's store did not stop in time")
		}
	})
}

// Conn opens a direct connection to a database and closes it when the test ends.
func Conn(t testing.TB, url string) *pgx.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()

	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		t.Fatalf("connecting to this test's database: %v", err)
	}

	t.Cleanup(func() {
		ctx, cancel := cleanupContext(t)
		defer cancel()
		_ = conn.Close(ctx) // the test may have broken the connection on purpose
	})
	return conn
}

// Exec runs SQL that must succeed.
func Exec(t testing.TB, conn *pgx.Conn, sql string, args ...any) {
	t.Helper()
	statements := []string{sql}
	if OnCockroachDB() { // the CockroachDB emulator accepts only one statement in each query
		statements = strings.Split(sql, ";")
	}

	for _, statement := range statements {
		if _, err := conn.Exec(t.Context(), statement, args...); err != nil {
			t.Fatalf("running %s: %v", statement, err)
		}
	}
}

// cleanupContext returns a context that outlives the test's context.
func cleanupContext(t testing.TB) (context.Context, context.CancelFunc) {
	t.Helper()
	return context.WithTimeout(context.WithoutCancel(t.Context()), stepTimeout)
}

// HomesOf gives each region one contiguous range of slots.
func HomesOf(regions ...string) (homes storage.SlotRegions) {
	for slot := range homes {
		homes[slot] = regions[slot*len(regions)/len(homes)]
	}
	return homes
}

// databaseName returns the name of the database in a URL.
func databaseName(url string) string {
	address, _, _ := strings.Cut(url, "?")
	return address[strings.LastIndexByte(address, '/')+1:]
}
