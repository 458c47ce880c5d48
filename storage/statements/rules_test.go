package statements

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/internal/sqltext"
	"likewise/storage/sqldb"
)

// rule is a requirement for every statement in both dialects. Rules are checked without a
// server and catch mistakes that PostgreSQL accepts.
type rule struct {
	name       string
	violations func(Statement) []string
	// sample is a statement that violates the rule.
	sample Statement
}

func rules() []rule {
	return []rule{
		{
			"AS OF SYSTEM TIME takes a literal or follower_read_timestamp(), and no placeholder", asOfPlaceholder,
			Statement{SQL: "SELECT now() FROM videos AS OF SYSTEM TIME $1::TIMESTAMPTZ"},
		},
		{
			"no LIMIT in a correlated subquery: CockroachDB reads every row first", correlatedLimits,
			Statement{SQL: "SELECT q.slot FROM unnest($2::INT8[]) AS q (slot), LATERAL (SELECT 1 FROM reactions WHERE slot = q.slot LIMIT 1) AS r"},
		},
		{
			"no bound of a range comes from a subquery: CockroachDB scans without the bound", subqueryBounds,
			Statement{SQL: "SELECT slot FROM moves WHERE placement > (SELECT max(placement) FROM placements)"},
		},
		{
			"no table is changed twice in one statement", changedTwice,
			Statement{SQL: "WITH a AS (UPDATE slots SET next_offset = 1 RETURNING 1), b AS (INSERT INTO slots (slot) VALUES (1) RETURNING 1) SELECT 1 FROM a, b"},
		},
		{
			"no advisory lock, which CockroachDB accepts but does not hold", matches(`pg_(try_)?advisory`),
			Statement{SQL: "SELECT pg_advisory_xact_lock(1)"},
		},
		{
			"no division: integer division returns a decimal on CockroachDB", matches(`/`),
			Statement{SQL: "SELECT slot / 2 FROM slots"},
		},
		{
			"tables are named with their schema", unqualifiedTables,
			Statement{SQL: "SELECT to_regclass('slots')"},
		},
		{
			"columns are named", matches(`(?:SELECT|RETURNING|,) \*|\.\*`),
			Statement{SQL: "SELECT * FROM slots"},
		},
		{
			"slots and other 64-bit numbers are INT8 in columns and arrays: with another type CockroachDB reads all regions", narrowNumbers,
			Statement{SQL: "SELECT r.slot FROM unnest($1::INT2[], $2::TEXT[]) AS q (slot, video_id) JOIN reactions AS r ON r.slot = q.slot"},
		},
		{
			"parameters are numbered from $1 without gaps, and each has a type", parametersWithGaps,
			Statement{SQL: "SELECT state FROM videos WHERE video_id = $2::TEXT"},
		},
		{
			"one statement per string", matches(`;`),
			Statement{SQL: "SELECT 1; SELECT 2"},
		},
		{
			"global and regional tables are not written together", mixedLocalities,
			Statement{SQL: "WITH a AS (UPDATE videos SET state = 1 RETURNING 1) UPDATE slots SET next_offset = 1"},
		},
		{
			"ON CONFLICT names the declared primary key, without the region", otherConflict,
			Statement{SQL: "INSERT INTO slots (slot) VALUES (1) ON CONFLICT (home_region, slot) DO NOTHING"},
		},
		{
			"schema and plan statements are idempotent", unrepeatable,
			Statement{Kind: kindSchema, SQL: "CREATE TABLE slots (slot INT8)"},
		},
		{
			"only schema and plan statements contain DDL", definitions,
			Statement{Kind: kindWrite, SQL: "ALTER TABLE slots ADD COLUMN x INT8"},
		},
		{
			"a computed region column is NOT NULL, so that joins can derive the region", nullableRegion,
			Statement{Kind: kindSchema, SQL: "CREATE TABLE IF NOT EXISTS slots (home_region crdb_internal_region AS (CASE WHEN slot <= 1 THEN 'eu' ELSE 'us' END) STORED)"},
		},
		{
			"only the primary key is unique: other unique keys are checked in every region", matches(`\bUNIQUE\b`),
			Statement{Kind: kindSchema, SQL: "CREATE TABLE IF NOT EXISTS idempotency (key TEXT, UNIQUE (key))"},
		},
		{
			"only write transactions name a region, and only the region of their slot", namedRegions,
			Statement{Kind: kindRead, SQL: "SELECT reaction FROM reactions WHERE home_region = 'eu' AND slot = $1::INT8"},
		},
		{
			"counter shard queries name no region: a shard may be outside the slot's region", regionOfShards,
			Statement{Kind: kindWrite, Region: "eu", SQL: "SELECT c.likes FROM counter_shards AS c WHERE c.home_region = 'eu'"},
		},
	}
}

