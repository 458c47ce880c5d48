//go:build environments

package cluster_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
	"likewise/deploy/local/process"
	"likewise/e2e/harness/testcluster"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// parentVariable is an environment variable for TestNodeExitsWithParent. If the variable is set,
// the test binary runs no tests: it starts a node and then kills itself.
const parentVariable = "CLUSTER_TEST_PARENT"

func TestMain(m *testing.M) {
	if os.Getenv(parentVariable) == "" {
		testcluster.Main(m)
	}
	c, err := cluster.Start(context.Background(), cluster.Config{
		Binary: os.Args[1], DatabaseURL: os.Args[2], Dir: os.Args[3], Regions: []string{"eu"}, NodesPerRegion: 1,
	})
	if err != nil {
		panic(err)
	}
	fmt.Fprintln(os.Stdout, c.Nodes()[0].Pid())
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
}

func TestNodeExitsWithParent(t *testing.T) {
	t.Parallel()
	parent := exec.CommandContext(t.Context(), os.Args[0], testcluster.Binary(t), storagetest.EmptyURL(t), t.TempDir())
	parent.Env, parent.Stderr = append(os.Environ(), parentVariable+"=1"), os.Stderr
	output, err := parent.Output()
	require.ErrorContains(t, err, "killed")
	var pid int
	_, err = fmt.Sscan(string(output), &pid)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), wait.Timeout)
	defer cancel()
	require.NoError(t, process.AwaitEnd(ctx, pid))
}

func TestClusterReportsNodeLogIfStartupFails(t *testing.T) {
	t.Parallel()
	_, err := cluster.Start(t.Context(), cluster.Config{
		Binary: testcluster.Binary(t), DatabaseURL: storagetest.EmptyURL(t), Regions: []string{"eu"}, Args: []string{"--no-such-flag"},
	})
	require.ErrorIs(t, err, process.ErrExited)
	require.ErrorContains(t, err, "--no-such-flag")
}
