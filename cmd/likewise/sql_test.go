package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/fakecockroach"
	"likewise/storage/preflight"
	"likewise/storage/storagetest"
)

// R45: every statement, one a line.
func TestSQLListsStatements(t *testing.T) {
	t.Parallel()
	status, stdout, stderr := invoke(t, "sql", "--regions", "eu,us,ap")
	require.Equal(t, statusOK, status, stderr)
	require.Contains(t, stdout, `PRIMARY REGION "eu" REGIONS "us", "ap" SURVIVE REGION FAILURE; -- schema`)
	require.Contains(t, stdout, "WHERE home_region = 'ap' AND slot = ANY ($1::INT8[]) ORDER BY slot FOR UPDATE; -- write, lock_heads in ap")
	for line := range strings.Lines(stdout) {
		require.Regexp(t, `^[A-Za-z].*; -- [a-z]+, .*: .* Regions accessed: .*\.\n$`, line)
	}

	status, stdout, stderr = invoke(t, "sql", "--dialect", "postgres", "--regions", "eu", "--json")
	require.Equal(t, statusOK, status, stderr)
	var texts []preflight.Statement
	require.NoError(t, json.Unmarshal([]byte(stdout), &texts))
	require.NotEmpty(t, texts)
	require.NotContains(t, stdout, "LOCALITY")

	status, stdout, _ = invoke(t, "sql", "--regions", "eu,us,ap", "--survive", "zone")
	require.Equal(t, statusOK, status)
	require.Contains(t, stdout, "SURVIVE ZONE FAILURE; -- schema")

	status, stdout, _ = invoke(t, "sql", "--regions", "eu", "--database-url", "host=localhost dbname=likes")
	require.Equal(t, statusOK, status)
	require.Contains(t, stdout, `CREATE DATABASE IF NOT EXISTS "likes"`)
}

func TestSQLSaysWhatIsWrong(t *testing.T) {
	t.Parallel()
	const cluster = "postgres://root@127.0.0.1:1/likewise"
	for name, test := range map[string]struct {
		args   []string
		status int
		says   string
	}{
		"no regions":                  {[]string{"sql"}, statusUsage, "--regions: name the regions"},
		"a region twice":              {[]string{"sql", "--regions", "eu,eu"}, statusUsage, "named twice"},
		"two that survive one":        {[]string{"sql", "--regions", "eu,us", "--survive", "region"}, statusUsage, "--survive: "},
		"a goal that there is not":    {[]string{"sql", "--regions", "eu", "--survive", "planet"}, statusUsage, "--survive: want zone or region"},
		"a dialect that there is not": {[]string{"sql", "--regions", "eu", "--dialect", "oracle"}, statusUsage, "--dialect: want postgres or cockroach"},
		"a goal for PostgreSQL":       {[]string{"sql", "--regions", "eu,us,ap", "--dialect", "postgres", "--survive", "region"}, statusUsage, "--survive: on PostgreSQL"},
		"a goal of one writer's":      {[]string{"sql", "--regions", "eu", "--dialect", "postgres", "--survive", "zone"}, statusUsage, "--survive: on PostgreSQL"},
		"a dialect of a cluster":      {[]string{"sql", "--explain", "--database-url", cluster, "--dialect", "postgres"}, statusUsage, "--dialect: does not apply to --explain"},
		"its own dialect":             {[]string{"sql", "--explain", "--database-url", cluster, "--dialect", "cockroach"}, statusUsage, "--dialect: does not apply to --explain"},
		"regions of a cluster":        {[]string{"sql", "--explain", "--database-url", cluster, "--regions", "eu"}, statusUsage, "--regions: does not apply to --explain"},
		"a goal of a cluster":         {[]string{"sql", "--explain", "--database-url", cluster, "--survive", "zone"}, statusUsage, "--survive: does not apply to --explain"},
		"a URL of nothing":            {[]string{"sql", "--regions", "eu", "--database-url", "postgres://a/b/c"}, statusUsage, "--database-url: want postgres://"},
		"a checklist of nothing":      {[]string{"sql", "--explain"}, statusUsage, "--database-url"},
		"a URL that is none":          {[]string{"sql", "--explain", "--database-url", "postgres://a/b/c"}, statusUsage, "--database-url: want postgres://"},
		"a cluster that is not there": {[]string{"sql", "--explain", "--database-url", cluster}, statusCannot, "--database-url: "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			status, stdout, stderr := invoke(t, test.args...)
			require.Equal(t, test.status, status, stderr)
			require.Empty(t, stdout)
			require.Contains(t, stderr, test.says)
			requireOneLine(t, stderr)
		})
	}
}

