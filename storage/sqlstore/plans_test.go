package sqlstore_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/storage/sqldb"
	"likewise/storage/storagetest"
)

// offPath names SQL statements that no client request runs, and that may therefore scan whole tables.
func offPath() []string {
	return []string{
		"recount", "list_videos_of_reactions", "list_videos_of_shards", "missing_rights", "rights_warnings",
		"read_topology", "read_known_regions", "read_columns", "find_installation", "transfer_list_made_up", "read_idle_state", "read_version", "limit_step",
	}
}

// onReadConnections names the SQL statements whose plans are checked with the read pool's session settings. All other
// statements are checked with the write pool's settings.
func onReadConnections() []string {
	return []string{"read_own_reactions", "read_page_reactions", "read_many_counter_shards", "read_reactions_with_counts"}
}

// readRanges names SQL statements that read a range of keys on purpose, and so may filter by only some of an index's
// columns.
func readRanges() []string {
	return []string{
		"lists_all", "lists_by_video", "erasure_scan_changes", "erasure_scan_idempotency", "transfer_list_counts",
		"retention_scan_shards", "retention_next_expiry", "moderation_list_visitors",
	}
}

// lookedUpBy maps each index to the columns that a query plan's index condition must contain.
func lookedUpBy() map[string][]string {
	return map[string][]string{
		"reactions_pkey":        {"slot", "video_id", "user_id"},
		"counter_shards_pkey":   {"video_id"},
		"videos_pkey":           {"video_id"},
		"slots_pkey":            {"slot"},
		"changes_pkey":          {"slot", "log_offset"},
		"idempotency_pkey":      {"slot", "user_id", "video_id", "key"},
		"cursors_pkey":          {"name"},
		"reactions_tombstones":  {"slot", "updated_at"},
		"idempotency_by_expiry": {"slot", "expires_at"},
		"reactions_by_user":     {"user_id", "updated_at"},
		"nodes_pkey":            {"name"},
		"heartbeat_pkey":        {"name"},
	}
}

// planNode is a node of EXPLAIN's tree.
type planNode struct {
	Type      string     `json:"Node Type"`
	Relation  string     `json:"Relation Name"`
	Index     string     `json:"Index Name"`
	Condition string     `json:"Index Cond"`
	Cost      float64    `json:"Total Cost"`
	Plans     []planNode `json:"Plans"`
}

// scans describes the plan nodes that read more than the requested keys.
func (p planNode) scans() (found []string) {
	switch {
	case p.Type == "Seq Scan", p.Type == "Hash Join", p.Type == "Merge Join", p.Type == "Bitmap Heap Scan":
		found = append(found, fmt.Sprintf("%s on %q", p.Type, p.Relation))
	case p.Index != "":
		for _, column := range append([]string{"="}, lookedUpBy()[p.Index]...) {
			if !strings.Contains(p.Condition, column) {
				found = append(found, fmt.Sprintf("%s of %s with %q, without %s", p.Type, p.Index, p.Condition, column))
			}
		}
	}
	for _, sub := range p.Plans {
		found = append(found, sub.scans()...)
	}
	return found
}

// settingsOf returns the session settings of a connection pool.
func settingsOf(pool sqldb.PoolKind) map[string]string {
	return sqldb.PostgreSQL.Traits().Settings(pool, storagetest.Config("").Timeouts)
}

// session connects with the settings of one of the pools.
func session(t *testing.T, url string, settings map[string]string) *pgx.Conn {
	t.Helper()
	conn := storagetest.Conn(t, url)
	for name, value := range settings {
		if name == "default_transaction_read_only" {
			// This setting does not affect query plans.
			continue
		}
		storagetest.Exec(t, conn, "SELECT set_config($1, $2, false)", name, value)
	}
	return conn
}

// plan returns the plan that a prepared statement gets in a session. Its
// parameters are NULL: a generic plan does not look at them.
func plan(t *testing.T, conn *pgx.Conn, name, text string) planNode {
	t.Helper()
	described, err := conn.Prepare(t.Context(), "describe_"+name, text)
	require.NoError(t, err, name)
	storagetest.Exec(t, conn, "PREPARE plan_"+name+" AS "+text)
	execute := "EXECUTE plan_" + name
	if n := len(described.ParamOIDs); n > 0 {
		execute += "(NULL" + strings.Repeat(", NULL", n-1) + ")"
	}
	var explained []byte
	require.NoError(t, conn.QueryRow(t.Context(), "EXPLAIN (FORMAT JSON) "+execute).Scan(&explained), name)
	var plans []struct{ Plan planNode }
	require.NoError(t, json.Unmarshal(explained, &plans), name)
	return plans[0].Plan
}

