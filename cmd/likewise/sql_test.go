package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/preflight"
)

// R45: every statement, one a line.
func TestSQLListsStatements(t *testing.T) {
	t.Parallel()
	status, stdout, stderr := invoke(t, "sql", "--regions", "eu,us,ap")
	require.Equal(t, statusOK, status, stderr)
	require.Contains(t, stdout, `PRIMARY REGION "eu" REGIONS "us", "ap" SURVIVE REGION FAILURE; -- schema`)
	require.Contains(t, stdout, "WHERE home_region = 'ap' AND slot = ANY ($1::INT8[]) ORDER BY slot FOR UPDATE; -- write, lock_heads in ap")
	for line := range strings.Lines(stdout) {
		require.Regexp(t, `^\(?[A-Za-z].*; -- [a-z]+, .*: .* Regions accessed: .*\.\n$`, line)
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
