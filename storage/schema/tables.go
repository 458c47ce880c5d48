package schema

import (
	"fmt"
	"regexp"
	"strings"
)

// These patterns parse the migration files, which declare one column a line and spell types as pg_type
// does. They skip computed region columns, because moving rows between regions replaces those columns.
var (
	createTablePattern = regexp.MustCompile(`^CREATE TABLE IF NOT EXISTS \S+\.(\w+) `)
	createViewPattern  = regexp.MustCompile(`^CREATE OR REPLACE VIEW \S+\.(\w+) `)
	columnLinePattern  = regexp.MustCompile(`(?m)^ +([a-z][a-z0-9_]*) +([A-Z][A-Z0-9]+)\b`)
	addColumnPattern   = regexp.MustCompile(`^ALTER TABLE \S+\.(\w+) ADD COLUMN IF NOT EXISTS (\w+) `)
	plainIndexPattern  = regexp.MustCompile(`^CREATE INDEX IF NOT EXISTS (\w+) ON \S+\.(\w+) `)
	createIndexPattern = regexp.MustCompile(`^CREATE INDEX CONCURRENTLY IF NOT EXISTS (\w+)\s+ON (\S+)`)
)

// tableColumns describes the existing relations of a schema: table, then column, then type.
type tableColumns map[string]map[string]string

// viewQuery takes the place of a column's name in tableColumns. Its value is the query of a view.
const viewQuery = "view query"

// add records one column.
func (t tableColumns) add(table, column, sqlType string) {
	if t[table] == nil {
		t[table] = map[string]string{}
	}
	t[table][column] = sqlType
}

// ForeignTableError means that another application's table has a name that Likewise needs.
type ForeignTableError struct{ Table, Difference string }

func (e *ForeignTableError) Error() string {
	return fmt.Sprintf("the existing table %q does not belong to Likewise (%s)", e.Table, e.Difference)
}

// checkForeign returns a ForeignTableError if a CREATE TABLE statement names an existing table with other
// columns: that table belongs to another application. Additional columns are accepted once Likewise is
// installed ("topology" or "likewise_versions" exists), because a later migration or the operator may have added
// them. An existing view belongs to Likewise if it reads the counter shards.
func (t tableColumns) checkForeign(statement string) error {
	if view := t.existingView(statement); view != "" && !strings.Contains(t[view][viewQuery], "counter_shards") {
		return &ForeignTableError{Table: view, Difference: "it is not a view of counter_shards"}
	}
	match := createTablePattern.FindStringSubmatch(statement)
	if match == nil {
		return nil
	}
	table, declared := match[1], columnLinePattern.FindAllStringSubmatch(statement, -1)
	if t[table] == nil {
		if index := table + "_pkey"; t[index] != nil { // a renamed table keeps the name of its index
			return &ForeignTableError{Table: index, Difference: "it is not an index of " + table}
		}
		return nil
	}
	for _, column := range declared {
		if !strings.EqualFold(t[table][column[1]], column[2]) {
			return &ForeignTableError{Table: table, Difference: fmt.Sprintf("it has no column %s of type %s", column[1], column[2])}
		}
	}
	if t["topology"] == nil && t["likewise_versions"] == nil && len(t[table]) > len(declared) {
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

// isApplied reports whether an SQL statement adds a column, an index or a view that already exists. A migration skips
// such a statement, because it would change nothing and still lock its table or view against writes.
func (t tableColumns) isApplied(statement string) bool {
	if match := plainIndexPattern.FindStringSubmatch(statement); match != nil {
		return t[match[1]] != nil && t[match[2]] != nil
	}
	match := addColumnPattern.FindStringSubmatch(statement)
	return match != nil && t[match[1]][match[2]] != "" || t.existingView(statement) != ""
}

// concurrentIndex returns the index that the statement builds concurrently, and its table.
// Both are empty for other statements.
func concurrentIndex(statement string) (index, table string) {
	if match := createIndexPattern.FindStringSubmatch(statement); match != nil {
		return match[1], match[2]
	}
	return "", ""
}
