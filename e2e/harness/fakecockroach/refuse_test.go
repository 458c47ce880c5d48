package fakecockroach_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
)

// The gateway refuses and records statements that CockroachDB rejects or that break a Likewise
// rule.
func TestRefusals(t *testing.T) {
	t.Parallel()
	s, url := gateway(t)
	setup := connect(t, url)
	exec(t, setup, slotsTable)
	exec(t, setup, videosTable)
	exec(t, setup, "INSERT INTO slots (slot) SELECT g FROM generate_series(0, 255) AS t (g)")
	tests := map[string]struct {
		before []string // earlier statements of the transaction
		sql    string
		args   []any
		code   string
	}{
		"a placeholder after AS OF SYSTEM TIME":       {sql: "SELECT slot FROM slots AS OF SYSTEM TIME $1", args: []any{"-5s"}, code: "42601"},
		"a placeholder in an as-of function":          {sql: "SELECT slot FROM slots AS OF SYSTEM TIME with_max_staleness($1)", args: []any{"5s"}, code: "42601"},
		"bounded staleness":                           {sql: "SELECT slot FROM slots AS OF SYSTEM TIME with_max_staleness('5s')", code: "0A000"},
		"AS OF SYSTEM TIME in a subquery alone":       {sql: "SELECT x.slot FROM (SELECT slot FROM slots AS OF SYSTEM TIME follower_read_timestamp()) AS x", code: "42601"},
		"a lock in an as-of read":                     {sql: "SELECT slot FROM slots AS OF SYSTEM TIME follower_read_timestamp() FOR UPDATE", code: "25006"},
		"a write in an as-of read":                    {sql: "WITH x AS (UPDATE slots SET next_offset = 2 WHERE slot = 1 RETURNING 1) SELECT 1 FROM x AS OF SYSTEM TIME follower_read_timestamp()", code: "25006"},
		"a future timestamp":                          {sql: "SELECT slot FROM slots AS OF SYSTEM TIME '2100-01-01 00:00:00+00:00'", code: "22023"},
		"a timestamp before the GC threshold":         {sql: "SELECT slot FROM slots AS OF SYSTEM TIME '2000-01-01 00:00:00+00:00'", code: "XXUUU"},
		"a table that is changed twice in a WITH":     {sql: "WITH a AS (UPDATE slots SET next_offset = 2 WHERE slot = 1 RETURNING 1), b AS (UPDATE slots SET next_offset = 2 WHERE slot = 2 RETURNING 1) SELECT 1", code: "0A000"},
		"a schema change in a transaction":            {before: []string{"BEGIN"}, sql: "CREATE TABLE more (a INT8)", code: "XXLIK"},
		"a cluster setting in a transaction":          {before: []string{"BEGIN"}, sql: "SET CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size = 2048", code: "XXLIK"},
		"BEGIN in a transaction":                      {before: []string{"BEGIN"}, sql: "BEGIN", code: "25001"},
		"two slots in a transaction":                  {before: []string{"BEGIN", "SELECT slot FROM slots WHERE slot = 1 FOR UPDATE"}, sql: "SELECT slot FROM slots WHERE slot = 2 FOR UPDATE", code: "XXLIK"},
		"two slots in a statement":                    {before: []string{"BEGIN"}, sql: "SELECT slot FROM slots WHERE slot < 2 FOR UPDATE", code: "XXLIK"},
		"GLOBAL and regional tables in a transaction": {before: []string{"BEGIN", "INSERT INTO videos (video_id, state) VALUES ('cat', 1)"}, sql: "UPDATE slots SET next_offset = 2 WHERE slot = 1", code: "XXLIK"},
		"an advisory lock":                            {sql: "SELECT pg_advisory_lock(1)", code: "0A000"},
		"a collation":                                 {sql: `SELECT video_id FROM videos ORDER BY video_id COLLATE "C"`, code: "0A000"},
		"SET of a PostgreSQL-only variable":           {sql: "SET enable_seqscan = off", code: "42704"},
		"SHOW of a PostgreSQL-only variable":          {sql: "SHOW enable_seqscan", code: "42704"},
		"a DO block":                                  {sql: "DO 'BEGIN END'", code: "0A000"},
		"an unknown storage parameter":                {sql: "ALTER TABLE slots SET (fillfactor = 50)", code: "22023"},
		"a commit timestamp before any commit":        {sql: "SHOW COMMIT TIMESTAMP", code: "25000"},
		"EXPLAIN without a scripted reply":            {sql: "EXPLAIN SELECT 1", code: "0A000"},
		"an unsupported zone variable":                {sql: "ALTER TABLE slots CONFIGURE ZONE USING num_replicas = 1", code: "0A000"},
	}
	for name, test := range tests {
		for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeSimpleProtocol} {
			if mode == pgx.QueryExecModeSimpleProtocol && len(test.args) > 0 {
				continue // the client interpolates the arguments
			}
			t.Run(name+" "+mode.String(), func(t *testing.T) {
				t.Parallel()
				conn := connect(t, url)
				for _, sql := range test.before {
					exec(t, conn, sql, mode)
				}
				_, err := conn.Exec(t.Context(), test.sql, append([]any{mode}, test.args...)...)
				requireState(t, test.code, err)
				if len(test.before) > 0 {
					refused(t, conn, "25P02", "SELECT 1") // the transaction is aborted
					exec(t, conn, "ROLLBACK", mode)
				}
				exec(t, conn, "SELECT 1", mode)
			})
		}
	}
	t.Cleanup(func() { require.NotEmpty(t, s.Refusals()) })
}

