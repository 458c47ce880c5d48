package fakecockroach_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
)

func TestVersionReportsCockroachDB(t *testing.T) {
	t.Parallel()
	_, url := gateway(t)
	require.Equal(t, fakecockroach.Version, value[string](t, connect(t, url), "SELECT version()"))
	require.Contains(t, fakecockroach.Version, "CockroachDB CCL v25.4.0")
}

func TestDatabasesHaveRegionsAndGoals(t *testing.T) {
	t.Parallel()
	s, url := gateway(t, func(o *fakecockroach.Options) { o.Regions = []string{"eu", "us", "ap", "sa"} })
	conn := connect(t, url)
	database := conn.Config().Database
	regions := "SELECT region FROM [SHOW REGIONS FROM DATABASE] ORDER BY region"
	list := func(sql string) []string {
		rows, _ := conn.Query(t.Context(), sql)
		all, err := pgx.CollectRows(rows, pgx.RowTo[string])
		require.NoError(t, err)
		return all
	}

	require.Equal(t, []string{"ap", "eu", "us"}, list(regions))
	require.Equal(t, []string{"ap", "eu", "sa", "us"}, list("SELECT region FROM [SHOW REGIONS FROM CLUSTER] ORDER BY region"))
	require.Equal(t, []string{"eu"}, list(`SELECT region FROM [SHOW REGIONS FROM DATABASE] WHERE "primary"`))
	require.Equal(t, []string{"region"}, list("SELECT survival_goal FROM [SHOW SURVIVAL GOAL FROM DATABASE]"))

	require.Empty(t, list("SELECT description FROM [SHOW JOBS] WHERE job_type LIKE '%SCHEMA CHANGE%' AND status NOT IN ('succeeded', 'failed')"))
	exec(t, conn, `ALTER DATABASE `+database+` ADD REGION IF NOT EXISTS "sa"`)
	exec(t, conn, `ALTER DATABASE `+database+` ADD REGION IF NOT EXISTS "sa"`)
	exec(t, conn, `ALTER DATABASE `+database+` SET PRIMARY REGION "us"`)
	require.Equal(t, []string{"ap", "eu", "sa", "us"}, list(regions))
	require.Equal(t, []string{"us"}, list(`SELECT region FROM [SHOW REGIONS FROM DATABASE] WHERE "primary"`))
	exec(t, conn, `ALTER DATABASE `+database+` SURVIVE ZONE FAILURE`)
	refused(t, conn, "42602", `ALTER DATABASE `+database+` ADD REGION IF NOT EXISTS "mars"`)
	require.Empty(t, s.Refusals(), "region configuration errors are not recorded as refusals")
}

func TestRowRegionIsComputedFromSlot(t *testing.T) {
	t.Parallel()
	s, url := gateway(t)
	conn := connect(t, url)
	for range 2 { // the statements are idempotent
		exec(t, conn, slotsTable)
		exec(t, conn, "ALTER TABLE slots CONFIGURE ZONE USING gc.ttlseconds = 600")
	}
	exec(t, conn, "INSERT INTO slots (slot) SELECT g FROM generate_series(0, 255) AS t (g) ON CONFLICT (slot) DO NOTHING")
	count := "SELECT count(*) FROM slots WHERE home_region = "
	require.EqualValues(t, 86, value[int64](t, conn, count+"'eu'"))
	require.EqualValues(t, 0, value[int64](t, conn, count+"'us' AND slot = $1", int64(3)), "a literal of another region finds no row")
	require.EqualValues(t, 1, value[int64](t, conn, count+"'us' AND slot = $1", int64(100)))
	refused(t, conn, "22P02", count+"'mars'")
	require.Equal(t, "REGIONAL BY ROW AS home_region", value[string](t, conn, "SELECT locality FROM [SHOW TABLES] WHERE table_name = 'slots'"))
	require.Empty(t, s.Refusals())
}