// scansOnRequestPath runs EXPLAIN on the SQL statements that serve requests. It describes each plan node that scans
// rows instead of looking them up by key.
func scansOnRequestPath(t *testing.T, url string, reads, writes map[string]string) (found []string) {
	t.Helper()
	statements, err := sqldb.Scope{Dialect: sqldb.PostgreSQL.Traits()}.Statements()
	require.NoError(t, err)
	readConn, writeConn := session(t, url, reads), session(t, url, writes)
	for statement, text := range statements {
		name := string(statement)
		if slices.Contains(offPath(), name) {
			continue
		}
		conn := writeConn
		if slices.Contains(onReadConnections(), name) {
			conn = readConn
		}
		p := plan(t, conn, name, text)
		if p.Cost > 1e9 {
			found = append(found, name+": the plan uses a disabled node type")
		}
		for _, scan := range p.scans() {
			if job, _, _ := strings.Cut(name, "_"); strings.Contains(scan, "without") && !strings.Contains(scan, `with ""`) && (job == "reconcile" || job == "cleanup" || slices.Contains(readRanges(), name)) {
				// These statements read key ranges on purpose, so a condition on only some index columns is fine.
				continue
			}
			found = append(found, name+": "+scan)
		}
	}
	return found
}

// analyzedURL creates a database with ten rows in each table, runs ANALYZE and returns the URL.
func analyzedURL(t *testing.T) string {
	t.Helper()
	url := storagetest.URL(t)
	conn := storagetest.Conn(t, url)
	for _, statement := range []string{
		`INSERT INTO reactions SELECT i % 256, 'video-' || i % 1000, 'user-' || i, 1, 1, i % 256, now() FROM generate_series(1, 10) AS i`,
		`INSERT INTO counter_shards SELECT 'video-' || i, i % 256, 1, 0, 1, now() FROM generate_series(1, 10) AS i`,
		`INSERT INTO changes SELECT i % 256, i, 'video-' || i % 1000, 'user-' || i, 0, 1, 1, i % 256, md5(i::TEXT)::UUID, now() FROM generate_series(1, 10) AS i`,
		`INSERT INTO idempotency SELECT i % 256, 'user-' || i, 'video-' || i % 1000, 'key', '', 0, 1, 1, true, now() + '1 hour' FROM generate_series(1, 10) AS i`,
		`INSERT INTO videos SELECT 'video-' || i, 2, 1, now() FROM generate_series(1, 10) AS i`,
		`INSERT INTO nodes SELECT 'node-' || i, 1, now() FROM generate_series(1, 10) AS i`,
		`INSERT INTO erasures SELECT 'hash-' || i, '', now(), now() FROM generate_series(1, 10) AS i`,
		`INSERT INTO likewise_clears SELECT to_timestamp(i), '' FROM generate_series(1, 10) AS i`,
		`INSERT INTO likewise_cleared_reactions SELECT now(), user_id, video_id, slot, 1, 2, now() FROM reactions`,
	} {
		storagetest.Exec(t, conn, statement)
	}
	storagetest.Exec(t, conn, "ANALYZE")
	return url
}

// R24, R33: queries must look rows up by key even in a small table, because their plans stay cached while the table
// grows. The test omits tables that were analyzed while empty, for which the planner treats a scan as free. Autovacuum
// analyzes such a table again after fifty new rows, which replaces the plan.
func TestRequestsLookUpByKey(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads PostgreSQL's plans")
	for name, url := range map[string]func(*testing.T) string{
		"a new database":         func(t *testing.T) string { t.Helper(); return storagetest.URL(t) },
		"analyzed with few rows": analyzedURL,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Empty(t, scansOnRequestPath(t, url(t), settingsOf(sqldb.PoolRead), settingsOf(sqldb.PoolWrite)))
		})
	}
}

// Without the pools' planner settings, PostgreSQL scans small tables. This proves that TestRequestsLookUpByKey can
// fail.
func TestPlannerScansWithoutSessionSettings(t *testing.T) {
	t.Parallel()
	storagetest.NeedsPostgreSQL(t, "it reads PostgreSQL's plans")
	url := analyzedURL(t)
	generic := map[string]string{"plan_cache_mode": "force_generic_plan"}
	require.NotEmpty(t, scansOnRequestPath(t, url, generic, settingsOf(sqldb.PoolWrite)), "read connections")
	require.NotEmpty(t, scansOnRequestPath(t, url, settingsOf(sqldb.PoolRead), generic), "write connections")
}
