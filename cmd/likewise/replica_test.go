//go:build faults

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

// R42: a node whose region has a standby answers counts from it; from the
// writer's database while the standby has stopped to replay; and from the standby
// again.
func TestANodeAnswersCountsFromItsReplica(t *testing.T) {
	noDemo(t)
	url, standby := storagetest.EmptyURL(t), storagetest.Standby(t)

	n := startNode(t, []string{
		"serve", "--region", "eu", "--name", "eu-1", "--listen", "127.0.0.1:0", "--dev-secret",
		"--database-url", url, "--replica-url", storagetest.StandbyURL(t, standby, url),
	})
	token, err := mintUser("alice", time.Hour)
	require.NoError(t, err)
	status, _, stderr := invoke(t, "set", "cat", "LIKE", "--addr", n.addr, "--token", token)
	require.Equal(t, statusOK, status, stderr)

	// Until then a side may still say honestly what was true before the like, or
	// not answer: the machine may be busy.
	requireBy := func(side string) {
		t.Helper()
		var said logBuffer
		require.Eventually(t, func() bool {
			_, stdout, stderr := invoke(t, "counts", "cat", "--addr", n.addr)
			fmt.Fprint(&said, stdout, stderr)
			return strings.Contains(stdout, "1 like, 0 dislikes") && strings.Contains(stdout, "by the "+side)
		}, 2*time.Minute, 100*time.Millisecond, "by the %s, and not %s", side, &said)
	}
	requireBy("follower")
	require.NoError(t, standby.PauseReplay(t.Context()))
	requireBy("writer")
	require.NoError(t, standby.ResumeReplay(t.Context()))
	requireBy("follower")

	require.Equal(t, statusOK, n.stop(), "%s", n.log)
}
