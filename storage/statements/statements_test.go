package statements

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/schema"
	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

// regionNames returns n region names. The first is the primary region.
func regionNames(n int) []string {
	return []string{"eu", "us", "ap", "sa", "af"}[:n]
}

func listedStatements(t *testing.T, dialect sqldb.Dialect, regions int) []Statement {
	t.Helper()
	texts, err := List(dialect, schema.Spec{Homes: storagetest.HomesOf(regionNames(regions)...)}, "likewise")
	require.NoError(t, err)
	return texts
}

// R42, R45: the golden files hold the exact text of every statement that can be sent.
func TestListMatchesGoldenFiles(t *testing.T) {
	t.Parallel()
	for _, dialect := range []sqldb.Dialect{sqldb.PostgreSQL, sqldb.CockroachDB} {
		for _, regions := range []int{1, 3, 5} {
			t.Run(fmt.Sprintf("%s %d", dialect, regions), func(t *testing.T) {
				t.Parallel()
				var lines strings.Builder
				for _, text := range listedStatements(t, dialect, regions) {
					require.NotEmpty(t, text.Kind, text.Name)
					require.NotContains(t, text.String(), "\n")
					lines.WriteString(text.String() + "\n")
				}
				storagetest.RequireGolden(t, fmt.Sprintf("sql/%s-%d.sql", dialect, regions), lines.String())
			})
		}
	}
}

func TestListHasNoDuplicates(t *testing.T) {
	t.Parallel()
	for _, dialect := range []sqldb.Dialect{sqldb.PostgreSQL, sqldb.CockroachDB} {
		seen := map[string]bool{}
		for _, text := range listedStatements(t, dialect, 3) {
			id := fmt.Sprint(text.Kind, text.Name, text.Region, text.SQL)
			require.False(t, seen[id], id)
			seen[id] = true
		}
	}
}

// The header of each SQL file states a purpose, indexes, rows and regions. The regions come from a
// fixed list of phrases.
func TestSQLFileHeadersAreValid(t *testing.T) {
	t.Parallel()
	words := []string{"the slot's", "all, by local replicas", "all", "the counter shard's", "the local replica", "the primary", "none"}
	for _, dialect := range []sqldb.Dialect{sqldb.PostgreSQL, sqldb.CockroachDB} {
		texts, err := statementVariants{dialect: dialect.Traits()}.all()
		require.NoError(t, err)
		for _, text := range texts {
			require.Contains(t, words, text.Regions, text.Name)
			require.True(t, strings.HasSuffix(text.Purpose, "."), text.Name)
			for _, index := range text.Indexes {
				table := regexp.MustCompile(`_(pkey|async|tombstones|pending|by_\w+)$`).ReplaceAllString(index, "")
				require.True(t, index == "none" || strings.Contains(text.SQL, table), "%s does not read %s", text.Name, index)
			}
		}
	}
	header := []string{"-- Why.\n", "-- Index: none.\n", "-- Most rows read: 0.\n", "-- Regions accessed: none.\n"}
	for i, missing := range header {
		_, err := parseHeader(strings.Join(slices.Concat(header[:i], header[i+1:]), "") + "SELECT 1;")
		require.Error(t, err, missing)
	}
}

// The test searches the storage packages' Go source for string literals that look like SQL. Each literal must match
// a statement that List returns, so that the list cannot miss SQL written in Go.
func TestListCoversSQLLiterals(t *testing.T) {
	t.Parallel()
	var sent []string
	for _, dialect := range []sqldb.Dialect{sqldb.PostgreSQL, sqldb.CockroachDB} {
		for _, text := range listedStatements(t, dialect, 3) {
			sent = append(sent, text.SQL)
		}
	}
	found := 0
	for at, sql := range statementsInSource(t, ".", "groupcommit", "sqldb", "internal/txn", "internal/counts", "schema", "sqlstore", "statements") {
		found++
		pattern := literalPattern(sql)
		require.True(t, slices.ContainsFunc(sent, pattern.MatchString), "%s: no listed statement matches %q", at, sql)
	}
	require.Greater(t, found, 10)
}

// literalPattern matches the statements that can be built from a string literal. A format
// verb matches any text. A literal that ends in a space is a prefix.
func literalPattern(sql string) *regexp.Regexp {
	text := regexp.QuoteMeta(sqldb.OneLine(sql))
	text = regexp.MustCompile(`%[sdqv]`).ReplaceAllString(text, ".+")
	if strings.HasSuffix(sql, " ") {
		text += " .+"
	}
	return regexp.MustCompile("^" + text + "$")
}

// statementsInSource returns the string literals that start like SQL, keyed by source position. It skips the
// test-only files *_test.go and *_unguarded.go.
func statementsInSource(t *testing.T, packages ...string) map[string]string {
	t.Helper()
	begins := regexp.MustCompile(`^\s*(?:(?:SELECT|INSERT INTO|UPDATE|DELETE FROM|UPSERT INTO|WITH|BEGIN|SHOW|SET|ALTER|CREATE|DROP|GRANT|REVOKE)\s|(?:COMMIT|ROLLBACK|BEGIN)$)`)
	var files []string
	for _, name := range packages {
		some, err := filepath.Glob(filepath.Join("..", name, "*.go"))
		require.NoError(t, err)
		require.NotEmpty(t, some, name)
		files = append(files, some...)
	}
	found := map[string]string{}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") || strings.HasSuffix(file, "_unguarded.go") {
			continue
		}
		positions := token.NewFileSet()
		parsed, err := parser.ParseFile(positions, file, nil, 0)
		require.NoError(t, err)
		ast.Inspect(parsed, func(n ast.Node) bool {
			literal, is := n.(*ast.BasicLit)
			if !is || literal.Kind != token.STRING {
				return true
			}
			if text, err := strconv.Unquote(literal.Value); err == nil && begins.MatchString(text) {
				found[positions.Position(literal.Pos()).String()] = text
			}
			return true
		})
	}
	return found
}