// BEGIN must come first in a pipeline, because an earlier statement opens an implicit
// transaction.
func TestBeginMustComeFirstInPipeline(t *testing.T) {
	t.Parallel()
	_, url := gateway(t)
	conn := connect(t, url)
	batch := &pgx.Batch{}
	batch.Queue("SELECT 1")
	batch.Queue("BEGIN")
	requireState(t, "25001", conn.SendBatch(t.Context(), batch).Close())

	batch = &pgx.Batch{}
	for _, sql := range []string{"BEGIN", "SELECT 1", "COMMIT", "BEGIN", "SELECT 1", "ROLLBACK"} {
		batch.Queue(sql)
	}
	require.NoError(t, conn.SendBatch(t.Context(), batch).Close())
}

func TestConnectRefusesUnknownVariables(t *testing.T) {
	t.Parallel()
	s, url := gateway(t)
	conn := connect(t, url, "statement_timeout=1234", "plan_cache_mode=force_custom_plan")
	require.Equal(t, "1234ms", value[string](t, conn, "SHOW statement_timeout"))
	require.Empty(t, s.Refusals())

	cfg, err := pgx.ParseConfig(url)
	require.NoError(t, err)
	cfg.RuntimeParams["tcp_user_timeout"] = "3000"
	_, err = pgx.ConnectConfig(t.Context(), cfg)
	requireState(t, "42704", err)
	require.Len(t, s.Refusals(), 1)
}

// A client can connect before its database exists, as on CockroachDB.
func TestConnectBeforeDatabaseExists(t *testing.T) {
	t.Parallel()
	s := gatewayWithoutDatabase(t)
	conn := connect(t, s.URL("not_there_yet"))
	refused(t, conn, "3D000", "SELECT slot FROM slots")
	exec(t, conn, `CREATE DATABASE IF NOT EXISTS not_there_yet PRIMARY REGION "eu"`)
	t.Cleanup(func() { require.NoError(t, upstream.DropDatabase(context.WithoutCancel(t.Context()), "not_there_yet")) })
	exec(t, conn, slotsInOneRegion)
	require.Equal(t, "zone", value[string](t, conn, "SELECT survival_goal FROM [SHOW SURVIVAL GOAL FROM DATABASE]"))
}

func TestLocalitiesNeedRegions(t *testing.T) {
	t.Parallel()
	s := gatewayWithoutDatabase(t)
	conn := connect(t, s.URL("without_regions"))
	exec(t, conn, "CREATE DATABASE without_regions")
	t.Cleanup(func() {
		require.NoError(t, upstream.DropDatabase(context.WithoutCancel(t.Context()), "without_regions"))
	})
	refused(t, conn, "42P16", videosTable)
	refused(t, conn, "42602", `ALTER DATABASE without_regions SURVIVE REGION FAILURE`)
	refused(t, conn, "42602", `ALTER DATABASE without_regions ADD REGION IF NOT EXISTS "us"`)
	refused(t, conn, "42602", `CREATE DATABASE other PRIMARY REGION "eu" SURVIVE REGION FAILURE`)
	refused(t, conn, "42602", `CREATE DATABASE other REGIONS "eu"`)
	exec(t, conn, `ALTER DATABASE without_regions SET PRIMARY REGION "eu"`)
	exec(t, conn, `ALTER DATABASE without_regions ADD REGION IF NOT EXISTS "us"`)
	exec(t, conn, videosTable)
	require.Equal(t, fakecockroach.Version, value[string](t, conn, "SELECT version()"))
}

const slotsInOneRegion = `CREATE TABLE slots (slot INT8 NOT NULL, home_region crdb_internal_region NOT NULL AS ('eu') STORED,
	CONSTRAINT slots_pkey PRIMARY KEY (slot)) LOCALITY REGIONAL BY ROW AS home_region`
