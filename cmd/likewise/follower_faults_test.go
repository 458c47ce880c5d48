//go:build faults

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// R42: the primary serves counts only while the standby's replay is paused.
func TestFollowerServesCountsUnlessStandbyLags(t *testing.T) {
	noDemo(t)
	url, standby := storagetest.EmptyURL(t), storagetest.Standby(t)

	n := startNode(t, []string{
		"serve", "--region", "eu", "--name", "eu-1", "--listen", "127.0.0.1:0", "--dev-secret",
		"--database-url", url, "--follower-url", storagetest.StandbyURL(t, standby, url),
	})
	token, err := cli.SigningFlags{}.Mint("alice", time.Hour)
	require.NoError(t, err)
	status, _, stderr := invoke(t, "set", "cat", "LIKE", "--addr", n.addr, "--token", token)
	require.Equal(t, cli.StatusOK, status, stderr)

	awaitSource := func(source string) {
		t.Helper()
		wait.Until(t, "the like is counted by the "+source, func() bool {
			_, stdout, _ := invoke(t, "counts", "cat", "--addr", n.addr)
			return strings.Contains(stdout, "1 like, 0 dislikes") && strings.Contains(stdout, "from the "+source)
		})
	}
	awaitSource("follower")
	require.NoError(t, standby.PauseReplay(t.Context()))
	awaitSource("primary")
	require.NoError(t, standby.ResumeReplay(t.Context()))
	awaitSource("follower")

	require.Equal(t, cli.StatusOK, n.stop(), "%s", n.log)
}
