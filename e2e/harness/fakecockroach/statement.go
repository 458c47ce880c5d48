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
	sent string // normalised
	sql  string // the translation for PostgreSQL
	kind kind

	writes []string // tables
	reads  []string // tables
	locks  bool     // the statement locks the rows that it reads
	asOf   string   // the argument of AS OF SYSTEM TIME

	// do runs before sql. after runs as soon as sql has succeeded.
	do, after action
	// tag replaces PostgreSQL's command tag.
	tag string
}

// action is work that the gateway itself does for a statement.
type action func(context.Context, *session) *refusal

// noopSQL is sent to PostgreSQL instead of a statement that the gateway executes. It returns
// no rows.
const noopSQL = "DO 'BEGIN END'"

// translate rewrites a statement for PostgreSQL, or refuses it as CockroachDB would.
func (s *Server) translate(sql string) (*statement, *refusal) {
	st := &statement{sent: normalise(sql)}
	st.sql = st.sent
	ws := words(st.sent)
	st.kind = kindOf(ws)
	st.writes, st.reads, st.locks = tablesWritten(ws), tablesRead(ws), locks(ws)
	if canned, ok := s.canned(st.sent); ok {
		st.sql = canned
		return st, nil
	}
	if r := refuseText(st, ws); r != nil {
		return nil, r
	}
	for _, rw := range s.rewrites {
		found := rw.pattern.FindStringSubmatch(st.sql)
		if found == nil {
			continue
		}
		if r := rw.apply(st, found); r != nil {
			return nil, r
		}
		if rw.whole {
			break
		}
	}
	return st, nil
}

func kindOf(ws []string) kind {
	if len(ws) == 0 {
		return ordinary
	}
	switch ws[0] {
	case "BEGIN", "START":
		return begin
	case "COMMIT", "END":
		return commit
	case "ROLLBACK", "ABORT":
		return rollback
	case "CREATE", "ALTER", "DROP", "GRANT", "REVOKE", "TRUNCATE", "COMMENT":
		return ddl
	case "SET":
		if len(ws) > 1 && ws[1] == "CLUSTER" {
			return ddl
		}
	}
	return ordinary
}

var (
	asOfPattern = regexp.MustCompile(`(?i) ?\bAS OF SYSTEM TIME ((?:[a-z_]+ ?\([^)]*\))|'[^']*'|[0-9.]+|\$[0-9]+)`)
	nowPattern  = regexp.MustCompile(`(?i)\bnow\(\)`)
)

// refuseText runs the checks that need only the statement's text.
func refuseText(st *statement, ws []string) *refusal {
	upper := " " + strings.Join(ws, " ") + " "
	for _, foreign := range []struct{ has, code, why string }{
		{has: " COLLATE ", code: notSupported, why: "collations: CockroachDB compares bytes by itself"},
		{has: " PG_ADVISORY", code: notSupported, why: "advisory locks: on CockroachDB they lock nothing"},
		{has: " PG_TRY_ADVISORY", code: notSupported, why: "advisory locks: on CockroachDB they lock nothing"},
		{has: " PG_NOTIFY", code: notSupported, why: "notifications"},
	} {
		if strings.Contains(upper, foreign.has) {
			return refuse(foreign.code, "%s", foreign.why)
		}
	}
	if len(ws) > 0 && slices.Contains([]string{"LISTEN", "NOTIFY", "LOCK", "DO", "COPY", "VACUUM", "CLUSTER", "EXPLAIN"}, ws[0]) {
		return refuse(notSupported, "%s is not emulated", ws[0])
	}
	if slices.Contains(ws, ";") {
		return refuse(notSupported, "several statements in one message are not emulated")
	}
	if twice := firstDuplicate(st.writes); twice != "" {
		return refuse(notSupported, "multiple modification subqueries of the same table %q are not supported", twice)
	}
	return refuseAsOf(st)
}

func firstDuplicate(names []string) string {
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return name
		}
	}
	return ""
}

// refuseAsOf refuses invalid or unsupported uses of AS OF SYSTEM TIME.
func refuseAsOf(st *statement) *refusal {
	if sql := strings.ToUpper(st.sent); !strings.Contains(sql, "AS OF SYSTEM TIME") || strings.HasPrefix(sql, "BEGIN READ ONLY AS OF") { // the emulation gives this transaction a current snapshot
		return nil
	}
	found := asOfPattern.FindAllStringSubmatchIndex(st.sent, -1)
	switch {
	case len(found) != 1 || st.kind != ordinary:
		return refuse(notSupported, "AS OF SYSTEM TIME is emulated only once per standalone statement, with a constant or a function of constants")
	case strings.Contains(st.sent[found[0][2]:found[0][3]], "$"):
		return refuse("42601", "AS OF SYSTEM TIME: only constant expressions, with_min_timestamp, with_max_staleness, or follower_read_timestamp are allowed")
	case strings.Count(st.sent[:found[0][0]], "(") != strings.Count(st.sent[:found[0][0]], ")"):
		return refuse("42601", "AS OF SYSTEM TIME must be provided on a top-level statement")
	case len(st.writes) > 0:
		return refuse(readOnly, "cannot execute %s in a read-only transaction", strings.Fields(st.sent)[0])
	case st.locks:
		return refuse(readOnly, "cannot execute FOR UPDATE in a read-only transaction")
	}
	return nil
}
