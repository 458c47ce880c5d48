//go:build faults

package regions

import (
	"context"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
)

// The ids that were not read in time are errors; the rest is answered, in time.
func TestABatchOfReactionsEndsInTime(t *testing.T) {
	t.Parallel()
	w := startWorld(t, func(cfg *Config, _ *Deps) { cfg.Deadline = shortTimeout })
	w.likeSome()
	healed := make(chan struct{})
	t.Cleanup(func() { close(healed) }) // before the nodes stop
	w.fail("far", func(context.Context) error { <-healed; return nil })

	t.Run("by the deadline of this node", func(t *testing.T) {
		began := time.Now()
		w.requireFailed(t, "far", connect.CodeDeadlineExceeded, w.batch(t, w.videos...))
		require.Less(t, time.Since(began), 10*time.Second, "not that of the hop")
		logged := w.front.logs.FilterMessage("items of a batch failed").All()
		require.Len(t, logged, 1, "one line, whatever the number of items")
		text := page(t, w.front.url("/metrics"))
		require.Contains(t, text, `likewise_regions_batch_items_total{code="deadline_exceeded",procedure="/likewise.v1.ReactionService/BatchGetReactions"}`)
		require.Contains(t, text, `likewise_regions_forwarded_total{call="batch_get",outcome="served"} 1`)
		require.Contains(t, text, `likewise_regions_forwarded_total{call="batch_get",outcome="unknown"} 1`, "which makes the node avoided")
	})

	t.Run("by the deadline of the caller", func(t *testing.T) {
		// Only the node enforces this timeout, so a slow client still gets the reply.
		began, client := time.Now(), w.front.as(t, "alice", connect.WithInterceptors(withHeader("Connect-Timeout-Ms", "5000")))
		resp, err := client.BatchGetReactions(t.Context(), &likewisev1.BatchGetReactionsRequest{VideoIds: w.videos})
		require.NoError(t, err)
		require.Less(t, time.Since(began), 8*time.Second, "the caller's timeout is 5 s")
		w.requireFailed(t, "far", connect.CodeDeadlineExceeded, resp.GetOutcomes())
	})
}
