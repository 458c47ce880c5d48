package schema

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"

	"likewise/storage/guard"
	"likewise/storage/sqldb"
)

// These patterns parse the migration files, which declare one column a line and spell types as pg_type
// does. They skip computed region columns, because moving rows between regions replaces those columns.
var (
	createTablePattern = regexp.MustCompile(`^CREATE TABLE IF NOT EXISTS \S+\.(\w+) `)
	createViewPattern  = regexp.MustCompile(`^CREATE OR REPLACE VIEW \S+\.(\w+) `)
	columnLinePattern  = regexp.MustCompile(`(?m)^ +([a-z][a-z0-9_]*) +([A-Z][A-Z0-9]+)\b`)
	createIndexPattern = regexp.MustCompile(`^CREATE INDEX IF NOT EXISTS (\w+) ON \S+\.(\w+) `)
)

// tableColumns describes the existing relations of a schema: table, then column, then type.
type tableColumns map[string]map[string]string

// viewQuery is a special key in a view's map of column names to types. Its value is the view's SQL definition.
const viewQuery = "view query"

// existingTables reads the schema's tables. It fails if another application's table has a name that
// Likewise needs. The result is empty only if the schema does not exist.
func (d *schemaDB) existingTables(ctx context.Context, ddl ddlData) (tableColumns, error) {
	existing := tableColumns{}

	var table, column, sqlType string
	rows, _ := d.conn.Query(ctx, d.sql.Text("read_columns"), d.sql.Traits.Schema.String()) // ForEachRow returns the error
	_, err := pgx.ForEachRow(rows, []any{&table, &column, &sqlType}, func() error {
		if existing[table] == nil {
			existing[table] = map[string]string{}
		}
		existing[table][column] = sqlType
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read existing tables: %w", err)
	}

	if err := d.refuseSecondInstallation(ctx, existing); err != nil {
		return nil, err
	}

	steps, err := ddl.steps(allMigrations)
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

// refuseSecondInstallation returns an error if --schema is unset although Likewise's tables are in a
// schema other than the default. Migrating would create empty tables, and every video would show 0 likes.
func (d *schemaDB) refuseSecondInstallation(ctx context.Context, existing tableColumns) error {
	if d.sql.Traits.Schema != "" || existing["counter_shards"] != nil {
		return nil
	}

	var other sqldb.SchemaName
	if err := d.conn.QueryRow(ctx, d.sql.Text("find_installation")).Scan(&other); err != nil {
		return err
	}
	if other.IsDefault() {
		return nil
	}

	return fmt.Errorf("the schema %q already holds Likewise's tables: add --schema %[1]s, or --schema likewise for a second installation",
		other)
}

// ForeignTableError means that another application's table has a name that Likewise needs.
type ForeignTableError struct{ Table, Difference string }

func (e *ForeignTableError) Error() string {
	return fmt.Sprintf("the existing table %q does not belong to Likewise (%s)", e.Table, e.Difference)
}

// checkForeign returns a ForeignTableError if a statement creates a relation whose name another application uses.
//
//   - An existing view belongs to Likewise if the view reads the counter shards.
//   - An existing index can belong to Likewise only if the index's table exists.
//   - An existing table belongs to Likewise if the table has the declared columns. Once likewise_versions exists,
//     the table may have more columns, because a later release or the operator may have added them.
func (t tableColumns) checkForeign(statement string) error {
	if view := t.existingView(statement); view != "" && !strings.Contains(t[view][viewQuery], "counter_shards") {
		return &ForeignTableError{Table: view, Difference: "it is not a view of counter_shards"}
	}

	if match := createIndexPattern.FindStringSubmatch(statement); match != nil && t[match[1]] != nil && t[match[2]] == nil {
		return &ForeignTableError{Table: match[1], Difference: "it is not an index of " + match[2]}
	}

	match := createTablePattern.FindStringSubmatch(statement)
	if match == nil {
		return nil
	}

	table := match[1]
	if t[table] == nil {
		if index := table + "_pkey"; t[index] != nil { // a renamed table keeps the name of its index
			return &ForeignTableError{Table: index, Difference: "it is not an index of " + table}
		}
		return nil
	}

	declared := columnLinePattern.FindAllStringSubmatch(statement, -1)
	for _, column := range declared {
		if !strings.EqualFold(t[table][column[1]], column[2]) {
			return &ForeignTableError{Table: table, Difference: fmt.Sprintf("it has no column %s of type %s", column[1], column[2])}
		}
	}
	if t["likewise_versions"] == nil && len(t[table]) > len(declared) {
		return &ForeignTableError{Table: table, Difference: "it has additional columns"}
	}

	return nil
}

// existingView returns the name of the view that a statement creates, if a relation already has that name.
func (t tableColumns) existingView(statement string) string {
	if match := createViewPattern.FindStringSubmatch(statement); match != nil && t[match[1]] != nil {
		return match[1]
	}
	return ""
}

// isApplied reports whether an SQL statement creates an index or a view that already exists. A migration skips
// such a statement, because it would change nothing and still lock its table or view against writes.
func (t tableColumns) isApplied(statement string) bool {
	if match := createIndexPattern.FindStringSubmatch(statement); match != nil {
		return t[match[1]] != nil
	}
	return t.existingView(statement) != ""
}
