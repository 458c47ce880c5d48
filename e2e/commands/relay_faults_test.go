//go:build faults

package commands

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
)

// R27: each relay process gets SIGKILL while the webhook holds its request. The webhook discards that request.
func TestRelayProcessKilledMissesNothing(t *testing.T) {
	t.Parallel()
	var untilKill atomic.Int64
	kill, killed := make(chan struct{}), make(chan struct{})
	f := newRelayFixture(t, func(delivery) int {
		if untilKill.Add(-1) == 0 {
			kill <- struct{}{}
			<-killed
			return http.StatusServiceUnavailable
		}
		return http.StatusOK
	})

	f.start(t).Kill() // the first process only saves the cursor of --from now
	const rounds, likes = 4, 5
	for round := range rounds {
		for i := range likes {
			requireLike(t, f.node, "cat", fmt.Sprint("user-", round*likes+i))
		}
		untilKill.Store(int64(round + 1))
		relay := f.start(t)
		<-kill
		relay.Kill()
		killed <- struct{}{}
	}
	f.start(t)
	for i := range rounds * likes {
		f.await(t, fmt.Sprint("user-", i))
	}
}
