package sqldb

import (
	"cmp"
	"embed"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"text/template"
)

// Files holds one SQL template for each statement.
//
//go:embed sql/*/*.sql
var Files embed.FS

// Statement is the name of a file in sql/ without its extension. Each statement numbers
// its parameters from $1, without gaps.
type Statement string

// The statements that several packages send.
const (
	LockHeads    Statement = "lock_heads"
	TouchHeads   Statement = "touch_heads"
	ReadVideos   Statement = "read_videos"
	ReadTopology Statement = "read_topology"
)

// Statements maps names to SQL, rendered for one dialect and scope.
type Statements map[Statement]string

// Scope is the data for the SQL templates, which call its methods.
type Scope struct {
	Dialect *Traits
	// Column and Region restrict a write transaction on CockroachDB to the region that stores
	// its rows. If Region is empty, the database derives it from the slot.
	Column, Region string
	// At is the expression after AS OF SYSTEM TIME.
	At string
}

// Schema returns the schema prefix for a table name. The prefix is also valid inside an SQL string literal.
func (s Scope) Schema() string { return s.Dialect.Schema.Prefix() }

// SchemaName returns the SQL schema's name without quotes, for comparisons with the system catalog.
func (s Scope) SchemaName() string { return s.Dialect.Schema.String() }

// Home returns an SQL condition, ending in AND, that restricts the aliased table to the region
// of a write transaction. It returns "" if the region is unknown.
func (s Scope) Home(alias string) string {
	if s.Region == "" {
		return ""
	}

	if alias != "" {
		alias += "."
	}
	return alias + s.Column + " = " + Literal(s.Region) + " AND "
}

// Lookup returns the hint that forces a lookup join, if the dialect has one.
func (s Scope) Lookup() string { return s.Dialect.lookup }

// ProjectedAsOf returns a subquery for the time up to which the background counting job has
// counted all writes. The time is NULL if all slots count synchronously.
func (s Scope) ProjectedAsOf() string {
	return "(SELECT min(p.as_of) FROM " + s.Schema() + "cursors AS p WHERE p.name = 'counts' AND p.as_of < 'infinity')"
}

// Position returns a subquery with a row for each element of a storage.Position, to be ordered by slot. A slot's
// next_offset is its first uncounted change: the projector's cursor if the slot is asynchronous, or else the head.
// Three rows with negative slots come first: a zero in place of CockroachDB's timestamp, the next sequence number
// of videos, and the next sequence number of audits.
//
// The sequence number of videos comes from that table's own rows, because pg_restore fills the table last. The
// position then advances when the states arrive, and nodes read the deleted videos again.
func (s Scope) Position() string {
	return fmt.Sprintf(`(SELECT slot, min(next_offset) AS next_offset FROM (
		SELECT slot, next_offset FROM %[1]sslots WHERE slot >= 0
		UNION ALL SELECT slot, next_offset FROM %[1]scursors WHERE name = 'counts' AND as_of < 'infinity'
		UNION ALL SELECT -3, 0
		UNION ALL SELECT -2, 1 + coalesce(
			(SELECT sequence_number FROM %[1]svideos WHERE sequence_number >= 1 ORDER BY sequence_number DESC LIMIT 1), 0)
		UNION ALL SELECT -1, next_offset FROM %[1]scursors WHERE name = 'repairs' AND slot = 0) AS offsets GROUP BY slot)`, s.Schema())
}

// AmongRows lets a DELETE remove a limited number of rows from the slot $1. A template uses it like this:
//
//	DELETE FROM t WHERE {{.AmongRows "key"}} FROM t WHERE … LIMIT 100))
//
// On PostgreSQL it matches rows by ctid, their physical address, because a match by key could scan the
// whole table. Do not use JOIN in the subquery. A join has no ctid, so PostgreSQL would take the ctid
// of the outer row, and delete every row. On CockroachDB the DELETE names the slot, so that it asks one region.
func (s Scope) AmongRows(key string) string {
	if s.Dialect.Name == PostgreSQL {
		return "ctid = ANY (ARRAY(SELECT ctid"
	}
	return "slot = $1::INT8 AND ((" + key + ") IN (SELECT " + key
}

