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
	"likewise/e2e/harness/wait"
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
	t.Run("restores a dump", func(t *testing.T) {
		require.NoError(t, s.exec(t.Context(), "CREATE TABLE likes AS SELECT 42 AS n"))
		archive, err := s.Dump(t.Context(), "postgres")
		require.NoError(t, err)
		require.NoError(t, s.exec(t.Context(), "DELETE FROM likes"))
		require.NoError(t, s.Restore(t.Context(), "postgres", archive))
		require.Equal(t, 42, query[int](t, s, "SELECT n FROM likes"))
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
		require.NoError(t, s.Close(t.Context()))
		require.False(t, s.Runs())
		require.NoDirExists(t, s.temp.path)
		require.Equal(t, 42, query[int](t, startServer(t, Options{DataDir: dir}), "SELECT n FROM likes"))
	})
}

func TestStandbyCatchesUpAfterCrashAndCanBePromoted(t *testing.T) {
	t.Parallel()
	// To test connections through the Unix socket, set Options.Within. This Within function enters no network
	// namespace, so the test does not need root.
	primary := startServer(t, Options{Within: func(start func() error) error { return start() }})
	require.NoError(t, primary.exec(t.Context(), "CREATE TABLE likes AS SELECT 1 AS n"))
	standby, err := primary.Standby(t.Context(), StandbyOptions{Name: `it's a \ name`})
	require.NoError(t, err)

	const countRows = "SELECT count(*) FROM likes"
	insert := func(t *testing.T) { require.NoError(t, primary.exec(t.Context(), "INSERT INTO likes VALUES (1)")) }
	awaitRows := func(t *testing.T, n int) {
		wait.Until(t, "the standby has replayed the rows", func() bool { return query[int](t, standby, countRows) == n })
	}

	t.Run("starts with the committed data and streams new data", func(t *testing.T) {
		require.Equal(t, 1, query[int](t, standby, countRows))
		insert(t)
		awaitRows(t, 2)
		require.Equal(t, standby.Name(), query[string](t, primary, "SELECT application_name FROM pg_stat_replication"))
	})
	t.Run("catches up after both servers crash", func(t *testing.T) {
		require.NoError(t, standby.Crash(t.Context()))
		insert(t)
		require.NoError(t, primary.Crash(t.Context()))
		require.NoError(t, primary.Restart(t.Context()))
		require.NoError(t, standby.Restart(t.Context()))
		awaitRows(t, 3)
	})
	t.Run("receives WAL while paused and replays it on promotion", func(t *testing.T) {
		require.NoError(t, standby.PauseReplay(t.Context()))
		insert(t)
		end := query[int64](t, primary, "SELECT pg_wal_lsn_diff(pg_current_wal_flush_lsn(), '0/0')::INT8")
		wait.Until(t, "the standby has received the row", func() bool {
			position, err := standby.Received(t.Context())
			require.NoError(t, err)
			return position >= end
		})
		require.Equal(t, 3, query[int](t, standby, countRows))
		require.NoError(t, primary.Crash(t.Context()))
		promoted, err := standby.Promote(t.Context())
		require.NoError(t, err)
		require.NoError(t, promoted.exec(t.Context(), "INSERT INTO likes VALUES (1)"))
		require.Equal(t, 5, query[int](t, promoted, countRows))
	})
	t.Run("is closed with its primary", func(t *testing.T) {
		require.NoError(t, primary.Close(t.Context()))
		require.False(t, standby.Runs())
		require.NoDirExists(t, standby.server.temp.path)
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
