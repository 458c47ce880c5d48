package cockroach

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// connectTimeout limits one connection attempt. Without it, connecting to a CockroachDB node that has not yet
	// joined its cluster would hang.
	connectTimeout = 5 * time.Second
	// ddlTimeout limits one statement. It is long, because a schema change waits until all CockroachDB nodes have
	// stopped using the old schema.
	ddlTimeout = 2 * time.Minute
	// defaultDatabase exists in every cluster.
	defaultDatabase = "defaultdb"
)

// CreateDatabase creates an empty database, unless the database exists.
// The database has no regions until "likewise migrate" adds them.
func (s *Server) CreateDatabase(ctx context.Context, name string) error {
	if err := s.Exec(ctx, defaultDatabase, "CREATE DATABASE IF NOT EXISTS "+pgx.Identifier{name}.Sanitize()); err != nil {
		return fmt.Errorf("creating database %q: %w", name, err)
	}
	return nil
}

// DropDatabase drops a database and its content, if the database exists.
func (s *Server) DropDatabase(ctx context.Context, name string) error {
	if err := s.Exec(ctx, defaultDatabase, "DROP DATABASE IF EXISTS "+pgx.Identifier{name}.Sanitize()+" CASCADE"); err != nil {
		return fmt.Errorf("dropping database %q: %w", name, err)
	}
	return nil
}

// Exec runs one statement in a database, outside a transaction.
func (s *Server) Exec(ctx context.Context, database, sql string) error {
	ctx, cancel := context.WithTimeout(ctx, ddlTimeout)
	defer cancel()

	return withConn(ctx, s.URL(database), func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, sql)
		return err
	})
}

// readVersion returns the product name and version of a CockroachDB node, such as "CockroachDB v25.4.1".
func (s *Server) readVersion(ctx context.Context, at gateway) (string, error) {
	full, err := s.queryValue(ctx, at, "SELECT version()")
	if err != nil {
		return "", err
	}

	words := strings.Fields(full)
	if len(words) < 3 || words[0] != "CockroachDB" {
		return "", fmt.Errorf("the server is not CockroachDB: its version is %q", full)
	}
	return words[0] + " " + words[2], nil // "CockroachDB CCL v25.4.1 (…)"
}

// readGatewayRegion returns the region of a CockroachDB node, or "" if that node has no region or does not answer.
func (s *Server) readGatewayRegion(ctx context.Context, at gateway) string {
	region, _ := s.queryValue(ctx, at, "SELECT gateway_region()")
	return region
}

// queryValue runs a query on the given CockroachDB node, and returns the query's single value.
func (s *Server) queryValue(ctx context.Context, at gateway, sql string) (value string, err error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	err = withConn(ctx, s.urlAt(defaultDatabase, at), func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, sql).Scan(&value)
	})
	return value, err
}

func (s *Server) readRegions(ctx context.Context) (regions []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	err = withConn(ctx, s.URL(defaultDatabase), func(conn *pgx.Conn) error {
		rows, _ := conn.Query(ctx, "SELECT region FROM [SHOW REGIONS FROM CLUSTER]") // CollectRows returns the error
		regions, err = pgx.CollectRows(rows, pgx.RowTo[string])
		return err
	})
	return regions, err
}

func withConn(ctx context.Context, address string, use func(*pgx.Conn) error) error {
	cfg, err := pgx.ParseConfig(address)
	if err != nil {
		return fmt.Errorf("parsing the database URL: %w", err)
	}

	// The connection runs only one statement, so preparing the statement would waste a round trip.
	cfg.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol

	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		return err
	}
	defer closeConn(ctx, conn)

	return use(conn)
}

// closeConn closes a connection cleanly: it tells the server that the session is over, even if ctx has ended.
func closeConn(ctx context.Context, conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = conn.Close(ctx)
}
