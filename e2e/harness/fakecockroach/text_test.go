package fakecockroach

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatementsAreNormalised(t *testing.T) {
	t.Parallel()
	for sql, want := range map[string]string{
		"-- why\nSELECT  1,\n\t2;\n":                 "SELECT 1, 2",
		"SELECT '  a -- b ;', \"x  y\" /* no */ + 1": `SELECT '  a -- b ;', "x  y" + 1`,
		"-- ping": "",
		" ; ":     "",
	} {
		require.Equal(t, want, normalise(sql))
	}
}

func TestStatementTablesAndLocksAreDetected(t *testing.T) {
	t.Parallel()
	for sql, want := range map[string]struct {
		writes, reads string
		locks         bool
	}{
		"SELECT a FROM t WHERE b = 'UPDATE x'":                                               {"", "t", false},
		"SELECT a FROM t FOR UPDATE":                                                         {"", "t", true},
		"SELECT a FROM q INNER LOOKUP JOIN t AS c ON c.a = q.a FOR UPDATE OF c":              {"", "q t", true},
		"INSERT INTO t (a) VALUES (1) ON CONFLICT (a) DO UPDATE SET a = 2":                   {"t", "", false},
		"UPDATE t AS x SET a = 1 FROM u WHERE x.a = u.a":                                     {"t", "u", false},
		"DELETE FROM \"T\" WHERE a = 1":                                                      {"T", "T", false},
		"WITH a AS (UPDATE t SET b = 1 RETURNING 1), b AS (INSERT INTO t SELECT 1) SELECT 1": {"t t", "", false},
		"GRANT SELECT, INSERT, UPDATE ON TABLE t TO r":                                       {"", "", false},
		"GRANT SELECT, UPDATE ON TABLE t TO r":                                               {"", "", false},
	} {
		ws := words(normalise(sql))
		require.Equal(t, want.writes, strings.Join(tablesWritten(ws), " "), sql)
		require.Equal(t, want.reads, strings.Join(tablesRead(ws), " "), sql)
		require.Equal(t, want.locks, locks(ws), sql)
	}
}

// A statement that needs no rewrite reaches PostgreSQL as it was sent.
func TestRewrites(t *testing.T) {
	t.Parallel()
	s := &Server{options: Options{}.withDefaults()}
	s.rewrites = s.statementRewrites()
	for sql, want := range map[string]string{
		"SELECT a FROM t WHERE b = $1":                                                  "SELECT a FROM t WHERE b = $1",
		"SELECT a FROM q LEFT LOOKUP JOIN t ON t.a = q.a":                               "SELECT a FROM q LEFT JOIN t ON t.a = q.a",
		"SELECT now(), a FROM t AS OF SYSTEM TIME follower_read_timestamp()":            "SELECT (now() - INTERVAL '4200000 microseconds'), a FROM t",
		"SELECT now() FROM t AS OF SYSTEM TIME '2026-11-30 10:15:07+00:00' WHERE a = 1": "SELECT ('2026-11-30 10:15:07+00:00'::TIMESTAMPTZ) FROM t WHERE a = 1",
		"BEGIN":                              "BEGIN ISOLATION LEVEL READ COMMITTED",
		"BEGIN ISOLATION LEVEL SERIALIZABLE": "BEGIN ISOLATION LEVEL READ COMMITTED",
		"BEGIN READ ONLY":                    "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY",
		"CREATE TABLE t (a TEXT NOT NULL, r crdb_internal_region NOT NULL AS (CASE WHEN b < 1 THEN 'eu' ELSE 'us' END) STORED) LOCALITY REGIONAL BY ROW AS r": `CREATE TABLE t (a TEXT COLLATE "C" NOT NULL, ` +
			"r crdb_internal_region NOT NULL GENERATED ALWAYS AS (CASE WHEN b < 1 THEN 'eu'::crdb_internal_region ELSE 'us'::crdb_internal_region END) STORED)",
		"CREATE TABLE t (a INT8) LOCALITY GLOBAL":   "CREATE TABLE t (a INT8)",
		"ALTER TABLE t SET (schema_locked = false)": noopSQL,
		"SET statement_timeout = '4s'":              "SET statement_timeout = '4s'",
	} {
		st, refused := s.translate(sql)
		require.Nil(t, refused, sql)
		require.Equal(t, want, st.sql, sql)
	}
}
