package storage

import (
	"embed"
	"fmt"
	"io/fs"
	"strings"
	"text/template"

	"github.com/jackc/pgx/v5"

	"likewise/storage/ddl"
)

//go:embed migrations/*.sql migrations/topology/*.sql
var migrationFiles embed.FS

// Step is one statement that shapes a database. It stands alone, outside a
// transaction, and can be repeated.
type Step struct {
	// Purpose is one sentence or more.
	Purpose string `json:"purpose"`
	// SQL has no parameters, and no semicolon at its end.
	SQL string `json:"sql"`
	// Rewrites is the table that the statement writes anew, row by row; "" for
	// none. That takes as long as the table is big, and up to three times its space.
	Rewrites string `json:"rewrites,omitempty"`

	rows bool // it writes rows; if it writes none, another plan was first
}

// blueprint is what the schema's files are rendered with. Its methods are called
// by their templates.
type blueprint struct {
	dialect *dialect
	homes   [Slots]string
	column  string
	// complete: the database was migrated before, so that what operators may change
	// stays as they have it.
	complete bool
}

// Schema qualifies the table name that follows it.
func (b blueprint) Schema() string { return b.dialect.schema.Prefix() }

// Version is the schema version that the files create.
func (blueprint) Version() ddl.Version { return ddl.Current() }

// ID is the type of ids, which are compared byte by byte.
func (b blueprint) ID() string {
	if b.dialect.name == PostgreSQL {
		return `TEXT COLLATE "C"`
	}
	return "TEXT   " // as wide as its name in the files
}

// Homes is an expression for the home of a slot, which lies in a column.
func (b blueprint) Homes(slot string) string {
	var when strings.Builder
	for end, last := range runs(&b.homes) {
		if last && end.first > 0 {
			fmt.Fprintf(&when, " ELSE %s", literal(end.region))
			continue
		}
		fmt.Fprintf(&when, " WHEN %s <= %d THEN %s", slot, end.last, literal(end.region))
		if last { // it is the only one: a CASE without ELSE could be NULL
			fmt.Fprintf(&when, " ELSE %s", literal(end.region))
		}
	}
	return "CASE" + when.String() + " END"
}

// Region is the line of the column that says where a row lies. It follows from
// the slot, which is part of every key, so that no key has to be looked for in
// other regions.
func (b blueprint) Region(slot string) string {
	if b.dialect.name != CockroachDB {
		return ""
	}
	return "\n    " + b.regionColumn(slot) + ","
}

func (b blueprint) regionColumn(slot string) string {
	return fmt.Sprintf("%s public.crdb_internal_region NOT NULL AS (\n        %s) STORED", b.column, b.Homes(slot))
}

// Global is the locality of tables that are read everywhere and seldom written.
func (b blueprint) Global() string {
	if b.dialect.name != CockroachDB {
		return ""
	}
	return " LOCALITY GLOBAL"
}

// ByRow is the locality of tables whose rows lie in the region of their slot.
func (b blueprint) ByRow() string {
	if b.dialect.name != CockroachDB {
		return ""
	}
	return " LOCALITY REGIONAL BY ROW AS " + b.column
}

// run is a range of slots with one home.
type run struct {
	first, last int
	region      string
}

// runs yields the ranges in order, and whether it is the last one.
func runs(homes *[Slots]string) func(yield func(run, bool) bool) {
	return func(yield func(run, bool) bool) {
		for first := 0; first < Slots; {
			end := first + 1
			for end < Slots && homes[end] == homes[first] {
				end++
			}
			if !yield(run{first, end - 1, homes[first]}, end == Slots) {
				return
			}
			first = end
		}
	}
}

// The files of the schema: all, those that say where rows lie, and how the names
// of those end that are settings, for an operator to change later.
const (
	allMigrations       = "migrations/*.sql"
	placementMigrations = "migrations/00_*.sql"
	onceMigrations      = "_once"
)

// tables are the statements of files, which make tables and fill them for the
// first time.
func (b blueprint) tables(pattern string) ([]Step, error) {
	files, err := fs.Glob(migrationFiles, pattern)
	if err != nil {
		return nil, fmt.Errorf("list migrations: %w", err)
	}
	steps := make([]Step, 0, len(files))
	for _, file := range files { // fs.Glob sorts
		name, ours := b.dialect.owns(strings.TrimSuffix(file, ".sql"))
		if !ours || b.complete && strings.HasSuffix(name, onceMigrations) {
			continue
		}
		step, err := render(file, b)
		if err != nil {
			return nil, err
		}
		steps = append(steps, step)
	}
	return steps, nil
}

// render makes a step of a file, whose template calls the methods of data.
func render(file string, data any) (Step, error) {
	raw, err := fs.ReadFile(migrationFiles, file)
	if err != nil {
		return Step{}, fmt.Errorf("read %s: %w", file, err)
	}
	parsed, err := template.New(file).Option("missingkey=error").Parse(bare(string(raw)))
	if err != nil {
		return Step{}, fmt.Errorf("parse %s: %w", file, err)
	}
	var text strings.Builder
	if err := parsed.Execute(&text, data); err != nil {
		return Step{}, fmt.Errorf("render %s: %w", file, err)
	}
	return Step{Purpose: comment(string(raw)), SQL: text.String()}, nil
}

// comment is what a file says before its statement.
func comment(text string) string {
	var said []string
	for line := range strings.Lines(text) {
		words, ok := strings.CutPrefix(line, "-- ")
		if !ok {
			break
		}
		said = append(said, strings.TrimSpace(words))
	}
	return strings.Join(said, " ")
}

// identifier quotes a name for SQL.
func identifier(name string) string { return pgx.Identifier{name}.Sanitize() }
