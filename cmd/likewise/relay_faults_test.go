//go:build faults

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/storage/storagetest"
)

// R27: each relay process gets SIGKILL while the webhook holds its request. The webhook discards that request.
func TestRelayProcessKilledMissesNothing(t *testing.T) {
	t.Parallel()
	n := startNodeForChanges(t, storagetest.EmptyURL(t))
	var received logBuffer
	var untilKill atomic.Int64
	kill, killed := make(chan struct{}), make(chan struct{})
	args := relayTo(t, n, filepath.Join(t.TempDir(), "cursor"), func(body []byte) {
		if untilKill.Add(-1) == 0 {
			kill <- struct{}{}
			<-killed
			return
		}
		_, _ = received.Write(body)
	})
	start := func() (sigkill func()) {
		var log logBuffer
		process := exec.CommandContext(t.Context(), os.Args[0], args...)
		process.Env, process.Stderr = append(os.Environ(), runMainVariable+"=1"), &log
		require.NoError(t, process.Start())
		awaitText(t, &log, "relaying")
		return func() {
			require.NoError(t, process.Process.Kill())
			require.ErrorContains(t, process.Wait(), "killed")
		}
	}

	start()() // the first process only saves the cursor of --from now
	const rounds, likes = 4, 5
	for round := range rounds {
		for i := range likes {
			likeCat(t, n, fmt.Sprint("user-", round*likes+i))
		}
		untilKill.Store(int64(round + 1))
		sigkill := start()
		<-kill
		sigkill()
		killed <- struct{}{}
	}
	defer start()()
	for i := range rounds * likes {
		awaitText(t, &received, fmt.Sprintf(`"user-%d"`, i))
	}
}
