package statements

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"likewise/storage/sqldb"
)

// Statement describes an SQL statement that a process can send to its database.
type Statement struct {
	// Kind is the statement's category, such as write or heartbeat. Name identifies the statement.
	// If the SQL differs by region, there is one Statement for each region, and Region is set.
	Kind   Kind   `json:"kind"`
	Name   string `json:"name"`
	Region string `json:"region,omitempty"`
	// Purpose describes the statement in one or more sentences.
	Purpose string `json:"purpose"`
	// Regions says which regions the statement touches.
	Regions string `json:"regions"`
	// Indexes lists the indexes that the statement uses. FullScans lists the tables that it reads
	// completely.
	Indexes   []string `json:"indexes,omitempty"`
	FullScans []string `json:"whole,omitempty"`
	// MostRows is the most rows that the statement may read, as a formula such as "2 * len($1) + $3".
	// CONTRIBUTING.md explains the terms.
	MostRows string `json:"most_rows,omitempty"`
	// Parameters are the types of $1, $2 and so on.
	Parameters []string `json:"parameters,omitempty"`
	// SQL is on one line, without a semicolon.
	SQL string `json:"sql"`
}

// Kind says when a statement is sent. The kind of a file in sql/ is its folder.
type Kind string

// The occasions on which an SQL statement is sent, in the order in which List lists them.
const (
	kindOperator    Kind = "operator"    // by hand, with rights that Likewise does not ask for
	kindSchema      Kind = "schema"      // by migrate
	kindPlan        Kind = "plan"        // by topology apply
	kindSession     Kind = "session"     // the settings of a connection
	kindStart       Kind = "start"       // at startup and on later refreshes
	kindTransaction Kind = "transaction" // to begin, configure or end a transaction
	kindWrite       Kind = "write"       // in a write transaction
	kindVideo       Kind = "video"       // in a transaction that changes a video's state
	kindRead        Kind = "read"        // strong reads on the primary
	kindHeartbeat   Kind = "heartbeat"   // periodically by each node, on the primary
	kindFollower    Kind = "follower"    // stale reads in the node's region
	kindBackground  Kind = "background"  // by background jobs, through sqldb.Tx
	kindCheck       Kind = "check"       // by consistency checks that an operator runs
)

// sampleTimestamp is a placeholder for the timestamp of a stale read.
const sampleTimestamp = "'2026-11-30 10:15:07+00:00'"

// statementVariants renders the SQL templates for one dialect, and for each of the regions.
type statementVariants struct {
	dialect *sqldb.Traits
	regions []string
}

// all returns every variant of every statement in sql/.
func (v statementVariants) all() ([]Statement, error) {
	var all []Statement
	for file, name := range v.dialect.SQLFiles(sqldb.Files, "sql/*/*.sql") {
		texts, err := v.ofFile(file, name)
		if err != nil {
			return nil, err
		}
		all = append(all, texts...)
	}
	return all, nil
}

// ofFile returns every distinct SQL text that one template file can produce. It renders the template several times:
// once with no region filter, once with each region's filter, and once with a sample timestamp in AS OF SYSTEM TIME.
func (v statementVariants) ofFile(file, name string) ([]Statement, error) {
	raw, err := fs.ReadFile(sqldb.Files, file)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", file, err)
	}

	text, err := parseHeader(string(raw))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	text.Kind = Kind(path.Base(path.Dir(file)))
	text.Name = name

	var texts []Statement
	for _, s := range v.scopes() {
		rendered, err := sqldb.Render(sqldb.Files, file, s)
		if err != nil {
			return nil, err
		}

		text.SQL = sqldb.OneLine(rendered)
		text.Region = s.Region
		text.Parameters = sqldb.Parameters(text.SQL)
		if !slices.ContainsFunc(texts, func(t Statement) bool { return t.SQL == text.SQL }) {
			texts = append(texts, text)
		}
	}
	return texts, nil
}

func (v statementVariants) scopes() []sqldb.Scope {
	d := v.dialect
	scopes := []sqldb.Scope{{Dialect: d, At: d.FollowAt}}
	for _, region := range v.regions {
		scopes = append(scopes, sqldb.Scope{Dialect: d, At: d.FollowAt, Column: sqldb.PlacementColumn(1), Region: region})
	}
	return append(scopes, sqldb.Scope{Dialect: d, At: sampleTimestamp})
}

// parseHeader parses the leading comment of an SQL file: the purpose, then the indexes or fully
// scanned tables, the most rows read, and the regions.
func parseHeader(raw string) (Statement, error) {
	var t Statement
	var purpose []string
	for line := range strings.Lines(raw) {
		words, ok := strings.CutPrefix(strings.TrimSpace(line), "-- ")
		if !ok {
			break
		}

		if list, is := strings.CutPrefix(words, "Index: "); is {
			t.Indexes = parseHeaderList(list)
		} else if list, is := strings.CutPrefix(words, "Reads all of "); is {
			t.FullScans = parseHeaderList(list)
		} else if rows, is := strings.CutPrefix(words, "Most rows read: "); is {
			t.MostRows = strings.TrimSuffix(rows, ".")
		} else if regions, is := strings.CutPrefix(words, "Regions accessed: "); is {
			t.Regions = strings.TrimSuffix(regions, ".")
		} else {
			purpose = append(purpose, words)
		}
	}

	t.Purpose = strings.Join(purpose, " ")
	if t.Purpose == "" || t.Regions == "" || t.MostRows == "" || t.Indexes == nil && t.FullScans == nil {
		return Statement{}, fmt.Errorf("the header comment must state a purpose, an index, rows and regions, as %q, %q, %q, %q",
			"-- …", "-- Index: t_pkey.", "-- Most rows read: len($1).", "-- Regions accessed: the slot's.")
	}
	return t, nil
}

// parseHeaderList parses "a, b: reason." into a and b.
func parseHeaderList(list string) []string {
	list, _, _ = strings.Cut(list, ":")
	return strings.Split(strings.TrimSuffix(list, "."), ", ")
}
