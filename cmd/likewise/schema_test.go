package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

// requireOutput runs a command and checks its exit status and its output.
func requireOutput(t *testing.T, wantStatus int, pattern string, args ...string) {
	t.Helper()
	status, stdout, stderr := invoke(t, args...)
	require.Equal(t, wantStatus, status, stderr)
	require.Regexp(t, pattern, stdout+stderr)
}

// R47
func TestMigrateAsSchemaOwnerNeedsNoRightOnDatabase(t *testing.T) {
	t.Parallel()
	address := role(t, "schema_owner", storagetest.EmptyURL(t), "CREATE SCHEMA likes AUTHORIZATION schema_owner")
	requireOutput(t, statusOK, "up to date", "migrate", "--database-url", address, "--regions", "eu", "--schema", "likes")
}

// R47
func TestSchemaFlagQualifiesAllStatementsAndRefusesUnsafeNames(t *testing.T) {
	t.Parallel()
	for _, dialect := range []string{"postgres", "cockroach"} {
		status, stdout, stderr := invoke(t, "sql", "--dialect", dialect, "--regions", "eu,us,ap", "--schema", "likes")
		require.Equal(t, statusOK, status, stderr)
		require.Contains(t, stdout, `FROM "likes".slots`)
		require.NotContains(t, strings.NewReplacer("TO public", "", "public.crdb_internal_region", "").Replace(stdout), "public")
	}
	for _, name := range []string{"a'b", `a"b`, "a.b", "Likes", "pg_temp", strings.Repeat("a", 64)} {
		requireOutput(t, statusUsage, "--schema", "sql", "--regions", "eu", "--schema", name)
	}
}
