//go:build faults

package faults

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// awaitStatus runs "likewise status" at eu-1 until its output matches all patterns, and requires the exit status.
func awaitStatus(t *testing.T, c *testcluster.Cluster, exitStatus int, patterns ...string) {
	t.Helper()
	began := time.Now()
	var output []byte
	defer func() { t.Logf("after %s:\n%s", time.Since(began), output) }()
	wait.Until(t, "status prints the expected lines", func() bool {
		cmd := exec.CommandContext(t.Context(), c.Config.Binary, "status", "--addr", c.Node("eu-1").OpsAddr())
		cmd.Env = []string{}
		var err error
		output, err = cmd.Output()
		_, exited := errors.AsType[*exec.ExitError](err)
		require.True(t, err == nil || exited, err)
		for _, pattern := range patterns {
			if !regexp.MustCompile("(?m)" + pattern).Match(output) {
				return false
			}
		}
		return cmd.ProcessState.ExitCode() == exitStatus
	})
	checkRecoveryTime(t, time.Since(began), 15*time.Second)
}

// R53: with "likewise status" alone, an operator finds each fault within 15 s.
func TestStatusNamesEachFault(t *testing.T) {
	if testing.Short() {
		t.Skip("links a second binary, and waits for gossip and for lags")
	}
	url, standby := storagetest.URL(t), storagetest.Standby(t)
	other := testcluster.Build(t, "likewise-v9", "-ldflags", "-X likewise/cmd/likewise/internal/cli.version=v9.0.0")
	link := filepath.Join(t.TempDir(), "likewise") // the binary of us-2
	require.NoError(t, os.Symlink(testcluster.Binary(t), link))
	c := testcluster.Start(t, cluster.Config{
		DatabaseURL: url,
		BinaryOf:    func(node string) string { return map[string]string{"us-2": link}[node] },
		FollowerURLOf: func(region string) string {
			return map[string]string{"us": storagetest.StandbyURL(t, standby, url)}[region]
		},
	})
	c.Command(t, "topology", "counting", "async", "--database-url", url)
	awaitStatus(t, c, 0, `\AOK`, `^counting +async,`)

	require.NoError(t, errors.Join(os.Remove(link), os.Symlink(other, link)))
	c.Node("us-2").Kill()
	require.NoError(t, c.Node("us-2").Restart(t.Context()))
	awaitStatus(t, c, 1, `^PROBLEM +us-2 runs version v9.0.0, but`)
	require.InDelta(t, 1, c.Metric(t, c.Node("us-2"), "likewise_build_info", "version=v9.0.0"), 0)

	require.NoError(t, standby.PauseReplay(t.Context()))
	c.Node("ap-2").Kill()
	storagetest.Exec(t, storagetest.Conn(t, url), "BEGIN; SELECT FROM cursors ORDER BY slot FOR UPDATE") // stops the projection
	awaitStatus(t, c, 1, `^PROBLEM +us-1, us-2: the standby's replay is paused`, `^PROBLEM +ap-2 is down`, `^PROBLEM +the projection is \d+s behind`)

	require.NoError(t, c.Node("ap-1").Signal(syscall.SIGSTOP))
	require.NoError(t, c.Node("eu-2").Signal(syscall.SIGTERM))
	awaitStatus(t, c, 1, `^PROBLEM +ap-1 (does not answer|is down)`, `^PROBLEM +region ap has no ready node`, `^\w+ +eu-2 has shut down`)
}

// R53
func TestStatusNamesDatabaseOutage(t *testing.T) {
	parallelIfShort(t)
	f := start(t, cluster.Config{})
	require.NoError(t, f.proxy.Close())
	awaitStatus(t, f.Cluster, 1, `\APROBLEM +eu-1: the database accepts no writes: send heartbeat`, `^PROBLEM +eu-1 cannot read the database`, `^node +eu-1, ready`)
}
