//go:build environments || faults

package postgres

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func startServer(t *testing.T, o Options) *Server {
	t.Helper()
	o.BinDir, o.Durability = FromEnvironment().BinDir, CrashSafe
	s, err := Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close(context.WithoutCancel(t.Context()))) })
	return s
}

// query returns one value from the default database of a server.
func query[T any](t *testing.T, s *Server, sql string) T {
	t.Helper()
	value, err := queryValue[T](t.Context(), s.URL("postgres"), sql)
	require.NoError(t, err)
	return value
}

// publicTempDir is like t.TempDir, but every account can enter and write to the folder.
func publicTempDir(t *testing.T) string {
	t.Helper()
	temp, err := newTempDir(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, temp.remove()) })
	dir := filepath.Join(temp.path, "public")
	require.NoError(t, os.Mkdir(dir, 0o777))
	require.NoError(t, os.Chmod(dir, 0o777))
	return dir
}
