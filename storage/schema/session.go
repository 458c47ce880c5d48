package schema

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likewise/storage/sqldb"
)

// schemaDB reads and changes a database's schema. It has its own connection, because DDL on
// large tables can run for a long time. It is not safe for concurrent use.
type schemaDB struct {
	conn *pgx.Conn
	sql  *sqldb.Catalog
}

// ddlRetryTime is how long run retries a statement that conflicts with concurrent DDL.
const ddlRetryTime = 30 * time.Second

func (m Manager) connectSchemaDB(ctx context.Context) (*schemaDB, error) {
	conn, err := m.Connect(ctx, map[string]string{"application_name": string(sqldb.PoolAdmin), "statement_timeout": "0"})
	return &schemaDB{conn: conn, sql: m.SQL}, err
}

// Manager migrates a database and changes its regions. Each change runs on a connection of its own.
type Manager struct{ *sqldb.DB }

func (d *schemaDB) close(ctx context.Context) { sqldb.CloseConn(ctx, d.conn) }

func (d *schemaDB) database() string { return databaseName(d.conn.Config()) }

func (d *schemaDB) runAll(ctx context.Context, steps []Step) error {
	for _, step := range steps {
		if err := d.run(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

// run executes one SQL statement of a migration or plan, and retries it while it conflicts with
// concurrent DDL.
func (d *schemaDB) run(ctx context.Context, step Step) error {
	sql := step.SQL
	if d.sql.Traits.Name == sqldb.PostgreSQL {
		// Send the timeout settings and the statement as one query string, which runs as one implicit transaction.
		// The settings end with that transaction, so they cannot leak to other clients of a connection pooler.
		sql = d.sql.Text("limit_step") + ";\n" + sql
	}

	tag, err := backoff.Retry(ctx, func() (pgconn.CommandTag, error) {
		tag, err := d.conn.Exec(ctx, sql)
		if err == nil || d.isConcurrentDDL(sqldb.SQLState(err)) {
			return tag, err
		}
		return tag, backoff.Permanent(err)
	}, backoff.WithMaxElapsedTime(ddlRetryTime))
	if err != nil {
		return fmt.Errorf("%s: %w", firstLine(step.SQL), err)
	}

	if step.writesRows && tag.RowsAffected() == 0 {
		return ErrTopologyChanged
	}
	return nil
}

// isConcurrentDDL reports whether a SQLSTATE means a retryable conflict with another session's DDL.
// Even idempotent statements can conflict, because PostgreSQL checks IF NOT EXISTS before it locks.
func (d *schemaDB) isConcurrentDDL(state string) bool {
	switch state {
	case "40001", "23505", "42P07", "42710": // serialization_failure; a duplicate catalog row, table or object
		return true
	case "40P01", "42P06", "XX000": // deadlock_detected, duplicate_schema, "tuple concurrently updated"
		return d.sql.Traits.Name == sqldb.PostgreSQL
	case "40003", "55000", "55006", "42701": // an ambiguous result, or an unfinished change of the same object or column
		return d.sql.Traits.Name == sqldb.CockroachDB
	default:
		return false
	}
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// placement reads which region stores each slot's rows. It returns the zero value if no migration has
// recorded that yet.
func (d *schemaDB) placement(ctx context.Context) (sqldb.StoredPlacement, error) {
	all, err := sqldb.ScanPlacements(d.conn.Query(ctx, d.sql.Text(sqldb.ReadPlacement)))
	if sqldb.IsUndefinedTable(err) || err == nil && len(all) == 0 {
		return sqldb.StoredPlacement{}, nil
	}
	if err != nil {
		return sqldb.StoredPlacement{}, fmt.Errorf("read placement: %w", err)
	}

	return all[0], nil
}
