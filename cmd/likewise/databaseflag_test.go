package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/sqldb"
)

func TestTheFlagOfADatabaseIsTheOneThatNamedIt(t *testing.T) {
	t.Parallel()
	c := serveCmd{
		DatabaseURL: "postgres://writer@primary:5432/likewise",
		ReadURL:     "postgres://reader@primary:5432/likewise",
		ReplicaURL:  "postgres://stale@standby:5432/likewise",
	}
	about := func(user, address string) error {
		return &sqldb.ConnectError{Reason: sqldb.ReasonNoRights, User: user, Address: address, Database: "likewise"}
	}
	require.Equal(t, "database-url", c.databaseFlag(about("writer", "primary:5432")))
	require.Equal(t, "read-url", c.databaseFlag(about("reader", "primary:5432")))
	require.Equal(t, "replica-url", c.databaseFlag(about("stale", "standby:5432")))
	require.Equal(t, "database-url", c.databaseFlag(about("nobody", "elsewhere:1")))
	require.Equal(t, "database-url", c.databaseFlag(errors.New("something else")))

	for _, address := range []string{"primary:5433", "primary:54321", "primary-copy:5432"} {
		c.ReadURL = "postgres://writer@" + address + "/likewise"
		require.Equal(t, "read-url", c.databaseFlag(about("writer", address)), address)
	}
}

// R57
func TestRemoteDatabaseWithoutSSLModeIsRefused(t *testing.T) {
	t.Setenv("PGSSLMODE", "")
	serve := "serve --region eu --dev-secret --database-url "
	for _, command := range []string{
		serve, serve + "postgres://localhost/x --read-url", serve + "postgres://localhost/x --replica-url",
		"migrate --regions eu --database-url", "topology plan --database-url", "verify --all --addr localhost:1 --database-url",
	} {
		args := strings.Fields(command)
		status, _, stderr := invoke(t, append(args, "postgres://user:secret@db.example.com/x")...)
		require.Equal(t, statusUsage, status, stderr)
		require.Contains(t, stderr, args[len(args)-1]+": without sslmode")
		require.NotContains(t, stderr, "secret")
	}
}
