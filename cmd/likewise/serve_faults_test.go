//go:build faults

package main

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
	"likewise/e2e/harness/wait"
	"likewise/storage/storagetest"
)

// R44: a write that waits for a lock does not delay the node's stop.
func TestDrainTimeoutBoundsStop(t *testing.T) {
	noDemo(t)
	url := storagetest.EmptyURL(t)
	n := startNode(t, []string{
		"serve", "--region", "eu", "--listen", "127.0.0.1:0", "--database-url", url, "--dev-secret", "--drain-timeout", "1s",
	})
	_, err := storagetest.Conn(t, url).Exec(t.Context(), "BEGIN; SELECT FROM slots FOR UPDATE")
	require.NoError(t, err)
	token, err := cli.SigningFlags{}.Mint("alice", time.Hour)
	require.NoError(t, err)
	var caller sync.WaitGroup
	caller.Go(func() {
		status, _, _ := invoke(t, "set", "cat", "LIKE", "--addr", n.addr, "--token", token)
		assert.Equal(t, cli.StatusFailed, status)
	})
	wait.Until(t, "the node logs a failed transaction", func() bool { return strings.Contains(n.log.String(), "transaction failed") })
	began := time.Now()
	require.Equal(t, cli.StatusFailed, n.stop(), "it says that it had to break off a call")
	require.Less(t, time.Since(began), cli.CallTimeout*3/4, "it does not wait for its caller's deadline")
	caller.Wait()
}