func TestSetLocalityChangesRegionColumn(t *testing.T) {
	t.Parallel()
	_, url := gateway(t)
	conn := connect(t, url)
	exec(t, conn, slotsTable)
	exec(t, conn, "INSERT INTO slots (slot) SELECT g FROM generate_series(0, 255) AS t (g)")
	exec(t, conn, "ALTER TABLE slots ADD COLUMN IF NOT EXISTS home_region_2 crdb_internal_region NOT NULL AS (CASE WHEN slot <= 10 THEN 'us' ELSE 'eu' END) STORED")
	refused(t, conn, "42P16", "ALTER TABLE slots DROP COLUMN home_region")
	refused(t, conn, "42P16", "ALTER TABLE slots SET LOCALITY REGIONAL BY ROW AS next_offset")
	exec(t, conn, "ALTER TABLE slots SET (schema_locked = false)")
	exec(t, conn, "ALTER TABLE slots SET LOCALITY REGIONAL BY ROW AS home_region_2")
	exec(t, conn, "ALTER TABLE slots DROP COLUMN IF EXISTS home_region")
	refused(t, conn, "42703", "SELECT slot FROM slots WHERE home_region = 'eu'")
	require.Equal(t, "REGIONAL BY ROW AS home_region_2", value[string](t, conn, "SELECT locality FROM [SHOW TABLES] WHERE table_name = 'slots'"))
	require.EqualValues(t, 11, value[int64](t, conn, "SELECT count(*) FROM slots WHERE home_region_2 = 'us'"))
}

func TestFollowerReadsReportAsOf(t *testing.T) {
	t.Parallel()
	s, url := gateway(t)
	conn := connect(t, url)
	exec(t, conn, videosTable)
	before := time.Now()
	at := value[time.Time](t, conn, "SELECT now() FROM (SELECT 1 AS present) AS one LEFT JOIN videos AS v ON v.video_id = $1::TEXT AS OF SYSTEM TIME follower_read_timestamp()", "cat")
	require.WithinDuration(t, before.Add(-4200*time.Millisecond), at, 2*time.Second)
	literal := time.Now().Add(-time.Minute).UTC().Truncate(time.Second)
	at = value[time.Time](t, conn, "SELECT now() FROM (SELECT 1) AS one AS OF SYSTEM TIME '"+literal.Format("2006-01-02 15:04:05-07:00")+"'", pgx.QueryExecModeExec)
	require.True(t, literal.Equal(at), at)
	require.Empty(t, s.Refusals())
}

func TestClusterSettingsPersist(t *testing.T) {
	t.Parallel()
	s, url := gateway(t)
	conn := connect(t, url)
	require.EqualValues(t, 128, value[int64](t, conn, "SHOW CLUSTER SETTING kv.transaction.write_pipelining_max_batch_size"))
	exec(t, conn, "SET CLUSTER SETTING kv.transaction.write_pipelining_max_batch_size = 2048")
	require.EqualValues(t, 2048, value[int64](t, connect(t, url), "SHOW CLUSTER SETTING kv.transaction.write_pipelining_max_batch_size"))
	refused(t, conn, "42704", "SHOW CLUSTER SETTING kv.no.such_thing")
	require.Empty(t, s.Refusals())
}

func TestCommitTimestampsAreHybridLogicalTimes(t *testing.T) {
	t.Parallel()
	_, url := gateway(t)
	conn := connect(t, url)
	before := time.Now()
	batch := &pgx.Batch{}
	batch.Queue("BEGIN ISOLATION LEVEL SERIALIZABLE")
	batch.Queue("SELECT 1")
	batch.Queue("COMMIT")
	var text string
	batch.Queue("SHOW COMMIT TIMESTAMP").QueryRow(func(row pgx.Row) error { return row.Scan(&text) })
	require.NoError(t, conn.SendBatch(t.Context(), batch).Close())
	require.Regexp(t, `^\d{19}\.\d{10}$`, text)
	nanos, err := strconv.ParseInt(text[:19], 10, 64)
	require.NoError(t, err)
	require.WithinDuration(t, before, time.Unix(0, nanos), 5*time.Second)
}

func TestLookupJoinsAndRolesAndReplies(t *testing.T) {
	t.Parallel()
	s, url := gateway(t)
	s.Reply(`^EXPLAIN `, []string{"info"}, []string{"• scan"}, []string{"  spans: [/'eu'/1 - /'eu'/1]"})
	conn := connect(t, url)
	exec(t, conn, slotsTable)
	exec(t, conn, "INSERT INTO slots (slot) VALUES (7)")
	require.EqualValues(t, 7, value[int64](t, conn, "SELECT s.slot FROM unnest($1::INT8[]) AS q (slot) INNER LOOKUP JOIN slots AS s ON s.slot = q.slot", []int64{7}))
	exec(t, conn, "CREATE ROLE IF NOT EXISTS emulated_role LOGIN")
	exec(t, conn, "CREATE ROLE IF NOT EXISTS emulated_role LOGIN")
	exec(t, conn, "GRANT SYSTEM VIEWCLUSTERSETTING TO emulated_role")
	exec(t, conn, "DROP ROLE emulated_role")
	rows, _ := conn.Query(t.Context(), "EXPLAIN SELECT slot FROM slots")
	plan, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	require.Len(t, plan, 2)
	require.Empty(t, s.Refusals())
}
