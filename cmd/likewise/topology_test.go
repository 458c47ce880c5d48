package main

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/schema"
	"likewise/storage/storagetest"
)

func TestMigratePrintsWithoutAServer(t *testing.T) {
	t.Parallel()

	status, stdout, stderr := invoke(t, "migrate", "--print", "--dialect", "cockroach", "--regions", "us-east1,europe-west1,asia-northeast1", "--survive", "region", "--roles")
	require.Equal(t, statusOK, status, stderr)
	for _, says := range []string{
		`CREATE DATABASE IF NOT EXISTS "likewise" PRIMARY REGION "us-east1" REGIONS "europe-west1", "asia-northeast1" SURVIVE REGION FAILURE;`,
		"-- SET CLUSTER SETTING kv.transaction.write_pipelining.max_batch_size = 2048;",
		"LOCALITY REGIONAL BY ROW AS home_region;",
		"CREATE ROLE IF NOT EXISTS likewise_write LOGIN;",
	} {
		require.Contains(t, stdout, says)
	}

	status, stdout, _ = invoke(t, "migrate", "--print", "--dialect", "postgres", "--regions", "eu")
	require.Equal(t, statusOK, status)
	require.Contains(t, stdout, `video_id     TEXT COLLATE "C"`)
	require.NotContains(t, stdout, "LOCALITY")

	for _, address := range []string{"postgres://x@localhost/likes", "host=localhost dbname=likes user=x password=secret", "postgres://x@localhost/?dbname=likes"} {
		status, stdout, _ = invoke(t, "migrate", "--print", "--dialect", "cockroach", "--regions", "eu", "--json", "--database-url", address)
		require.Equal(t, statusOK, status)
		var printed struct {
			Statements []schema.Step `json:"statements"`
		}
		require.NoError(t, json.Unmarshal([]byte(stdout), &printed))
		require.Equal(t, `CREATE DATABASE IF NOT EXISTS "likes" PRIMARY REGION "eu" SURVIVE ZONE FAILURE`, printed.Statements[0].SQL)
	}
}

func TestTopologyFlagsThatDoNotGoTogether(t *testing.T) {
	t.Parallel()
	const db = "postgres://nobody@127.0.0.1:1/none"
	for name, tt := range map[string]struct {
		args []string
		says string
	}{
		"print for no database":         {[]string{"migrate", "--print", "--regions", "eu"}, "--dialect (or LIKEWISE_DIALECT) is missing: postgres or cockroach"},
		"a dialect that is none":        {[]string{"migrate", "--dialect", "mysql", "--database-url", db, "--regions", "eu"}, "--dialect: want postgres or cockroach"},
		"a goal that is none":           {[]string{"migrate", "--print", "--dialect", "cockroach", "--regions", "eu", "--survive", "planet"}, "--survive: want zone or region"},
		"a region of two":               {[]string{"migrate", "--print", "--dialect", "cockroach", "--regions", "eu,us", "--survive", "region"}, "--survive: the loss of a region"},
		"a goal for PostgreSQL":         {[]string{"migrate", "--print", "--dialect", "postgres", "--regions", "eu", "--survive", "zone"}, "--survive: on PostgreSQL"},
		"no action":                     {[]string{"topology", "--database-url", db}, "<action> is missing"},
		"an action that does not exist": {[]string{"topology", "show", "--database-url", db}, "want one of plan, apply"},
		"even and one by one":           {[]string{"topology", "plan", "--database-url", db, "--regions", "eu,us", "--serve", "eu=0-7"}, "--serve: leave one of them out"},
		"a region twice":                {[]string{"topology", "plan", "--database-url", db, "--regions", "eu,eu"}, `--regions: "eu" is named twice`},
		"slots beyond the last":         {[]string{"topology", "plan", "--database-url", db, "--serve", "eu=0-256"}, "--serve: want a region and its slots"},
		"slots from behind":             {[]string{"topology", "plan", "--database-url", db, "--serve", "eu=9-1"}, "--serve: want a region and its slots"},
		"slots of nobody":               {[]string{"topology", "plan", "--database-url", db, "--serve", "=0-1"}, "--serve: region \"\""},
		"no slots":                      {[]string{"topology", "plan", "--database-url", db, "--serve", "eu"}, "--serve: want a region and its slots"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			status, _, stderr := invoke(t, tt.args...)
			require.Equal(t, statusUsage, status, stderr)
			require.Contains(t, stderr, tt.says)
			requireOneLine(t, stderr)
		})
	}
}

func TestLeaveToChangeADatabaseIsNotInTheEnvironment(t *testing.T) {
	t.Setenv("LIKEWISE_YES", "true")
	t.Setenv("YES", "true")
	line, err := newCommandLine(t.Context(), streams{})
	require.NoError(t, err)
	require.NoError(t, line.parse([]string{"topology", "apply", "--database-url", "postgres://localhost/y"}))
	require.False(t, line.grammar.Topology.Yes)
}

// The roles belong to the server, so this is the one test that makes them.
func TestMigrateSaysWhichRolesItMade(t *testing.T) {
	t.Parallel()
	migrate := []string{"migrate", "--database-url", storagetest.EmptyURL(t), "--regions", "us,eu", "--roles"}
	status, stdout, stderr := invoke(t, migrate...)
	require.Equal(t, statusOK, status, stderr)
	require.Equal(t, `schema is up to date; topology epoch 1: eu, us
roles made: likewise_counts_reader, likewise_read, likewise_sweep, likewise_write. They have no password yet: give each one by ALTER ROLE likewise_counts_reader PASSWORD '…', or a certificate
`, stdout)

	status, stdout, _ = invoke(t, migrate...)
	require.Equal(t, statusOK, status)
	require.Contains(t, stdout, "no role was made")
	status, stdout, _ = invoke(t, append(migrate, "--json")...)
	require.Equal(t, statusOK, status)
	require.JSONEq(t, `{"epoch": 1, "regions": ["eu", "us"], "roles_made": []}`, stdout)
}
