//go:build faults

package commands

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	"likewise/storage/storagetest"
)

// R27: each relay process gets SIGKILL while the webhook holds its request. The webhook discards that request.
func TestRelayProcessKilledMissesNothing(t *testing.T) {
	t.Parallel()
	n := startNodeForChanges(t, storagetest.EmptyURL(t))
	received := newLogFile(t)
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
		relay := startCommand(t, args...)
		awaitText(t, relay.log, "relaying")
		return relay.Kill
	}

	start()() // the first process only saves the cursor of --from now
	const rounds, likes = 4, 5
	for round := range rounds {
		for i := range likes {
			requireLike(t, n, "cat", fmt.Sprint("user-", round*likes+i))
		}
		untilKill.Store(int64(round + 1))
		sigkill := start()
		<-kill
		sigkill()
		killed <- struct{}{}
	}
	defer start()()
	for i := range rounds * likes {
		awaitText(t, received, fmt.Sprintf(`"user-%d"`, i))
	}
}