// R42, R45: the text of every statement meets the static SQL rules, in both dialects.
func TestStatementsFollowSQLRules(t *testing.T) {
	t.Parallel()
	for _, dialect := range []sqldb.Dialect{sqldb.PostgreSQL, sqldb.CockroachDB} {
		distinct := map[string]Statement{} // most statements do not depend on the number of regions
		for _, regions := range []int{1, 3, 5} {
			for _, s := range listedStatements(t, dialect, regions) {
				distinct[fmt.Sprint(s.Kind, s.Name, s.Region, s.SQL)] = s
			}
		}
		for _, r := range rules() {
			t.Run(fmt.Sprintf("%s: %s", dialect, r.name), func(t *testing.T) {
				t.Parallel()
				for _, s := range distinct {
					require.Empty(t, r.violations(s), s.String())
				}
			})
		}
	}
}

func TestSQLRulesDetectViolations(t *testing.T) {
	t.Parallel()
	for _, r := range rules() {
		require.NotEmpty(t, r.violations(r.sample), r.name)
	}
}

// patterns caches compiled regular expressions by their source text.
var patterns sync.Map

// compiled is regexp.MustCompile with a cache. The rules apply each pattern to hundreds of statements.
func compiled(pattern string) *regexp.Regexp {
	cached, _ := patterns.Load(pattern)
	re, ok := cached.(*regexp.Regexp)
	if !ok {
		re = regexp.MustCompile(pattern)
		patterns.Store(pattern, re)
	}
	return re
}

// unquoted empties the string literals of a statement and removes the schema from table names.
func unquoted(sql string) string {
	sql = strings.ReplaceAll(sql, "likewise.", "")
	return compiled(`'(?:[^']|'')*'|\$\$.*\$\$`).ReplaceAllString(sql, "''")
}

// matches returns a check that reports every match of pattern outside string literals.
func matches(pattern string) func(Statement) []string {
	return func(t Statement) []string { return compiled(pattern).FindAllString(unquoted(t.SQL), -1) }
}

func unqualifiedTables(t Statement) []string {
	return compiled(`(?:(?:FROM|INTO|UPDATE|JOIN|TABLE|EXISTS|ON) "?|')`+
		`(?:slots|videos|reactions|counter_shards|changes|idempotency|cursors|audits|nodes|topology|heartbeat|placements|moves|likewise_versions|erasures|erasure_key|likewise_imports|likewise_clears|likewise_cleared_reactions|likewise_merges|likewise_video_sequence)\b`).FindAllString(t.SQL, -1)
}

func asOfPlaceholder(t Statement) (found []string) {
	for _, at := range compiled(`(?:AS OF SYSTEM TIME|with_m(?:ax_staleness|in_timestamp)\() *(\S+)`).FindAllStringSubmatch(t.SQL, -1) {
		if at[1] != "follower_read_timestamp()" && !strings.HasPrefix(at[1], "'") {
			found = append(found, at[0])
		}
	}
	return found
}

// writtenTables returns the tables that a statement writes. A table written twice is listed twice.
func writtenTables(sql string) (tables []string) {
	sql = compiled(`(?:DO|FOR) UPDATE`).ReplaceAllString(unquoted(sql), "")
	for _, found := range compiled(`(?:INSERT INTO|UPDATE|DELETE FROM|UPSERT INTO) ([a-z_]+)`).FindAllStringSubmatch(sql, -1) {
		tables = append(tables, found[1])
	}
	return tables
}

func changedTwice(t Statement) (found []string) {
	tables := writtenTables(t.SQL)
	slices.Sort(tables)
	for i, table := range tables {
		if i > 0 && tables[i-1] == table {
			found = append(found, table)
		}
	}
	return found
}

func isGlobal(table string) bool {
	return slices.Contains([]string{
		"videos", "topology", "placements", "moves", "nodes", "likewise_versions", "erasures", "erasure_key", "likewise_imports", "likewise_merges",
		"likewise_video_sequence", "likewise_clears",
	}, table)
}

func mixedLocalities(t Statement) (found []string) {
	tables := writtenTables(t.SQL)
	for _, table := range tables {
		if isGlobal(table) != isGlobal(tables[0]) {
			found = append(found, tables[0]+" and "+table)
		}
		if t.Kind == kindWrite && isGlobal(table) || t.Kind == kindVideo && !isGlobal(table) {
			found = append(found, table+" in the transaction of a "+string(t.Kind))
		}
	}
	return found
}

// narrowNumbers finds 64-bit columns that are declared, cast or unnested as a type other than INT8.
func narrowNumbers(t Statement) (found []string) {
	const names = `(?:slot|counter_slot|log_offset|next_offset|offset_read|version|version_read|likes|dislikes|rev)`
	sql := unquoted(t.SQL)
	found = compiled(`[(,] *`+names+` +(?:INT|INT2|INT4|BIGINT|INTEGER|SMALLINT)\b`).FindAllString(sql, -1)
	found = append(found, compiled(names+` = (?:ANY \()?\$[0-9]+::(?:INT|INT2|INT4)\b`).FindAllString(sql, -1)...)
	for _, call := range sqltext.Unnested(sql) {
		for i, name := range call.Names {
			if i < len(call.Types) && compiled(`^`+names+`$`).MatchString(name) && call.Types[i] != "INT8[]" {
				found = append(found, name+" "+call.Types[i])
			}
		}
	}
	return found
}