// R42, R45: the checklist on a server that only plays CockroachDB, and whose
// plans are scripted.
func TestSQLExplain(t *testing.T) {
	noDemo(t)
	url := storagetest.EmptyURL(t)
	gateway, err := fakecockroach.New(t.Context(), url, fakecockroach.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, gateway.Close()) })
	gateway.Reply(`^SELECT gateway_region\(\)`, []string{"region"}, []string{"eu"})
	at := gateway.URL(nameOf(t, url))

	status, _, stderr := invoke(t, "sql", "--explain", "--database-url", at)
	require.Equal(t, statusCannot, status, "no schema")
	require.Contains(t, stderr, "likewise migrate")
	status, _, stderr = invoke(t, "migrate", "--regions", "eu,us,ap", "--database-url", at)
	require.Equal(t, statusOK, status, stderr)

	scriptPlans(gateway)
	status, stdout, stderr := invoke(t, "sql", "--explain", "--database-url", at)
	require.Equal(t, statusNo, status, "%s%s", stdout, stderr)
	require.Regexp(t, `ok +lock_heads +us\b`, stdout)
	require.Regexp(t, `WRONG +insert_changes +contains "constraint-check"`, stdout)
	require.Contains(t, stderr, "answers are not as they should be")
	require.NotContains(t, stdout, "SQLSTATE", "the rehearsal works where its statements do")

	status, stdout, _ = invoke(t, "sql", "--explain", "--database-url", at, "--json")
	require.Equal(t, statusNo, status)
	var findings []preflight.Finding
	require.NoError(t, json.Unmarshal([]byte(stdout), &findings))
	require.NotEmpty(t, findings)

	status, _, stderr = invoke(t, "sql", "--explain", "--database-url", url)
	require.Equal(t, statusCannot, status)
	require.Contains(t, stderr, "this is PostgreSQL")
}

// scriptPlans answers what the gateway does not play: one statement checks
// uniqueness in other regions.
func scriptPlans(gateway *fakecockroach.Server) {
	gateway.Reply(`^SHOW CLUSTER SETTING`, []string{"setting"}, []string{"2048"})
	gateway.Reply(`FROM TABLE public.slots`, []string{"target", "raw_config_sql"}, []string{"TABLE public.slots", "gc.ttlseconds = 600"})
	gateway.Reply(`FROM TABLE public.counter_shards`, []string{"target", "raw_config_sql"}, []string{"TABLE public.counter_shards", "gc.ttlseconds = 3600"})
	for _, region := range []string{"us", "ap", "eu"} {
		named := `^EXPLAIN .*home_region = '` + region + `'`
		if region == "eu" {
			gateway.Reply(`^EXPLAIN INSERT INTO public.changes`, []string{"info"}, []string{"• constraint-check"})
			named = `^EXPLAIN `
		}
		gateway.Reply(named, []string{"info"},
			[]string{"regions: eu"}, []string{"• upsert"}, []string{"└── • lookup join"}, []string{"    equality cols are key"}, []string{"    locking strength: for update"},
			[]string{"    spans: [/'" + region + "'/0]"}, []string{"    used follower read"})
	}
}
