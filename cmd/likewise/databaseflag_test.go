package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
)

// R57
func TestRemoteDatabaseWithoutSSLModeIsRefused(t *testing.T) {
	t.Setenv("PGSSLMODE", "")
	serve := "serve --region eu --dev-secret --database-url "
	for _, command := range []string{
		serve, serve + "postgres://localhost/x --follower-url",
		"migrate --regions eu --database-url", "topology plan --database-url", "verify --all --addr localhost:1 --database-url",
	} {
		args := strings.Fields(command)
		status, _, stderr := invoke(t, append(args, "postgres://user:secret@db.example.com/x")...)
		require.Equal(t, cli.StatusUsage, status, stderr)
		require.Contains(t, stderr, args[len(args)-1]+": without sslmode")
		require.NotContains(t, stderr, "secret")
	}
}