func parametersWithGaps(t Statement) (found []string) {
	sql := unquoted(t.SQL)
	for i, kind := range sqldb.Parameters(sql) {
		if kind == "" {
			found = append(found, fmt.Sprintf("$%d is missing", i+1))
		}
	}
	return append(found, compiled(`\$[0-9]+(?:[^0-9:]|:[^:]|$)`).FindAllString(sql, -1)...)
}

func otherConflict(t Statement) (found []string) {
	keys := map[string]string{
		"slots": "slot", "reactions": "slot, video_id, user_id", "counter_shards": "video_id, counter_slot", "changes": "slot, log_offset",
		"idempotency": "slot, user_id, video_id, key", "videos": "video_id", "nodes": "name", "heartbeat": "name", "cursors": "name, slot",
		"topology": "epoch, slot", "placements": "placement, slot", "moves": "placement, slot", "likewise_versions": "version",
		"erasures": "user_hash", "erasure_key": "id", "likewise_imports": "file_hash", "likewise_video_sequence": "id",
		"likewise_clears": "started_at", "likewise_cleared_reactions": "started_at, user_id, video_id, slot",
	}
	for _, insert := range strings.Split(unquoted(t.SQL), "INSERT INTO ")[1:] {
		table, _, _ := strings.Cut(insert, " ")
		if conflict := compiled(`ON CONFLICT \(([^()]*)\)`).FindStringSubmatch(insert); conflict != nil && keys[table] != conflict[1] {
			found = append(found, table+" "+conflict[0])
		}
	}
	return found
}

// unrepeatable finds DDL and inserts that fail when they run twice, and statements that
// begin or commit a transaction.
func unrepeatable(t Statement) (found []string) {
	if t.Kind != kindSchema && t.Kind != kindPlan {
		return nil
	}
	sql := unquoted(t.SQL)
	for _, pattern := range []string{
		`CREATE (?:TABLE|DATABASE|INDEX|ROLE|USER) (?:[^I]|I[^F]).*`,
		`DROP (?:TABLE|COLUMN|INDEX|ROLE|REGION|DATABASE) (?:[^I]|I[^F]).*`,
		`ADD (?:COLUMN|REGION) (?:[^I]|I[^F]).*`,
	} {
		found = append(found, compiled(pattern).FindAllString(sql, -1)...)
	}
	if strings.HasPrefix(sql, "INSERT INTO") && !strings.Contains(sql, "ON CONFLICT") {
		found = append(found, "INSERT without ON CONFLICT")
	}
	if begins := compiled(`^(?:BEGIN|COMMIT|START)\b`).FindString(sql); begins != "" {
		found = append(found, begins)
	}
	return found
}

func definitions(t Statement) []string {
	if t.Kind == kindSchema || t.Kind == kindPlan || t.Kind == kindOperator {
		return nil
	}
	return compiled(`\b(?:CREATE|ALTER|DROP|TRUNCATE|GRANT|REVOKE) +[A-Z]+.*`).FindAllString(unquoted(t.SQL), -1)
}

func nullableRegion(t Statement) (found []string) {
	for _, column := range compiled(`crdb_internal_region (.{9})`).FindAllStringSubmatch(t.SQL, -1) {
		if column[1] != "NOT NULL " {
			found = append(found, column[0])
		}
	}
	if strings.Contains(t.SQL, "crdb_internal_region") && !strings.Contains(t.SQL, "ELSE") {
		found = append(found, "a CASE without ELSE")
	}
	return found
}

// namedRegions finds region columns and region names that a statement must not contain.
func namedRegions(t Statement) (found []string) {
	switch t.Kind {
	case kindSchema, kindPlan, kindOperator, kindSession:
		return nil
	}
	for _, named := range compiled(`home_region[a-z0-9_]* = '([^']*)'|home_region|crdb_region`).FindAllStringSubmatch(t.SQL, -1) {
		if t.Kind != kindWrite || t.Region == "" || named[1] != t.Region {
			found = append(found, named[0])
		}
	}
	for _, other := range regionNames(5) {
		if t.Region != other && strings.Contains(t.SQL, sqldb.Literal(other)) {
			found = append(found, sqldb.Literal(other))
		}
	}
	return found
}

func regionOfShards(t Statement) []string {
	if !strings.Contains(t.SQL, "counter_shards") {
		return nil
	}
	switch t.Kind {
	case kindSchema, kindPlan, kindOperator:
		return nil
	}
	return compiled(`home_region`).FindAllString(t.SQL, -1)
}
