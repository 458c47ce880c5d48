package storage

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// judge says what is wrong with the plan of a statement whose keys have their
// home in one region, asked for through a gateway in another or the same.
func judge(text Text, plan, home, gateway string) []string {
	if refused := refusedPlan(plan); refused != nil {
		return refused
	}
	problems := judgeReads(text, plan)
	if text.Regions == "the slot's" || text.Regions == "the counter shard's" {
		problems = append(problems, judgeRegions(plan, home)...)
	}
	if text.Kind == KindFollower {
		problems = append(problems, judgeRan(plan, gateway)...)
		problems = append(problems, lacks(plan, "used follower read")...)
	}
	return problems
}

func refusedPlan(plan string) []string {
	if cause, refused := strings.CutPrefix(plan, refusal); refused {
		return []string{cause}
	}
	return nil
}

// judgeReads says what in a plan reads more than was asked for, or looks for
// rows otherwise than it should.
func judgeReads(text Text, plan string) (problems []string) {
	if len(text.Whole) == 0 {
		problems = append(problems, holds(plan, "FULL SCAN")...)
	}
	problems = append(problems, holds(plan, "constraint-check", "uniqueness check")...)
	sql := text.SQL
	switch {
	case strings.Contains(sql, "FROM unnest(") && strings.Contains(sql, "UPDATE "),
		strings.Contains(sql, "ON CONFLICT") && strings.Contains(sql, "FROM unnest("),
		strings.Contains(sql, "LOOKUP JOIN"):
		problems = append(problems, lacks(plan, "lookup join")...)
		problems = append(problems, holds(plan, "hash join", "merge join")...)
	}
	if strings.Contains(sql, "LOOKUP JOIN") && text.Kind != KindCheck && text.Kind != KindBackground {
		problems = append(problems, lacks(plan, "equality cols are key")...)
	}
	if strings.Contains(sql, "FOR UPDATE") || strings.HasPrefix(sql, "UPDATE ") || strings.HasPrefix(sql, "WITH updated AS ( UPDATE ") {
		problems = append(problems, lacks(plan, "locking strength: for update")...)
	}
	if strings.Contains(sql, "ON CONFLICT") && strings.Contains(sql, "DO UPDATE") {
		problems = append(problems, lacks(plan, "upsert")...)
	}
	return problems
}

// judgeRegions says where a plan reads rows that do not lie at home.
func judgeRegions(plan, home string) (problems []string) {
	for line := range strings.Lines(plan) {
		switch field, value := fieldOf(line); field {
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

// fieldOf reads "name: value" from a line of the tree that a plan is.
func fieldOf(line string) (name, value string) {
	name, value, _ = strings.Cut(strings.TrimLeft(strings.TrimSpace(line), "│├└─ "), ": ")
	return name, value
}

// spanStart finds the first part of a key, which in a table by row is a region.
func spanStart() *regexp.Regexp { return regexp.MustCompile(`/'([^']+)'`) }

// judgeRan says where a statement ran beside the gateway's own region.
func judgeRan(plan, gateway string) []string {
	for line := range strings.Lines(plan) {
		if field, regions := fieldOf(line); field == "regions" && regions != gateway {
			return []string{fmt.Sprintf("ran in %s, and not in the gateway's %s alone", regions, gateway)}
		}
	}
	return lacks(plan, "regions: "+gateway)
}

func holds(plan string, phrases ...string) (problems []string) {
	for _, phrase := range phrases {
		if strings.Contains(plan, phrase) {
			problems = append(problems, "holds "+strconv.Quote(phrase))
		}
	}
	return problems
}

func lacks(plan, phrase string) []string {
	if strings.Contains(plan, phrase) {
		return nil
	}
	return []string{"lacks " + strconv.Quote(phrase)}
}

// sampleKeys is how many keys the plans are asked for: a usual batch.
const sampleKeys = 32

// withValues puts values in place of a statement's parameters, by their types.
// Whatever is a number is the slot.
func withValues(sql string, slot int) string {
	return castParameter().ReplaceAllStringFunc(sql, func(found string) string {
		kind := castParameter().FindStringSubmatch(found)[2]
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
		return sampleRung
	case "UUID":
		return "'00000000-0000-0000-0000-000000000000'"
	case "BYTEA":
		return `'\x00'`
	default:
		return literal("explained-" + strconv.Itoa(i))
	}
}
