package testcluster

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/loopback"
	"likewise/deploy/local/postgres"
)

// FreeAddr returns an unused host:port on this process's loopback address, for a program that the test starts.
func FreeAddr(tb testing.TB) string {
	tb.Helper()
	addr, err := loopback.FreeAddr(tb.Context(), loopback.Host())
	require.NoError(tb, err)
	return addr
}

// StartPostgres starts a PostgreSQL server for one test, and stops the server when the test ends.
func StartPostgres(tb testing.TB, options postgres.Options) *postgres.Server {
	tb.Helper()
	server, err := postgres.Start(tb.Context(), options)
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, server.Close(context.WithoutCancel(tb.Context()))) })
	return server
}
