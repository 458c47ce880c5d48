//go:build environments

package postgres

import (
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/deploy/local/loopback"
	"likewise/deploy/local/process"
)

func TestServerAppliesOptionsAndManagesDatabases(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(publicTempDir(t), "new", "data")
	s := startServer(t, Options{DataDir: dir, Settings: map[string]string{"deadlock_timeout": "77ms"}})

	t.Run("listens on loopback and requires its password", func(t *testing.T) {
		require.Equal(t, loopback.Host(), query[string](t, s, "SHOW listen_addresses"))
		require.Equal(t, "127.0.0.1", query[string](t, s, "SELECT host(inet_client_addr())"))
		wrong := *s.url
		wrong.User = url.UserPassword(superuser, "guess")
		require.ErrorContains(t, execAt(t.Context(), wrong.String(), "SELECT 1"), "password authentication failed")
	})
	t.Run("applies Settings, Set and Reset", func(t *testing.T) {
		require.Equal(t, "77ms", query[string](t, s, "SHOW deadlock_timeout"))
		require.NoError(t, s.Set(t.Context(), "default_transaction_read_only", "on"))
		require.Equal(t, "on", query[string](t, s, "SHOW default_transaction_read_only"))
		require.NoError(t, s.Reset(t.Context(), "default_transaction_read_only"))
		require.Equal(t, "off", query[string](t, s, "SHOW default_transaction_read_only"))
	})
	t.Run("creates a database concurrently and drops it while in use", func(t *testing.T) {
		const name = `odd "name"`
		var g errgroup.Group
		for range 3 {
			g.Go(func() error { return s.CreateDatabase(t.Context(), name) })
		}
		require.NoError(t, g.Wait())
		require.NoError(t, withConn(t.Context(), s.URL(name), func(*pgx.Conn) error { return s.DropDatabase(t.Context(), name) }))
	})
	t.Run("never stops an external server", func(t *testing.T) {
		external, err := Start(t.Context(), Options{URL: s.URL("postgres")})
		require.NoError(t, err)
		require.Regexp(t, `^PostgreSQL \S+ at [\d.]+:\d+$`, external.Describe())
		require.ErrorIs(t, external.Crash(t.Context()), errExternal)
		require.NoError(t, external.Close(t.Context()))
		require.True(t, s.Runs())
	})
	t.Run("shows the log if the start fails", func(t *testing.T) {
		_, err := Start(t.Context(), Options{DataDir: dir, BinDir: s.programs.dir})
		require.ErrorIs(t, err, process.ErrExited)
		require.ErrorContains(t, err, "postmaster.pid")
	})
	t.Run("keeps DataDir for the next run", func(t *testing.T) {
		require.NoError(t, s.exec(t.Context(), "CREATE TABLE likes AS SELECT 42 AS n"))
		require.NoError(t, s.Close(t.Context()))
		require.False(t, s.Runs())
		require.NoDirExists(t, s.temp.path)
		require.Equal(t, 42, query[int](t, startServer(t, Options{DataDir: dir}), "SELECT n FROM likes"))
	})
}

func TestStartRejectsDataFolderWithUnrelatedFiles(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{"letter.txt": "something other than", "PG_VERSION": "not made by likewise"} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte("15\n"), 0o600))
		_, err := Start(t.Context(), Options{DataDir: dir})
		require.ErrorContains(t, err, want)
	}
}

func TestPermissionErrorSaysWhichFolderIsInaccessible(t *testing.T) {
	t.Parallel()
	private := filepath.Join(publicTempDir(t), "private")
	require.NoError(t, os.Mkdir(private, 0o700))
	other := account{name: "other", credential: &syscall.Credential{Uid: 4242, Gid: 4242}}
	require.ErrorContains(t, other.checkAccess(filepath.Join(private, "data")), "chmod o+x "+private)
}
