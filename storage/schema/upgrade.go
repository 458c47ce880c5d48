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
	"likewise/storage/ddl"
	"likewise/storage/guard"
	"likewise/storage/sqldb"
)

// CheckVersion returns nil if the schema is complete and this binary may serve it.
// Otherwise it returns ErrNoSchema, an error of ddl.Version.Check, or a ConnectError.
func (m Manager) CheckVersion(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, sqldb.ReadTimeout)
	defer cancel()
	version, err := scanVersion(m.Admin.QueryRow(bounded, m.SQL.Text("read_version")))
	if err != nil {
		return m.Target.Explain(ctx, err)
	}
	if version.Number == 0 {
		// The tables are missing, foreign, or older than the first stored version.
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

func scanVersion(row pgx.Row) (ddl.Version, error) {
	var version ddl.Version
	if err := row.Scan(&version.Number, &version.OldestBinary); err != nil && !sqldb.IsUndefinedTable(err) {
		return version, fmt.Errorf("read schema version: %w", err)
	}
	return version, nil
}

// refuseSecondInstallation returns an error if no schema was named, and another schema than
// public holds the tables. New tables in public would show 0 likes without a warning.
func (d *schemaDB) refuseSecondInstallation(ctx context.Context, existing ddl.Tables) error {
	if d.sql.Dialect.Schema != "" || existing["counter_shards"] != nil {
		return nil
	}
	var other ddl.SchemaName
	if err := d.conn.QueryRow(ctx, d.sql.Text("find_installation")).Scan(&other); err != nil || other.IsPublic() {
		return err
	}
	return fmt.Errorf("the schema %q already holds Likewise's tables: add --schema %[1]s, or --schema public for a second installation", other)
}

// existingTables reads the schema's tables, and refuses a foreign one. The result
// is empty only if the schema does not exist.
func (d *schemaDB) existingTables(ctx context.Context, plan ddlData) (ddl.Tables, error) {
	existing := ddl.Tables{}
	var table, column, sqlType string
	rows, _ := d.conn.Query(ctx, d.sql.Text("read_columns"), d.sql.Dialect.Schema.String()) // ForEachRow returns the error
	if _, err := pgx.ForEachRow(rows, []any{&table, &column, &sqlType}, func() error {
		existing.Add(table, column, sqlType)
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
		if err := existing.CheckForeign(step.SQL); err != nil && guard.ForeignTables {
			return nil, err
		}
	}
	return existing, nil
}

func CreateSchema(name ddl.SchemaName) Step {
	return Step{Purpose: "The schema that holds all tables.", SQL: fmt.Sprintf("CREATE SCHEMA IF NOT EXISTS %s", name.Identifier())}
}

// execStep sends one step. On PostgreSQL it sets the timeouts for the step's
// transaction only, so that no setting stays in a pooler's session.
func (d *schemaDB) execStep(ctx context.Context, sql string) (pgconn.CommandTag, error) {
	if d.sql.Dialect.Name != sqldb.PostgreSQL {
		return d.conn.Exec(ctx, sql)
	}
	if index, table := ddl.ConcurrentIndex(sql); index != "" {
		return pgconn.CommandTag{}, d.buildIndex(ctx, index, table, sql)
	}
	return d.conn.Exec(ctx, d.sql.Text("limit_step")+";\n"+sql) // one message is one transaction
}

var errIndexNotValid = errors.New("the index is not valid yet")

// indexPollInterval is much shorter than an index build and much longer than a catalog read.
const indexPollInterval = 250 * time.Millisecond

// buildIndex returns when the index is valid. IF NOT EXISTS alone would accept the
// invalid index of a failed build. No lock timeout applies: the build waits for
// all older transactions, and blocks no write meanwhile.
func (d *schemaDB) buildIndex(ctx context.Context, index, table, create string) error {
	_, err := backoff.Retry(ctx, func() (struct{}, error) {
		var foreign, valid, building bool
		err := d.conn.QueryRow(ctx, d.sql.Text("read_index"), d.sql.Dialect.Schema.Prefix()+index, table).Scan(&foreign, &valid, &building)
		switch {
		case foreign:
			err = &ddl.ForeignTableError{Table: index, Difference: "it is not an index of " + table}
		case valid:
			return struct{}{}, nil
		case errors.Is(err, pgx.ErrNoRows):
			_, err = d.conn.Exec(ctx, create)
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
