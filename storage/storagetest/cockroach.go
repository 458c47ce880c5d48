package storagetest

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/jackc/pgx/v5"

	"likewise/deploy/local/cockroach"
	"likewise/storage/sqldb"
)

// cockroachDDLTimeout limits creating or dropping a database on CockroachDB. It is long because schema changes run
// one after another, and each change waits until all nodes have stopped using the old schema.
const cockroachDDLTimeout = 5 * time.Minute

// ddlTimeout is how long creating or dropping a database may take.
func (s *server) ddlTimeout() time.Duration {
	if s.pg == nil {
		return cockroachDDLTimeout
	}
	return stepTimeout
}

// launchCockroach starts a node in each region, or uses a running cluster.
func (s *server) launchCockroach(ctx context.Context) error {
	options := cockroach.FromEnvironment()
	regions := Regions()
	options.Regions = slices.Compact(regions[:])
	options.NodesPerRegion = 1
	if url := os.Getenv(urlVariable); url != "" {
		options = cockroach.Options{URL: url}
	}

	up, err := cockroach.Start(ctx, options)
	if err != nil {
		return err
	}
	s.database = up
	return nil
}

// createOnCockroach creates and migrates a test database, because CockroachDB cannot copy a template
// database. Follower reads use a past timestamp, so it waits until they see the new tables.
func (s *server) createOnCockroach(ctx context.Context, name string) error {
	if err := s.database.CreateDatabase(ctx, name); err != nil {
		return err
	}

	url := s.database.URL(name)
	if err := migrate(ctx, url); err != nil {
		return err
	}

	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return fmt.Errorf("connecting to the test server: %w", err)
	}
	defer conn.Close(ctx) //nolint:errcheck // the statement has finished

	return awaitFollowerReads(ctx, conn)
}

// awaitFollowerReads waits until a follower read finds the table counter_shards.
func awaitFollowerReads(ctx context.Context, conn *pgx.Conn) error {
	_, err := backoff.Retry(ctx, func() (struct{}, error) {
		_, err := conn.Exec(ctx, "SELECT count(*) FROM counter_shards AS OF SYSTEM TIME follower_read_timestamp()")
		return struct{}{}, err
	}, backoff.WithBackOff(backoff.NewConstantBackOff(250*time.Millisecond)), backoff.WithMaxElapsedTime(cockroachDDLTimeout))
	if err != nil {
		return fmt.Errorf("waiting until follower reads see the schema: %w", err)
	}
	return nil
}

// OnCockroachDB reports whether this run's database is CockroachDB or its emulation.
func OnCockroachDB() bool {
	name := os.Getenv(databaseVariable)
	return name == string(sqldb.CockroachDB) || name == emulated
}

// GatewayURL rewrites the URL of a test database so that it connects to the CockroachDB nodes of the given region.
// It returns any other URL unchanged, such as the URL of a proxy or of a PostgreSQL server.
func GatewayURL(url, region string) string {
	name := databaseName(url)
	if up, ok := shared.database.(*cockroach.Server); ok && up.URL(name) == url {
		return up.URLOf(region, name)
	}
	return url
}

// reportVariable names a file to which each skipped test adds a line.
const reportVariable = "LIKEWISE_TEST_REPORT"

// NeedsPostgreSQL skips the test on CockroachDB and lists it in the run's report. It is for
// tests that depend on PostgreSQL's behaviour or internals.
func NeedsPostgreSQL(t testing.TB, why string) {
	t.Helper()
	if !OnCockroachDB() {
		return
	}

	if path := os.Getenv(reportVariable); path != "" {
		if err := appendLine(path, t.Name()+": "+why); err != nil {
			t.Fatalf("reporting the skipped test: %v", err)
		}
	}
	t.Skipf("not run on CockroachDB: %s", why)
}

func appendLine(path, line string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600) //nolint:gosec // the path comes from the developer's environment
	if err != nil {
		return err
	}
	defer f.Close()

	_, err = fmt.Fprintln(f, line)
	return err
}
