package preflight

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"likewise/storage/sqldb"
)

// checkPlan returns the problems in a statement's query plan. home is the region that stores the
// statement's rows, and gateway is the region of the database node that planned the statement.
func checkPlan(text Statement, plan, home, gateway string) []string {
	if refused := refusedPlan(plan); refused != nil {
		return refused
	}
	problems := checkAccessPaths(text, plan)
	if text.Regions == "the slot's" || text.Regions == "the counter shard's" {
		problems = append(problems, checkPlanRegions(plan, home)...)
	}
	if text.Kind == kindFollower {
		problems = append(problems, checkRanLocally(plan, gateway)...)
		problems = append(problems, requirePhrase(plan, "used follower read")...)
	}
	return problems
}

func refusedPlan(plan string) []string {
	if cause, refused := strings.CutPrefix(plan, refusedPrefix); refused {
		return []string{cause}
	}
	return nil
}

// checkAccessPaths reports where a plan reads too many rows, or uses the wrong join, lock or
// write method.
func checkAccessPaths(text Statement, plan string) (problems []string) {
	if len(text.FullScans) == 0 {
		problems = append(problems, forbidPhrases(plan, "FULL SCAN")...)
	}
	problems = append(problems, forbidPhrases(plan, "constraint-check", "uniqueness check")...)
	sql := text.SQL
	switch {
	case strings.Contains(sql, "FROM unnest(") && strings.Contains(sql, "UPDATE "),
		strings.Contains(sql, "ON CONFLICT") && strings.Contains(sql, "FROM unnest("),
		strings.Contains(sql, "LOOKUP JOIN"):
		problems = append(problems, requirePhrase(plan, "lookup join")...)
		problems = append(problems, forbidPhrases(plan, "hash join", "merge join")...)
	}
	if strings.Contains(sql, "LOOKUP JOIN") && text.Kind != kindCheck && text.Kind != kindBackground {
		problems = append(problems, requirePhrase(plan, "equality cols are key")...)
	}
	if strings.Contains(sql, "FOR UPDATE") || strings.HasPrefix(sql, "UPDATE ") || strings.HasPrefix(sql, "WITH updated AS ( UPDATE ") {
		problems = append(problems, requirePhrase(plan, "locking strength: for update")...)
	}
	if strings.Contains(sql, "ON CONFLICT") && strings.Contains(sql, "DO UPDATE") {
		problems = append(problems, requirePhrase(plan, "upsert")...)
	}
	return problems
}

// checkPlanRegions reports where a query plan reads outside home, the region that stores the requested
// rows.
func checkPlanRegions(plan, home string) (problems []string) {
	for line := range strings.Lines(plan) {
		switch field, value := planField(line); field {
		case "spans":
			for _, start := range spanStart().FindAllStringSubmatch(value, -1) {
				if start[1] != home {
					problems = append(problems, fmt.Sprintf("reads rows of %s, and not of %s alone", start[1], home))
				}
			}
		case "lookup condition":
			if strings.Contains(value, " IN (") {
				problems = append(problems, "looks rows up in several regions: "+value)
			}
		}
	}
	return slices.Compact(problems)
}

// planField parses "name: value" from a line of a plan tree.
func planField(line string) (name, value string) {
	name, value, _ = strings.Cut(strings.TrimLeft(strings.TrimSpace(line), "│├└─ "), ": ")
	return name, value
}

// spanStart matches the first part of a key, which is the region in a REGIONAL BY ROW table.
func spanStart() *regexp.Regexp { return regexp.MustCompile(`/'([^']+)'`) }

// checkRanLocally reports a problem unless EXPLAIN ANALYZE shows that the statement ran only in gateway,
// the region of the database node that received it.
func checkRanLocally(plan, gateway string) []string {
	for line := range strings.Lines(plan) {
		if field, regions := planField(line); field == "regions" && regions != gateway {
			return []string{fmt.Sprintf("ran in %s, and not in the gateway's %s alone", regions, gateway)}
		}
	}
	return requirePhrase(plan, "regions: "+gateway)
}

func forbidPhrases(plan string, phrases ...string) (problems []string) {
	for _, phrase := range phrases {
		if strings.Contains(plan, phrase) {
			problems = append(problems, "contains "+strconv.Quote(phrase))
		}
	}
	return problems
}

func requirePhrase(plan, phrase string) []string {
	if strings.Contains(plan, phrase) {
		return nil
	}
	return []string{"lacks " + strconv.Quote(phrase)}
}

// sampleKeys is the length of the sample arrays that replace a statement's parameters for EXPLAIN: a
// typical batch size.
const sampleKeys = 32

// withValues replaces a statement's parameters with sample values, so that EXPLAIN can plan it. Every
// numeric parameter gets the value of slot.
func withValues(sql string, slot int) string {
	return sqldb.CastParameter().ReplaceAllStringFunc(sql, func(found string) string {
		kind := sqldb.CastParameter().FindStringSubmatch(found)[2]
		one, many := strings.CutSuffix(kind, "[]")
		if !many {
			return sample(one, slot, 0) + "::" + kind
		}
		values := make([]string, sampleKeys)
		for i := range values {
			values[i] = sample(one, slot, i)
		}
		return "ARRAY[" + strings.Join(values, ", ") + "]::" + kind
	})
}

func sample(kind string, slot, i int) string {
	switch kind {
	case "INT8", "INT2", "FLOAT8":
		return strconv.Itoa(slot)
	case "BOOL":
		return "true"
	case "TIMESTAMPTZ":
		return sampleTimestamp
	case "UUID":
		return "'00000000-0000-0000-0000-000000000000'"
	case "BYTEA":
		return `'\x00'`
	default:
		return sqldb.Literal("explained-" + strconv.Itoa(i))
	}
}
