package statements

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// column matches a column's name, with or without its table.
const column = `[a-z_][\w.]*`

// subqueries returns each subquery of a statement in lower case, with the keyword LATERAL if it has one.
func subqueries(t Statement) (all []string) {
	sql := strings.ToLower(unquoted(t.SQL))
	for _, at := range compiled(`(?:lateral\s*)?(\()[\s(]*(?:select|with)\b`).FindAllStringSubmatchIndex(sql, -1) {
		end := at[3]
		for depth := 1; depth > 0 && end < len(sql); end++ {
			depth += map[byte]int{'(': 1, ')': -1}[sql[end]]
		}
		all = append(all, sql[at[0]:end])
	}
	return all
}

// correlatedLimits finds subqueries that have a LIMIT and refer to an outer row. CockroachDB turns such a
// subquery into a join, and applies the limit after it has read every row (cockroachdb/cockroach#62471).
func correlatedLimits(t Statement) []string {
	limit := compiled(`\b(?:limit|fetch)\b`)
	return slices.DeleteFunc(subqueries(t), func(sql string) bool { return !limit.MatchString(sql) || !mayBeCorrelated(sql) })
}

// mayBeCorrelated reports whether a subquery is LATERAL, uses a table that it does not declare, or
// compares a column with an unqualified column. The unqualified column may belong to an outer row.
func mayBeCorrelated(sql string) bool {
	for _, used := range compiled(`\b([a-z_]\w*)\.[a-z_]`).FindAllStringSubmatch(sql, -1) {
		if used[1] != "pg_catalog" && !compiled(`\b(?:as|from|join) `+used[1]+`(?:[^\w.]|$)`).MatchString(sql) {
			return true
		}
	}
	sql = compiled(`\b(?:true|false|any|interval|case)\b`).ReplaceAllString(sql, "0")
	const unqualified, compared = `[a-z_]\w*`, ` *[<=>]+ *`
	return compiled(`^lateral|[\s(](?:` + column + compared + unqualified + `|` + unqualified + compared + column + `)[\s)]`).MatchString(sql)
}

// subqueryBounds finds conditions such as "column < (SELECT ...)". CockroachDB does not use them to limit an index
// scan, and filters the rows only after reading them (cockroachdb/cockroach#23264).
//
// To handle nesting, it works from the innermost parentheses outwards, and replaces each checked subquery by the
// placeholder §.
func subqueryBounds(t Statement) (found []string) {
	var (
		innermost = compiled(`(\w*)\(([^()]*)\)`)
		subquery  = compiled(`^\s*(?:select|with)\b|§`)
		row       = compiled(`^` + column + `(?:, *` + column + `)*$`)
		between   = compiled(`\bbetween\b(.*?)\band\b`)
		separator = compiled(`,|\b(?:select|from|where|on|and|or|not|when|then|else|join|group|having|order|limit|union|returning|for)\b`)
		bound     = compiled(`^\s*` + column + `\s*[<>]=?(?:[^>].*)?§|§(?:.*[^<])?[<>]=?\s*` + column + `\s*$`)
	)
	sql := "(" + strings.ToLower(unquoted(t.SQL)) + ")"
	sql = compiled(`\bend\b`).ReplaceAllString(compiled(`\bcase\b`).ReplaceAllString(sql, "("), ")")
	for innermost.MatchString(sql) {
		sql = innermost.ReplaceAllStringFunc(sql, func(group string) string {
			function, body, _ := strings.Cut(strings.TrimSuffix(group, ")"), "(")
			for _, condition := range separator.Split(between.ReplaceAllString(body, "> $1"), -1) {
				if bound.MatchString(condition) {
					found = append(found, condition)
				}
			}
			switch {
			case subquery.MatchString(body):
				return "§"
			case function == "" && row.MatchString(body):
				return "columns"
			default:
				return "0"
			}
		})
	}
	return found
}

// R42, R45: the checks for subqueries that are slow on CockroachDB recognize the different ways to write such a
// subquery.
func TestSubqueryRulesDetectEachSpelling(t *testing.T) {
	t.Parallel()
	const (
		slots   = "SELECT 1 FROM unnest($1::INT8[]) AS q (wanted)"
		changes = "SELECT 1 FROM changes WHERE slot = $1::INT8 AND "
		start   = "(SELECT w.next_offset FROM cursors AS w WHERE w.name = 'sweep_changes' AND w.slot = $1::INT8)"
	)
	for _, test := range []struct {
		limits, bounds int
		sql            string
	}{
		{1, 1, slots + ", LATERAL (SELECT changed_at FROM changes WHERE slot = q.wanted AND log_offset >= coalesce(" + start + ", 1) ORDER BY log_offset LIMIT 1) AS oldest"},
		{1, 0, slots + " LEFT JOIN LATERAL (SELECT 1 FROM reactions WHERE slot = wanted + 0 LIMIT $2::INT8) AS r ON true"},
		{1, 0, slots + " where exists(select 1 from changes where slot = q.wanted fetch first 1 row only)"},
		{1, 0, slots + " ORDER BY ARRAY(SELECT log_offset FROM changes WHERE slot = wanted LIMIT 9)"},
		{1, 0, "SELECT (SELECT e.log_offset FROM changes AS e WHERE e.slot = slots.slot ORDER BY e.log_offset DESC LIMIT 1) FROM slots"},
		{1, 0, slots + " WHERE EXISTS (SELECT 1 FROM changes AS c WHERE c.slot = wanted LIMIT 1)"},
		{1, 0, slots + " WHERE EXISTS (SELECT 1 FROM changes AS c WHERE wanted = c.slot\n LIMIT 1)"},
		{2, 0, slots + " WHERE 0 = (SELECT count(*) FROM (SELECT 1 FROM changes WHERE slot = q.wanted LIMIT 9) AS c)"},
		{0, 2, "DELETE FROM changes WHERE log_offset >= (SELECT first_offset FROM due) AND log_offset < (SELECT next_offset FROM due) RETURNING 1"},
		{0, 1, "SELECT 1 FROM reactions AS r WHERE (r.updated_at <= least(now() - $2::FLOAT8 * INTERVAL '1 second', (SELECT min(as_of) FROM cursors)))"},
		{0, 1, changes + start + " + 1 <= log_offset"},
		{0, 1, changes + "log_offset>" + start},
		{0, 1, changes + "log_offset BETWEEN " + start + " AND 9"},
		{0, 1, changes + "log_offset BETWEEN 1 AND " + start},
		{0, 1, changes + "log_offset > CASE WHEN $2::BOOL THEN " + start + " ELSE 0 END"},
		{0, 1, changes + "log_offset > ALL " + start},
		{0, 1, changes + "(slot, log_offset) > (1, " + start + ")"},
		{0, 0, changes + "log_offset = " + start + " AND next <> " + start + " AND " + start + " > 0"},
		{0, 0, changes + "log_offset IN (SELECT c.log_offset FROM changes AS c WHERE c.slot = $1::INT8 AND c.log_offset > $2::INT8 LIMIT 9)"},
		{0, 0, slots + ", LATERAL (SELECT sum(likes) FROM counter_shards WHERE counter_slot = q.wanted) AS s LIMIT 9"},
	} {
		require.Len(t, correlatedLimits(Statement{SQL: test.sql}), test.limits, test.sql)
		require.Len(t, subqueryBounds(Statement{SQL: test.sql}), test.bounds, test.sql)
	}
}
