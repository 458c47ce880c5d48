//go:build environments

package main

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
	"likewise/e2e/harness/fakecockroach"
	"likewise/storage/preflight"
	"likewise/storage/storagetest"
)

// R42, R45: preflight runs on an emulation of CockroachDB, whose query plans are scripted.
func TestPreflightReportsWrongPlans(t *testing.T) {
	noDemo(t)
	url := storagetest.EmptyURL(t)
	gateway, err := fakecockroach.New(t.Context(), url, fakecockroach.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, gateway.Close()) })
	gateway.Reply(`^SELECT gateway_region\(\)`, []string{"region"}, []string{"eu"})
	at := gateway.URL(storagetest.Conn(t, url).Config().Database)

	status, _, stderr := invoke(t, "preflight", "--database-url", at)
	require.Equal(t, cli.StatusFailed, status, "no schema")
	require.Contains(t, stderr, "likewise migrate")
	status, _, stderr = invoke(t, "migrate", "--regions", "eu,us,ap", "--database-url", at)
	require.Equal(t, cli.StatusOK, status, stderr)

	scriptPlans(gateway)
	status, stdout, stderr := invoke(t, "preflight", "--database-url", at)
	require.Equal(t, cli.StatusRefused, status, "%s%s", stdout, stderr)
	require.Regexp(t, `ok +lock_heads +us\b`, stdout)
	require.Regexp(t, `WRONG +insert_changes +contains "constraint-check"`, stdout)
	require.Contains(t, stderr, "checks failed")
	require.NotContains(t, stdout, "SQLSTATE", "the trial write must succeed")

	status, stdout, _ = invoke(t, "preflight", "--database-url", at, "--json")
	require.Equal(t, cli.StatusRefused, status)
	var findings []preflight.Finding
	require.NoError(t, json.Unmarshal([]byte(stdout), &findings))
	require.NotEmpty(t, findings)

	status, _, stderr = invoke(t, "preflight", "--database-url", url)
	require.Equal(t, cli.StatusFailed, status)
	require.Contains(t, stderr, "this is PostgreSQL")
}

// scriptPlans scripts the settings and query plans that the emulation lacks. One plan is wrong: it checks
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
