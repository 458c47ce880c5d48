// Package sqltext finds the calls of unnest in a statement, for tests.
package sqltext

import (
	"regexp"
	"strings"
)

// Unnest describes a call of the SQL function unnest: its parameters, their types and the result's
// column names.
type Unnest struct {
	Parameters, Types, Names []string
}

// Unnested returns every call of the form "unnest($1::type, …) AS alias (column, …)" in sql.
func Unnested(sql string) (calls []Unnest) {
	for _, found := range regexp.MustCompile(`unnest\(([^()]*)\)(?: WITH ORDINALITY)? AS [a-z]+ \(([^()]*)\)`).FindAllStringSubmatch(sql, -1) {
		call := Unnest{Names: strings.Split(found[2], ", ")}
		for parameter := range strings.SplitSeq(found[1], ", ") {
			name, kind, _ := strings.Cut(parameter, "::")
			call.Parameters = append(call.Parameters, name)
			call.Types = append(call.Types, kind)
		}
		calls = append(calls, call)
	}
	return calls
}
