package storage

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// regionNames are those of a database of so many regions; the first one leads.
func regionNames(n int) []string {
	return []string{"eu", "us", "ap", "sa", "af"}[:n]
}

// contiguous gives each region a range of slots.
func contiguous(regions []string) (homes [Slots]string) {
	for slot := range homes {
		homes[slot] = regions[slot*len(regions)/Slots]
	}
	return homes
}

func inventoryOf(t *testing.T, dialect Dialect, regions int) []Text {
	t.Helper()
	texts, err := Inventory(dialect, Schema{Homes: contiguous(regionNames(regions))}, "likewise")
	require.NoError(t, err)
	return texts
}

// golden compares a text with a file of testdata, or writes it if
// LIKEWISE_GOLDEN is "write".
func golden(t *testing.T, file, text string) {
	t.Helper()
	path := filepath.Join("testdata", file)
	if os.Getenv("LIKEWISE_GOLDEN") == "write" {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o750))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), text, "%s differs; LIKEWISE_GOLDEN=write writes it anew", path)
}

// R42, R45: every statement that can be sent, as it would be.
func TestInventory(t *testing.T) {
	t.Parallel()
	for _, dialect := range []Dialect{PostgreSQL, CockroachDB} {
		for _, regions := range []int{1, 3, 5} {
			t.Run(fmt.Sprintf("%s %d", dialect, regions), func(t *testing.T) {
				t.Parallel()
				var lines strings.Builder
				for _, text := range inventoryOf(t, dialect, regions) {
					require.NotEmpty(t, text.Kind, text.Name)
					require.NotContains(t, text.String(), "\n")
					lines.WriteString(text.String() + "\n")
				}
				golden(t, fmt.Sprintf("sql/%s-%d.sql", dialect, regions), lines.String())
			})
		}
	}
}

func TestTextsOfTheInventoryHaveNames(t *testing.T) {
	t.Parallel()
	for _, dialect := range []Dialect{PostgreSQL, CockroachDB} {
		seen := map[string]bool{}
		for _, text := range inventoryOf(t, dialect, 3) {
			id := fmt.Sprint(text.Kind, text.Name, text.Region, text.SQL)
			require.False(t, seen[id], id)
			seen[id] = true
		}
	}
}

// What a file says of its statement has one form, and one of few words for the
// regions.
func TestHeaders(t *testing.T) {
	t.Parallel()
	words := []string{"the slot's", "all, by local replicas", "all", "the counter shard's", "the local replica", "the primary", "none"}
	for _, dialect := range []Dialect{PostgreSQL, CockroachDB} {
		texts, err := variety{dialect: dialect.details()}.texts()
		require.NoError(t, err)
		for _, text := range texts {
			require.Contains(t, words, text.Regions, text.Name)
			require.True(t, strings.HasSuffix(text.Purpose, "."), text.Name)
			for _, index := range text.Indexes {
				table := regexp.MustCompile(`_(pkey|tombstones|pending|(undone_)?by_\w+)$`).ReplaceAllString(index, "")
				require.True(t, index == "none" || strings.Contains(text.SQL, table), "%s does not read %s", text.Name, index)
			}
		}
	}
	for _, raw := range []string{
		"SELECT 1;",
		"-- Index: none.\n-- Regions: none.\nSELECT 1;",
		"-- Why.\n-- Regions: none.\nSELECT 1;",
		"-- Why.\n-- Index: none.\nSELECT 1;",
	} {
		_, err := parseHeader(raw)
		require.Error(t, err, raw)
	}
}

// Whatever text in the source of this package begins like a statement is in the
// inventory, as a whole or as the beginning of a statement with values in it.
func TestNoStatementIsMissingInTheInventory(t *testing.T) {
	t.Parallel()
	var sent []string
	for _, dialect := range []Dialect{PostgreSQL, CockroachDB} {
		for _, text := range inventoryOf(t, dialect, 3) {
			sent = append(sent, text.SQL)
		}
	}
	found := 0
	for at, sql := range statementsInSource(t, ".") {
		found++
		pattern := pattern(sql)
		require.True(t, slices.ContainsFunc(sent, pattern.MatchString), "%s: no text of the inventory is like %q", at, sql)
	}
	require.Greater(t, found, 10)
}

// pattern matches what a literal can become: its verbs are anything, and if it
// ends in a space more follows.
func pattern(sql string) *regexp.Regexp {
	text := regexp.QuoteMeta(oneLine(sql))
	text = regexp.MustCompile(`%[sdqv]`).ReplaceAllString(text, ".+")
	if strings.HasSuffix(sql, " ") {
		text += " .+"
	}
	return regexp.MustCompile("^" + text + "$")
}

// statementsInSource finds, by their places, literals of the package's own files
// that begin like a statement.
func statementsInSource(t *testing.T, dir string) map[string]string {
	t.Helper()
	begins := regexp.MustCompile(`^\s*(?:(?:SELECT|INSERT INTO|UPDATE|DELETE FROM|UPSERT INTO|WITH|BEGIN|SHOW|SET|ALTER|CREATE|DROP|GRANT|REVOKE)\s|(?:COMMIT|ROLLBACK|BEGIN)$)`)
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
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