// AsOf returns the AS OF SYSTEM TIME clause of a follower read.
func (s Scope) AsOf() string { return "AS OF SYSTEM TIME " + s.At }

// Include renders another file of sql/, for use as a subquery.
func (s Scope) Include(file string) (string, error) { return Render(Files, "sql/"+file, s) }

// Statements renders the texts of the dialect's statements.
func (s Scope) Statements() (Statements, error) {
	texts := Statements{}
	for file, name := range s.Dialect.SQLFiles(Files, "sql/*/*.sql") {
		text, err := Render(Files, file, s)
		if err != nil {
			return nil, err
		}
		texts[Statement(name)] = text
	}

	return texts, nil
}

// Render executes an SQL file as a template. It omits the file's comments and its semicolon.
func Render(files fs.FS, name string, data any) (string, error) {
	text, err := fs.ReadFile(files, name)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", name, err)
	}

	parsed, err := template.New(name).Option("missingkey=error").Parse(StripComments(string(text)))
	if err != nil {
		return "", fmt.Errorf("parse %s: %w", name, err)
	}

	var out strings.Builder
	if err := parsed.Execute(&out, data); err != nil {
		return "", fmt.Errorf("render %s: %w", name, err)
	}
	return out.String(), nil
}

// StripComments removes the comment lines and the last semicolon of an SQL text.
func StripComments(text string) string {
	isComment := func(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "--") }
	kept := slices.DeleteFunc(strings.Split(text, "\n"), isComment)
	return strings.TrimSuffix(strings.TrimSpace(strings.Join(kept, "\n")), ";")
}

// Literal quotes a string for SQL.
func Literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// Parameters returns the types of a statement's parameters in order, taken from casts such as $1::INT8.
func Parameters(sql string) []string {
	var types []string
	for _, found := range castParameter.FindAllStringSubmatch(sql, -1) {
		var n int
		if _, err := fmt.Sscan(found[1], &n); err != nil || n < 1 {
			continue
		}

		for len(types) < n {
			types = append(types, "")
		}
		types[n-1] = found[2]
	}
	return types
}

// castParameter matches an SQL parameter with a cast, such as $1::INT8[].
var castParameter = regexp.MustCompile(`\$([0-9]+)::([A-Z0-9]+(?:\[\])?)`)

// SchemaName names the SQL schema that holds the tables. Empty means the default, likewise.
type SchemaName string

// defaultSchema is not public, because new tables in public may inherit grants to the roles of other applications.
const defaultSchema = "likewise"

var safeName = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,62}$`)

// Validate accepts only names that need no escaping, as identifiers or inside string literals.
func (n SchemaName) Validate() error {
	switch name := n.String(); {
	case !safeName.MatchString(name):
		return fmt.Errorf("want up to 63 of a-z, 0-9 and _, with no digit first, have %q", name)
	case strings.HasPrefix(name, "pg_"), name == "information_schema", name == "crdb_internal":
		return fmt.Errorf("the database reserves %q: choose another name", name)
	default:
		return nil
	}
}

func (n SchemaName) String() string { return cmp.Or(string(n), defaultSchema) }

// IsDefault reports whether n names the default schema.
func (n SchemaName) IsDefault() bool { return n.String() == defaultSchema }

// Identifier is the name in SQL. A chosen name is quoted, because it may be a keyword such as "like".
func (n SchemaName) Identifier() string {
	if n.IsDefault() {
		return defaultSchema
	}
	return `"` + string(n) + `"`
}

// Prefix returns the SQL schema's name and a dot, to put before a table name.
func (n SchemaName) Prefix() string { return n.Identifier() + "." }
