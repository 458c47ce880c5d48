package fakecockroach

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// rewrite is a rule that translates one statement or clause of CockroachDB into PostgreSQL's SQL.
type rewrite struct {
	pattern *regexp.Regexp
	// The field [rewrite.whole] is true if the pattern describes an entire statement, not one clause. If such a
	// pattern matches, the emulator tries no further rewrites on the statement.
	whole bool
	apply rewriteFunc
}

// rewriteFunc changes or refuses a statement. match holds the capture groups of the rewrite's pattern.
type rewriteFunc func(st *statement, match []string) *refusal

// whole returns a rewrite for statements that match pattern from start to end.
func whole(pattern string, apply rewriteFunc) rewrite {
	return rewrite{pattern: regexp.MustCompile(`(?i)^` + pattern + `$`), whole: true, apply: apply}
}

// clause returns a rewrite that applies if the pattern matches any part of a statement.
func clause(pattern string, apply rewriteFunc) rewrite {
	return rewrite{pattern: regexp.MustCompile(`(?i)` + pattern), apply: apply}
}

// namePattern matches and captures a plain or quoted identifier.
const namePattern = `("[^"]+"|[A-Za-z_][A-Za-z0-9_]*)`

// statementRewrites returns all rewrites in the order in which they are tried.
func (s *Server) statementRewrites() []rewrite {
	return slices.Concat(s.databaseRewrites(), s.tableRewrites(), s.showRewrites(), []rewrite{
		whole(`SELECT version\(\)`, s.version),
		whole(`BEGIN( TRANSACTION)?( ISOLATION LEVEL SERIALIZABLE| READ ONLY| READ WRITE|,| AS OF SYSTEM TIME follower_read_timestamp\(\))*`,
			s.begin),
		whole(`SHOW COMMIT TIMESTAMP`, commitTimestamp),
		whole(`SHOW CLUSTER SETTING ([a-z0-9_.]+)`, s.showSetting),
		whole(`SET CLUSTER SETTING ([a-z0-9_.]+) = (.+)`, s.setSetting),
		whole(`SET (?:SESSION |LOCAL )?([a-z0-9_]+) (?:=|TO) (.+)`, setVariable),
		whole(`SHOW ([a-z0-9_]+)`, checkVariable),
		whole(`GRANT SYSTEM [A-Z, ]+ TO .+`, systemPrivilege),
		whole(`CREATE ROLE IF NOT EXISTS `+namePattern+`(.*)`, createRole),
		clause(`^CREATE TABLE `, s.createTable),
		clause(`\bcrdb_internal_region\b`, regionColumns),
		clause(`\b(?:INNER|LEFT) LOOKUP JOIN\b`, lookupJoin),
		clause(`\bgen_random_uuid\(\)`, randomUUID),
		clause(`\bAS OF SYSTEM TIME\b`, s.asOf),
	})
}

// version makes SELECT version() return Version.
func (s *Server) version(st *statement, _ []string) *refusal {
	st.sql = "SELECT " + literal(Version) + " AS version"
	return nil
}

// begin rewrites BEGIN to name an isolation level. A write transaction runs at READ COMMITTED, or at SERIALIZABLE if
// [Options.Serializable] is set. A read-only transaction runs at REPEATABLE READ.
func (s *Server) begin(st *statement, _ []string) *refusal {
	st.sql = "BEGIN ISOLATION LEVEL READ COMMITTED"
	if s.options.Serializable {
		st.sql = "BEGIN ISOLATION LEVEL SERIALIZABLE"
	}
	if strings.Contains(strings.ToUpper(st.sent), "READ ONLY") {
		st.sql = "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY" // one snapshot, as on CockroachDB
	}
	return nil
}

// commitTimestamp makes SHOW COMMIT TIMESTAMP return the current time, which is later than the last commit.
// The value is a decimal number of nanoseconds, as on CockroachDB.
func commitTimestamp(st *statement, _ []string) *refusal {
	st.sql = "SELECT (floor(extract(epoch FROM clock_timestamp()) * 1000000) * 1000 + 1)::NUMERIC(30, 10) AS commit_timestamp"
	return nil
}

// clusterSettings returns the emulated cluster settings with their types and defaults.
func clusterSettings() map[string]struct{ sqlType, value string } {
	return map[string]struct{ sqlType, value string }{
		"kv.transaction.write_pipelining.max_batch_size": {sqlType: "INT8", value: "128"},
		"kv.transaction.write_pipelining_max_batch_size": {sqlType: "INT8", value: "128"},
	}
}

