//go:build environments

package fakecockroach

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCockroachStatementsAreEmulated(t *testing.T) {
	t.Parallel()
	s, url := startGateway(t, Options{Regions: []string{"eu", "us", "ap", "sa"}})
	s.Reply(`^EXPLAIN `, []string{"info"}, []string{"• scan"})
	conn := dial(t, url)
	const setting = "CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size"
	exec(t, conn,
		"ALTER DATABASE "+conn.Config().Database+` ADD REGION IF NOT EXISTS "sa"`,
		"ALTER DATABASE "+conn.Config().Database+` SET PRIMARY REGION "us"`,
		"SET "+setting+" = 2048",
		"CREATE ROLE IF NOT EXISTS reader LOGIN",
		"CREATE ROLE IF NOT EXISTS reader LOGIN",
		"GRANT SYSTEM VIEWCLUSTERSETTING TO reader")

	for sql, want := range map[string]any{
		"SELECT version()": Version,
		"SELECT count(*) FROM [SHOW REGIONS FROM DATABASE]":                           int64(4),
		`SELECT region FROM [SHOW REGIONS FROM DATABASE] WHERE "primary"`:             "us",
		"SELECT survival_goal FROM [SHOW SURVIVAL GOAL FROM DATABASE]":                "region",
		"SELECT count(*) FROM slots WHERE home_region = 'eu'":                         int64(100),
		"SELECT s.slot FROM (SELECT 7 AS n) AS q INNER LOOKUP JOIN slots s ON slot=n": int64(7),
		"SHOW " + setting:  int64(2048),
		"EXPLAIN SELECT 1": "• scan",
	} {
		require.Equal(t, want, queryValue[any](t, conn, sql), sql)
	}
	require.Regexp(t, `^\d{19}\.\d{10}$`, queryValue[string](t, conn, "SHOW COMMIT TIMESTAMP"))
	require.Empty(t, s.Refusals())
}

func TestAlterTableSetLocalitySwitchesTheRegionColumn(t *testing.T) {
	t.Parallel()
	_, url := startGateway(t, Options{})
	conn := dial(t, url)
	exec(t, conn, "ALTER TABLE slots ADD COLUMN region_2 crdb_internal_region NOT NULL AS ('ap') STORED")
	requireSQLState(t, "42P16", tryExec(t, conn, "ALTER TABLE slots DROP COLUMN home_region"))
	requireSQLState(t, "42P16", tryExec(t, conn, "ALTER TABLE slots SET LOCALITY REGIONAL BY ROW AS next_offset"))
	exec(t, conn, "ALTER TABLE slots SET LOCALITY REGIONAL BY ROW AS region_2", "ALTER TABLE slots DROP COLUMN home_region")
	require.Equal(t, "REGIONAL BY ROW AS region_2", queryValue[string](t, conn, "SELECT locality FROM [SHOW TABLES] WHERE table_name = 'slots'"))
}

func TestAsOfSystemTimeSetsTheResultOfNowAndRejectsFutureOrExpiredTimestamps(t *testing.T) {
	t.Parallel()
	_, url := startGateway(t, Options{Staleness: time.Hour})
	conn := dial(t, url)
	const read = "SELECT now() FROM slots AS OF SYSTEM TIME "
	start := time.Now().Truncate(time.Second)
	asOf := queryValue[time.Time](t, conn, read+"follower_read_timestamp()")
	require.WithinRange(t, asOf.Add(time.Hour), start, time.Now())
	require.WithinDuration(t, start, queryValue[time.Time](t, conn, read+start.Format("'2006-01-02 15:04:05-07:00'")), 0)

	requireSQLState(t, "22023", tryExec(t, conn, read+"'2100-01-01 00:00:00+00:00'"))
	exec(t, conn, "ALTER TABLE slots CONFIGURE ZONE USING gc.ttlseconds = 600")
	requireSQLState(t, "XXUUU", tryExec(t, conn, read+"follower_read_timestamp()")) // older than gc.ttlseconds
}
