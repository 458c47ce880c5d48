package storagetest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/wait"
	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/sqlstore"
)

const (
	// startTimeout is long enough to create a cluster on a busy machine.
	startTimeout = 2 * time.Minute
	// stepTimeout limits each operation on a database.
	stepTimeout = wait.Timeout
	// maxConnections is enough for the nodes of three test clusters at once.
	maxConnections = 500
)

// Environment variables that select the tests' database.
const (
	databaseVariable = "LIKEWISE_TEST_DATABASE"     // postgres, the default, cockroach or emulated
	urlVariable      = "LIKEWISE_TEST_DATABASE_URL" // the URL of a running server
)

var (
	errNoMain     = errors.New("no server: call storagetest.Main from the package's TestMain")
	errNotStarted = errors.New("the database server did not start in time")
)

// shared is the database server that all tests of this process use. Main sets it before the first test
// and stops it after the last test.
var shared *server //nolint:gochecknoglobals // TestMain cannot pass a value to tests

// server starts a database server at its first use.
type server struct {
	template string // the database that fresh databases are copied from

	start    sync.Once
	database database         // set by start, nil if that failed
	pg       *postgres.Server // nil on CockroachDB
	err      error            // why start failed

	cockroach cockroachTables // used by CockroachTablesURL
	shared    sharedStandby   // used by SharedStandby
	atExit    exitCleanups    // used by AtExit
}

// database is a PostgreSQL or CockroachDB server.
type database interface {
	URL(database string) string
	Describe() string
	CreateDatabase(ctx context.Context, name string) error
	DropDatabase(ctx context.Context, name string) error
	Close(ctx context.Context) error
}

// Main runs a package's tests, stops the server that they used, fails if they
// left a goroutine behind, and exits.
func Main(m *testing.M) { os.Exit(Run(m)) }

// Run is like [Main], but returns the exit status.
func Run(m *testing.M) int {
	shared = &server{template: "likewise_test_" + random()}
	code := m.Run()

	if err := errors.Join(shared.runExitCleanups(), shared.stop(), goleak.Find()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// running returns the database server that all tests share. The first call starts the server and, on
// PostgreSQL, creates the migrated database that each test copies.
func running(t testing.TB) *server {
	t.Helper()
	if shared == nil {
		t.Fatal(errNoMain)
	}

	s := shared
	// The server outlives the first test, so it must not use that test's cancellation.
	s.start.Do(func() { s.err = s.launch(context.WithoutCancel(t.Context())) })
	if s.err != nil {
		t.Fatalf("this test needs a database: %v", s.err)
	}
	return s
}

// launch starts the server that the environment selects.
func (s *server) launch(ctx context.Context) error {
	switch name := os.Getenv(databaseVariable); name {
	case "", string(sqldb.PostgreSQL), emulated:
		return s.launchPostgres(ctx)
	case string(sqldb.CockroachDB):
		return s.launchCockroach(ctx)
	default:
		return fmt.Errorf("%s: want %s, %s or %s, have %q", databaseVariable, sqldb.PostgreSQL, sqldb.CockroachDB, emulated, name)
	}
}

func (s *server) launchPostgres(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, errNotStarted)
	defer cancel()

	options := postgres.FromEnvironment()
	if url := os.Getenv(urlVariable); url != "" {
		options = postgres.Options{URL: url}
	}
	options.Durability = postgres.Volatile
	options.MaxConnections = maxConnections
	options.CacheInitdb = true

	up, err := postgres.Start(ctx, options)
	if err != nil {
		return err
	}
	s.pg = up
	s.database = up

	if err := up.CreateDatabase(ctx, s.template); err != nil {
		return err
	}
	if OnCockroachDB() {
		return s.emulate(ctx)
	}
	return migrate(ctx, up.URL(s.template))
}

// stop drops the template databases. It also stops the database server if this process started it.
func (s *server) stop() error {
	if s.database == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()

	var err error
	if s.pg != nil {
		err = errors.Join(s.shared.stop(ctx), s.pg.DropDatabase(ctx, s.template))
	}
	return errors.Join(err, s.database.Close(ctx))
}

// migrate creates the tables in a test database. It then disconnects, because PostgreSQL cannot use a
// database with open connections as a template.
func migrate(ctx context.Context, url string) error {
	store, err := sqlstore.Open(ctx, Config(url))
	if err != nil {
		return err
	}
	defer store.Close()

	return store.Schema.Migrate(ctx, schema.Spec{Homes: Regions()})
}

// copyTemplate creates a test database with Likewise's tables. On PostgreSQL it copies a template database.
func (s *server) copyTemplate(ctx context.Context, name string) error {
	if s.pg == nil {
		return s.createOnCockroach(ctx, name)
	}
	return s.copy(ctx, s.template, name)
}

// copy creates a database from a template. The template must have no connections.
func (s *server) copy(ctx context.Context, template, name string) error {
	conn, err := pgx.Connect(ctx, s.pg.URL("postgres"))
	if err != nil {
		return fmt.Errorf("connecting to the test server: %w", err)
	}
	defer conn.Close(ctx) //nolint:errcheck // the statement has finished

	create := "CREATE DATABASE " + pgx.Identifier{name}.Sanitize() + " TEMPLATE " + pgx.Identifier{template}.Sanitize()
	var major int
	if _, err := fmt.Sscanf(conn.PgConn().ParameterStatus("server_version"), "%d", &major); err == nil && major >= 15 {
		create += " STRATEGY FILE_COPY" // the default, WAL_LOG, would also write the whole template to the WAL
	}

	if _, err := conn.Exec(ctx, create); err != nil {
		return fmt.Errorf("copying the database %q: %w", template, err)
	}
	return nil
}

func random() string { return strings.ToLower(rand.Text()[:12]) }
