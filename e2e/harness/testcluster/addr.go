package testcluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/loopback"
)

// FreeAddr returns an unused host:port on this process's loopback address, for a program that the test starts.
func FreeAddr(tb testing.TB) string {
	tb.Helper()
	addr, err := loopback.FreeAddr(tb.Context(), loopback.Host())
	require.NoError(tb, err)
	return addr
}