func (s *Server) showSetting(st *statement, match []string) *refusal {
	setting, ok := clusterSettings()[strings.ToLower(match[1])]
	if !ok {
		return refuse(unknownObject, "unknown setting: %q", match[1])
	}

	st.sql = fmt.Sprintf("SELECT coalesce((SELECT value FROM emulated.settings WHERE name = %s), %s)::%s AS %q",
		literal(match[1]), literal(setting.value), setting.sqlType, match[1])
	return nil
}

// isVariable reports whether the given name is a session variable on both CockroachDB and PostgreSQL.
func isVariable(variable string) bool {
	shared := strings.Fields(`application_name client_encoding datestyle default_transaction_isolation
		default_transaction_read_only extra_float_digits idle_in_transaction_session_timeout idle_session_timeout intervalstyle
		lock_timeout plan_cache_mode role search_path standard_conforming_strings statement_timeout timezone transaction_isolation
		transaction_read_only server_version server_version_num`)
	return slices.Contains(shared, strings.ToLower(variable))
}

// setVariable handles a SET statement. It forwards the statement to PostgreSQL if the emulator knows the variable, and
// refuses it otherwise.
func setVariable(st *statement, match []string) *refusal {
	if limit := strings.Trim(match[2], "'"); strings.EqualFold(match[1], "statement_timeout") {
		st.do = func(_ context.Context, sess *session) *refusal {
			sess.timeout = parseTimeout(limit)
			return nil
		}
	}

	return checkVariable(st, match)
}

// checkVariable refuses a SET or SHOW of an unknown session variable.
func checkVariable(_ *statement, match []string) *refusal {
	if !isVariable(match[1]) {
		return refuse(unknownObject, "unrecognized configuration parameter %q", match[1])
	}
	return nil
}

// systemPrivilege turns GRANT SYSTEM into a no-op. In the emulation, every role has all system privileges.
func systemPrivilege(st *statement, _ []string) *refusal {
	st.sql = noopSQL
	st.tag = "GRANT"
	return nil
}

// randomUUID replaces gen_random_uuid(), which PostgreSQL 12 lacks.
func randomUUID(st *statement, match []string) *refusal {
	st.sql = strings.ReplaceAll(st.sql, match[0], "md5(random()::TEXT)::UUID")
	return nil
}

// lookupJoin removes the LOOKUP hint, because PostgreSQL has no join hints.
func lookupJoin(st *statement, _ []string) *refusal {
	st.sql = regexp.MustCompile(`(?i)\b(INNER|LEFT) LOOKUP JOIN\b`).ReplaceAllString(st.sql, "$1 JOIN")
	return nil
}

// asOf removes the AS OF SYSTEM TIME clause and replaces now() with the read's timestamp.
func (s *Server) asOf(st *statement, _ []string) *refusal {
	at := asOfPattern.FindStringSubmatch(st.sql)
	st.asOf = at[1]

	var readTime string
	switch {
	case strings.EqualFold(at[1], "follower_read_timestamp()"):
		readTime = fmt.Sprintf("(now() - INTERVAL '%d microseconds')", s.options.Staleness.Microseconds())
	case strings.HasPrefix(at[1], "'"):
		readTime = "(" + at[1] + "::TIMESTAMPTZ)"
	default:
		return refuse(notSupported, "AS OF SYSTEM TIME %s is not emulated", at[1])
	}

	st.sql = nowPattern.ReplaceAllString(asOfPattern.ReplaceAllString(st.sql, ""), readTime)
	return nil
}

// regionColumns translates the definition of a computed region column to PostgreSQL's syntax. It casts each region
// name, such as 'eu', to the enum type crdb_internal_region, because PostgreSQL would treat the name as text.
func regionColumns(st *statement, _ []string) *refusal {
	if st.kind != ddl {
		return nil
	}

	computed := regexp.MustCompile(`(?i)(crdb_internal_region NOT NULL) (?:GENERATED ALWAYS )?AS \(\s?(.*?)\s?\) STORED`)
	quoted := regexp.MustCompile(`'[^']*'`)

	st.sql = computed.ReplaceAllStringFunc(st.sql, func(column string) string {
		part := computed.FindStringSubmatch(column)
		typed := quoted.ReplaceAllStringFunc(part[2], func(region string) string { return region + "::crdb_internal_region" })
		return part[1] + " GENERATED ALWAYS AS (" + typed + ") STORED"
	})
	return nil
}
