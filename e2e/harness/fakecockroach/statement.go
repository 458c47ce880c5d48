package fakecockroach

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

// kind classifies a statement by its effect on the transaction.
type kind int

const (
	ordinary kind = iota
	begin
	commit
	rollback
	ddl
)

// statement is a client's statement after analysis and translation.
type statement struct {
	sent string // the client's SQL, without comments and with single spaces
	sql  string // the translation for PostgreSQL
	kind kind

	writes []string // the tables that the statement changes
	reads  []string // the tables that the statement reads
	locks  bool     // the statement locks the rows that it reads
	asOf   string   // the argument of AS OF SYSTEM TIME

	// These two fields hold optional Go functions. The emulator calls [statement.do] before it sends the statement to
	// PostgreSQL, and [statement.after] once the statement has succeeded.
	do, after action
	// tag, if not empty, is sent to the client in place of PostgreSQL's command tag. A command tag is the text in a
	// CommandComplete message, such as "CREATE TABLE".
	tag string
}

// action is Go code that the emulator runs for a statement, in addition to or instead of SQL on PostgreSQL.
type action func(context.Context, *session) *refusal

// noopSQL is sent to PostgreSQL in place of a statement that the emulator runs in Go. It returns no rows.
const noopSQL = "DO 'BEGIN END'"

// translate rewrites a statement for PostgreSQL, or refuses it as CockroachDB would.
func (s *Server) translate(sql string) (*statement, *refusal) {
	st := &statement{sent: normalise(sql)}
	st.sql = st.sent
	tokens := tokenize(st.sent)
	st.kind = kindOf(tokens)
	st.writes = tablesWritten(tokens)
	st.reads = tablesRead(tokens)
	st.locks = locks(tokens)

	if stubbed, ok := s.stubbedSQL(st.sent); ok {
		st.sql = stubbed
		return st, nil
	}

	if r := checkText(st, tokens); r != nil {
		return nil, r
	}

	for _, rw := range s.rewrites {
		match := rw.pattern.FindStringSubmatch(st.sql)
		if match == nil {
			continue
		}

		if r := rw.apply(st, match); r != nil {
			return nil, r
		}
		if rw.whole {
			break
		}
	}

	return st, nil
}

func kindOf(tokens []string) kind {
	if len(tokens) == 0 {
		return ordinary
	}

	switch tokens[0] {
	case "BEGIN", "START":
		return begin
	case "COMMIT", "END":
		return commit
	case "ROLLBACK", "ABORT":
		return rollback
	case "CREATE", "ALTER", "DROP", "GRANT", "REVOKE", "TRUNCATE", "COMMENT":
		return ddl
	case "SET":
		if len(tokens) > 1 && tokens[1] == "CLUSTER" {
			return ddl
		}
	}
	return ordinary
}

var (
	asOfPattern = regexp.MustCompile(`(?i) ?\bAS OF SYSTEM TIME ((?:[a-z_]+ ?\([^)]*\))|'[^']*'|[0-9.]+|\$[0-9]+)`)
	nowPattern  = regexp.MustCompile(`(?i)\bnow\(\)`)
)

// checkText refuses a statement whose text alone shows that it is invalid or not emulated.
func checkText(st *statement, tokens []string) *refusal {
	upper := " " + strings.Join(tokens, " ") + " "
	for _, feature := range []struct{ keyword, code, reason string }{
		{keyword: " COLLATE ", code: notSupported, reason: "COLLATE is not needed: CockroachDB compares strings bytewise"},
		{keyword: " PG_ADVISORY", code: notSupported, reason: "advisory locks have no effect on CockroachDB"},
		{keyword: " PG_TRY_ADVISORY", code: notSupported, reason: "advisory locks have no effect on CockroachDB"},
		{keyword: " PG_NOTIFY", code: notSupported, reason: "CockroachDB does not support notifications"},
	} {
		if strings.Contains(upper, feature.keyword) {
			return refuse(feature.code, "%s", feature.reason)
		}
	}

	if len(tokens) > 0 && slices.Contains([]string{"LISTEN", "NOTIFY", "LOCK", "DO", "COPY", "VACUUM", "CLUSTER", "EXPLAIN"}, tokens[0]) {
		return refuse(notSupported, "%s is not emulated", tokens[0])
	}
	if slices.Contains(tokens, ";") {
		return refuse(notSupported, "several statements in one message are not emulated")
	}
	if duplicate := firstDuplicate(st.writes); duplicate != "" {
		return refuse(notSupported, "multiple modification subqueries of the same table %q are not supported", duplicate)
	}

	return checkAsOf(st)
}

func firstDuplicate(names []string) string {
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return name
		}
	}
	return ""
}

// checkAsOf refuses invalid or unsupported uses of AS OF SYSTEM TIME.
func checkAsOf(st *statement) *refusal {
	sql := strings.ToUpper(st.sent)
	if !strings.Contains(sql, "AS OF SYSTEM TIME") {
		return nil
	}
	if strings.HasPrefix(sql, "BEGIN READ ONLY AS OF") {
		return nil // the emulation gives this transaction a current snapshot
	}

	match := asOfPattern.FindAllStringSubmatchIndex(st.sent, -1)
	switch {
	case len(match) != 1 || st.kind != ordinary:
		return refuse(notSupported,
			"AS OF SYSTEM TIME is emulated only once per standalone statement, with a constant or a function of constants")
	case strings.Contains(st.sent[match[0][2]:match[0][3]], "$"):
		return refuse("42601",
			"AS OF SYSTEM TIME: only constant expressions, with_min_timestamp, with_max_staleness, or follower_read_timestamp are allowed")
	case strings.Count(st.sent[:match[0][0]], "(") != strings.Count(st.sent[:match[0][0]], ")"):
		return refuse("42601", "AS OF SYSTEM TIME must be provided on a top-level statement")
	case len(st.writes) > 0:
		return refuse(readOnly, "cannot execute %s in a read-only transaction", strings.Fields(st.sent)[0])
	case st.locks:
		return refuse(readOnly, "cannot execute FOR UPDATE in a read-only transaction")
	}
	return nil
}
