package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"likewise/storage"
	"likewise/storage/guard"
	"likewise/storage/sqldb"
)

// CheckVersion returns nil if the schema is complete and this binary may serve it.
// Otherwise it returns sqldb.ErrNoSchema, an error of Version.Check, or a sqldb.ConnectError.
func (m Manager) CheckVersion(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, m.Timeouts.Read)
	defer cancel()
	version, err := m.Version(bounded)
	if err != nil {
		return m.Target.Explain(ctx, err)
	}
	if version.Number == 0 {
		// No schema version is stored: the tables are missing, belong to another application, or predate
		// versioning.
		_, err := m.Topology(ctx)
		if refused, ok := errors.AsType[*sqldb.ConnectError](err); ok {
			return refused
		}
		if _, down := errors.AsType[*storage.UnavailableError](err); down || bounded.Err() != nil {
			return m.Target.Explain(ctx, cmp.Or(err, bounded.Err()))
		}
		if err != nil {
			return sqldb.ErrNoSchema
		}
	}
	return version.Check()
}

// Version reads the schema's version. ctx must have a deadline.
func (m Manager) Version(ctx context.Context) (Version, error) {
	return scanVersion(m.Admin.QueryRow(ctx, m.SQL.Text("read_version")))
}

func scanVersion(row pgx.Row) (Version, error) {
	var version Version
	if err := row.Scan(&version.Number, &version.OldestBinary); err != nil && !sqldb.IsUndefinedTable(err) {
		return version, fmt.Errorf("read schema version: %w", err)
	}
	return version, nil
}

// refuseSecondInstallation returns an error if --schema is unset although Likewise's tables are in a
// schema other than public. Migrating would create empty tables in public, and every video would show 0
// likes.
func (d *schemaDB) refuseSecondInstallation(ctx context.Context, existing tableColumns) error {
	if d.sql.Traits.Schema != "" || existing["counter_shards"] != nil {
		return nil
	}
	var other sqldb.SchemaName
	if err := d.conn.QueryRow(ctx, d.sql.Text("find_installation")).Scan(&other); err != nil || other.IsPublic() {
		return err
	}
	return fmt.Errorf("the schema %q already holds Likewise's tables: add --schema %[1]s, or --schema public for a second installation", other)
}

// existingTables reads the schema's tables. It fails if another application's table has a name that
// Likewise needs. The result is empty only if the schema does not exist.
func (d *schemaDB) existingTables(ctx context.Context, plan ddlData) (tableColumns, error) {
	existing := tableColumns{}
	var table, column, sqlType string
	rows, _ := d.conn.Query(ctx, d.sql.Text("read_columns"), d.sql.Traits.Schema.String()) // ForEachRow returns the error
	if _, err := pgx.ForEachRow(rows, []any{&table, &column, &sqlType}, func() error {
		existing.add(table, column, sqlType)
		return nil
	}); err != nil {
		return nil, fmt.Errorf("read existing tables: %w", err)
	}
	if err := d.refuseSecondInstallation(ctx, existing); err != nil {
		return nil, err
	}
	steps, err := plan.steps(allMigrations)
	if err != nil {
		return nil, err
	}
	for _, step := range steps {
		if err := existing.checkForeign(step.SQL); err != nil && guard.ForeignTables {
			return nil, err
		}
	}
	return existing, nil
}

// CreateSchema returns the statement that creates the SQL schema for Likewise's tables, if it is
// missing.
func CreateSchema(name sqldb.SchemaName) Step {
	return Step{Purpose: "The schema that holds all tables.", SQL: fmt.Sprintf("CREATE SCHEMA IF NOT EXISTS %s", name.Identifier())}
}

// execStep sends one migration statement. On PostgreSQL it sets timeouts for that statement's
// transaction only, so that a connection pooler cannot pass them on to other clients.
func (d *schemaDB) execStep(ctx context.Context, sql string) (pgconn.CommandTag, error) {
	if d.sql.Traits.Name != sqldb.PostgreSQL {
		return d.conn.Exec(ctx, sql)
	}
	if index, table := concurrentIndex(sql); index != "" {
		return pgconn.CommandTag{}, d.buildIndex(ctx, index, table, sql)
	}
	return d.conn.Exec(ctx, d.sql.Text("limit_step")+";\n"+sql) // one message is one transaction
}

var errIndexNotValid = errors.New("the index is not valid yet")

// indexPollInterval is how often a migration checks whether a concurrent index build has finished.
const indexPollInterval = 250 * time.Millisecond

// buildIndex builds a PostgreSQL index concurrently, and returns when the index is valid. It replaces
// the invalid index of a failed build, which IF NOT EXISTS alone would accept. No lock timeout applies:
// the build waits for all older transactions, and blocks no write meanwhile.
func (d *schemaDB) buildIndex(ctx context.Context, index, table, create string) error {
	_, err := backoff.Retry(ctx, func() (struct{}, error) {
		var foreign, valid, building bool
		err := d.conn.QueryRow(ctx, d.sql.Text("read_index"), d.sql.Traits.Schema.Prefix()+index, table).Scan(&foreign, &valid, &building)
		switch {
		case foreign:
			err = &ForeignTableError{Table: index, Difference: "it is not an index of " + table}
		case valid:
			return struct{}{}, nil
		case errors.Is(err, pgx.ErrNoRows):
			if _, err = d.conn.Exec(ctx, create); err == nil {
				return struct{}{}, backoff.RetryAfter(0) // the build has ended, so check its result at once
			}
		case err == nil && !building:
			_, err = d.conn.Exec(ctx, strings.TrimSuffix(d.sql.Text("drop_index"), "invalid_index")+index)
		}
		if err != nil {
			return struct{}{}, backoff.Permanent(err)
		}
		return struct{}{}, errIndexNotValid
	}, backoff.WithBackOff(backoff.NewConstantBackOff(indexPollInterval)), backoff.WithMaxElapsedTime(0))
	return err
}
