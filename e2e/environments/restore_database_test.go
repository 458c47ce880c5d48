//go:build environments

package environments

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/postgres"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
)

// primary is a server whose data folder a test can copy and replace.
type primary struct {
	*postgres.Server
	t     *testing.T
	dir   string              // holds the folder "data" and its copies
	owner *syscall.Credential // the server's account; nil unless the test runs as root
}

func startPrimary(t *testing.T) *primary {
	t.Helper()
	p := &primary{t: t, dir: publicTempDir(t)}
	p.start(postgres.Options{BinDir: postgres.FromEnvironment().BinDir, DataDir: p.path("data")})
	require.NoError(t, p.CreateDatabase(t.Context(), databaseName))
	if os.Geteuid() == 0 {
		var stat syscall.Stat_t
		require.NoError(t, syscall.Stat(p.path("data"), &stat))
		require.NoError(t, os.Chown(p.dir, int(stat.Uid), int(stat.Gid)))
		p.owner = &syscall.Credential{Uid: stat.Uid, Gid: stat.Gid}
	}
	return p
}

func (p *primary) path(name string) string { return filepath.Join(p.dir, name) }

func (p *primary) start(o postgres.Options) {
	o.Durability = postgres.CrashSafe
	p.Server = testcluster.StartPostgres(p.t, o)
}

func (p *primary) stop() {
	require.NoError(p.t, p.Signal(syscall.SIGINT))
	wait.Until(p.t, "the server has stopped", func() bool { return !p.Runs() })
}

func (p *primary) startStandby() *postgres.Standby {
	standby, err := p.Standby(p.t.Context(), postgres.StandbyOptions{})
	require.NoError(p.t, err)
	return standby
}

// run runs a program in p.dir under the server's account.
func (p *primary) run(program string, args ...string) {
	password, _ := parseURL(p.t, p.URL(databaseName)).User.Password()
	cmd := exec.CommandContext(p.t.Context(), program, args...)
	cmd.Dir, cmd.Env = p.dir, append(os.Environ(), "PGPASSWORD="+password, "LC_ALL=C")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.owner}
	output, err := cmd.CombinedOutput()
	require.NoError(p.t, err, "%s: %s", program, output)
}

// copyFolder stops the server, copies its data folder to the folder "backup", and starts the server again.
func (p *primary) copyFolder() {
	p.stop()
	p.run("cp", "-Rp", "data", "backup")
	require.NoError(p.t, p.Restart(p.t.Context()))
}

// restoreFolder stops the server, replaces its data folder with the folder "backup", and starts the server again. It
// keeps the old data folder under the name "lost".
func (p *primary) restoreFolder() {
	p.stop()
	p.run("mv", "data", "lost")
	p.run("mv", "backup", "data")
	require.NoError(p.t, p.Restart(p.t.Context()))
}

// promote restarts the server as a standby and promotes it to timeline 2.
func (p *primary) promote() {
	p.run("touch", "data/standby.signal")
	require.NoError(p.t, p.Restart(p.t.Context()))
	require.NoError(p.t, p.Exec(p.t.Context(), databaseName, "SELECT pg_promote()"))
	require.Equal(p.t, 2, p.timeline())
}

func (p *primary) timeline() int {
	return queryValue[int](p.t, p.URL(databaseName), "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)::INT")
}

// upgrade runs pg_upgrade and starts the new server at the old address.
func (p *primary) upgrade(newBin string) {
	oldBin := queryValue[string](p.t, p.URL(databaseName), "SELECT setting FROM pg_config WHERE name = 'BINDIR'")
	checksums := "--no-data-checksums"
	if queryValue[string](p.t, p.URL(databaseName), "SHOW data_checksums") == "on" {
		checksums = "--data-checksums"
	}
	address := parseURL(p.t, p.URL(databaseName))
	user := "--username=" + address.User.Username()
	p.run(filepath.Join(newBin, "initdb"), user, checksums, "--no-sync", "--encoding=UTF8", "--locale=C", "upgraded")
	p.stop()
	p.run(filepath.Join(newBin, "pg_upgrade"), user, "--no-sync", "--old-bindir="+oldBin, "--old-datadir=data", "--new-datadir=upgraded")
	p.run("cp", "data/likewise.password", "data/pg_hba.conf", "upgraded")
	port, err := strconv.Atoi(address.Port())
	require.NoError(p.t, err)
	p.start(postgres.Options{BinDir: newBin, DataDir: p.path("upgraded"), Port: port})
}
