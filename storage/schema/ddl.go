package schema

import (
	"embed"
	"fmt"
	"strings"
	"text/template"

	"github.com/jackc/pgx/v5"

	"likewise/storage"
	"likewise/storage/sqldb"
)

//go:embed migrations/*.sql migrations/topology/*.sql
var migrationFiles embed.FS

// Step is one statement of a migration or plan. It runs outside an explicit transaction and is
// safe to repeat.
type Step struct {
	// Purpose describes the step in one or more sentences.
	Purpose string `json:"purpose"`
	// SQL has no parameters, and no semicolon at its end.
	SQL string `json:"sql"`
	// Rewrites names the table that the statement rewrites row by row, if any. A rewrite takes
	// time proportional to the table's size, and up to three times its space.
	Rewrites string `json:"rewrites,omitempty"`

	writesRows bool // the statement is a conditional write, not DDL; it affects no row if another plan was applied first
}

// ddlData is the data for the migration templates, which call its methods.
type ddlData struct {
	dialect *sqldb.Traits
	homes   storage.SlotRegions
	column  string

	// FirstMigration is true until a migration has completed. Tunable table settings are applied only then, so that
	// later migrations do not overwrite an operator's changes.
	FirstMigration bool
}

// CockroachDB reports whether the templates are rendered for CockroachDB.
func (d ddlData) CockroachDB() bool { return d.dialect.Name == sqldb.CockroachDB }

// Schema returns the SQL schema's name and a dot, which templates put before a table name.
func (d ddlData) Schema() string { return d.dialect.Schema.Prefix() }

// Version is the schema version that the migration files create.
func (ddlData) Version() Version { return CurrentVersion() }

// ID is the type of ids, which are compared byte by byte.
func (d ddlData) ID() string {
	if d.dialect.Name == sqldb.PostgreSQL {
		return `TEXT COLLATE "C"`
	}
	return "TEXT   " // padded to the width of {{.ID}}, to keep columns aligned
}

// Homes returns an SQL expression that maps the named slot column to the region that stores the slot's
// rows.
func (d ddlData) Homes(slot string) string {
	var when strings.Builder
	for end, last := range d.homes.Ranges() {
		if !last || end.First == 0 { // a CASE needs at least one WHEN
			fmt.Fprintf(&when, " WHEN %s <= %d THEN %s", slot, end.Last, sqldb.Literal(end.Region))
		}
		if last { // a CASE without ELSE could be NULL
			fmt.Fprintf(&when, " ELSE %s", sqldb.Literal(end.Region))
		}
	}

	return "CASE" + when.String() + " END"
}

// Region returns the SQL definition of the column that holds a row's region, or "" on PostgreSQL. The column is
// computed from the slot. Every key contains the slot, so CockroachDB finds a row without searching other regions.
func (d ddlData) Region(slot string) string {
	if !d.CockroachDB() {
		return ""
	}
	return "\n    " + d.regionColumn(slot) + ","
}

func (d ddlData) regionColumn(slot string) string {
	return fmt.Sprintf("%s public.crdb_internal_region NOT NULL AS (\n        %s) STORED", d.column, d.Homes(slot))
}

// Global returns the CockroachDB clause that makes a table fast to read in every region, but slow to
// write. It is empty on PostgreSQL.
func (d ddlData) Global() string {
	if !d.CockroachDB() {
		return ""
	}
	return " LOCALITY GLOBAL"
}

// ByRow returns the CockroachDB clause that stores each row of a table in its slot's region. It is empty
// on PostgreSQL.
func (d ddlData) ByRow() string {
	if !d.CockroachDB() {
		return ""
	}
	return " LOCALITY REGIONAL BY ROW AS " + d.column
}

// Patterns for all migration files, and for the files that record which region stores each slot.
const (
	allMigrations       = "migrations/*.sql"
	placementMigrations = "migrations/00_*.sql"
)

// steps renders the migration files that match pattern. The files create the tables and insert
// their initial rows.
func (d ddlData) steps(pattern string) ([]Step, error) {
	var steps []Step
	for file := range d.dialect.SQLFiles(migrationFiles, pattern) {
		fileSteps, err := render(file, d)
		if err != nil {
			return nil, err
		}
		steps = append(steps, fileSteps...)
	}

	return steps, nil
}

// render executes a file's template with data, and returns a step for each statement. An empty line
// separates two statements. The comment before a statement becomes the step's purpose.
func render(file string, data any) ([]Step, error) {
	parsed, err := template.ParseFS(migrationFiles, file)
	if err != nil {
		return nil, err
	}

	var text strings.Builder
	if err := parsed.Execute(&text, data); err != nil {
		return nil, err
	}

	var steps []Step
	for paragraph := range strings.SplitSeq(text.String(), "\n\n") {
		statement := strings.TrimSpace(paragraph)
		if statement != "" {
			steps = append(steps, Step{Purpose: leadingComment(statement), SQL: sqldb.StripComments(statement)})
		}
	}

	return steps, nil
}

// leadingComment returns the comment at the start of an SQL statement, on one line.
func leadingComment(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		words, ok := strings.CutPrefix(line, "-- ")
		if !ok {
			break
		}
		lines = append(lines, strings.TrimSpace(words))
	}

	return strings.Join(lines, " ")
}

// identifier quotes a name for SQL.
func identifier(name string) string { return pgx.Identifier{name}.Sanitize() }
