package fakecockroach

import (
	"regexp"
	"slices"
	"strings"

	"likewise/e2e/harness/pgproxy"
)

// normalise removes comments and the final semicolon, and collapses whitespace.
func normalise(sql string) string {
	var out strings.Builder
	for sql != "" {
		n := pgproxy.TokenLen(sql)
		token := sql[:n]
		sql = sql[n:]

		if strings.HasPrefix(token, "--") || strings.HasPrefix(token, "/*") || strings.TrimSpace(token) == "" {
			token = " "
		}
		if token == " " && (out.Len() == 0 || strings.HasSuffix(out.String(), " ")) {
			continue
		}
		out.WriteString(token)
	}

	return strings.TrimRight(out.String(), "; ")
}

// literal quotes a string for SQL.
func literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// identifier unquotes a quoted name and lowercases an unquoted name.
func identifier(text string) string {
	if strings.HasPrefix(text, `"`) {
		return strings.ReplaceAll(strings.Trim(text, `"`), `""`, `"`)
	}
	return strings.ToLower(text)
}

// unqualified returns a table's name without its schema.
func unqualified(text string) string { return identifier(text[strings.LastIndex(text, ".")+1:]) }

var tokenPattern = regexp.MustCompile(`'(?:[^']|'')*'|"[^"]*"(?:\.\w+)?|[A-Za-z_][A-Za-z0-9_.]*|\$?[0-9]+|\S`)

// tokenize splits a normalised statement into tokens, and uppercases the unquoted tokens.
func tokenize(text string) []string {
	match := tokenPattern.FindAllString(text, -1)
	for i, w := range match {
		if w[0] != '\'' && w[0] != '"' {
			match[i] = strings.ToUpper(w)
		}
	}
	return match
}

// tablesWritten lists the table of each INSERT, UPDATE and DELETE in a statement. A table can appear more than once.
func tablesWritten(tokens []string) []string {
	var tables []string
	next := func(i int) string { return tokens[min(i, len(tokens)-1)] }
	for i, w := range tokens {
		switch {
		case w == "INSERT" && next(i+1) == "INTO", w == "DELETE" && next(i+1) == "FROM":
			tables = append(tables, unqualified(next(i+2)))
		case w == "UPDATE" && !slices.Contains([]string{"FOR", "DO", "ON", "KEY", ","}, tokens[max(i-1, 0)]) &&
			!slices.Contains([]string{"ON", "OF", ",", "UPDATE"}, next(i+1)):
			tables = append(tables, unqualified(next(i+1)))
		}
	}
	return tables
}

// tablesRead lists the names after FROM and JOIN.
func tablesRead(tokens []string) []string {
	var tables []string
	for i, w := range tokens[:max(len(tokens)-1, 0)] {
		if (w == "FROM" || w == "JOIN") && tokens[i+1] != "(" {
			tables = append(tables, unqualified(tokens[i+1]))
		}
	}
	return tables
}

// locks reports whether a statement locks the rows that it reads.
func locks(tokens []string) bool {
	for i, w := range tokens[:max(len(tokens)-1, 0)] {
		if w == "FOR" && slices.Contains([]string{"UPDATE", "SHARE", "NO", "KEY"}, tokens[i+1]) {
			return true
		}
	}
	return false
}
