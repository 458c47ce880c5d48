//go:build faults

package regions

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// R44: whoever goes elsewhere when a connection is refused, sees no call fail
// when a node leaves, whatever it speaks and however it keeps its connections.
func TestANodeLeavesWithoutAFailedCall(t *testing.T) {
	t.Parallel()
	var failed []error
	for round := 0; round < 3 && len(failed) == 0; round++ {
		failed = leaveUnderCalls(t, round)
	}
	requireGuard(t, len(failed) == 0, fmt.Sprintf("no call fails: %v", errors.Join(failed...)))
}

// leaveUnderCalls stops a node while it is called in many ways, and returns the
// calls that failed after they had been sent.
func leaveUnderCalls(t *testing.T, round int) (failed []error) {
	t.Helper()
	n := startNode(t, fmt.Sprint("n", round), func(cfg *Config, _ *Deps) { cfg.DrainTimeout = 5 * time.Second })
	var (
		mu      sync.Mutex
		calling sync.WaitGroup
		served  atomic.Int64
	)
	ctx, end := context.WithCancel(t.Context())
	for _, c := range callers(t, n) {
		calling.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				sent, err := c.call(ctx, i)
				switch {
				case err == nil:
					served.Add(1)
				case !sent:
					return
				case ctx.Err() == nil:
					mu.Lock()
					failed = append(failed, fmt.Errorf("%s: %w", c.name, err))
					mu.Unlock()
				}
			}
		})
	}
	eventually(t, func() bool { return served.Load() > 300 }, 60*time.Second, time.Millisecond)
	require.NoError(t, n.stop())
	end()
	calling.Wait()
	return failed
}
