package nodetest

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// R43: a node stops waiting for its store shortly before its caller's timeout, so that the node's error reaches the
// caller in time. Without this margin, the caller would get no reply. A client would then not know whether its write
// had committed, and a forwarding node would mark the home node as down.
func TestDeadlineReservesTimeForTheReply(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		c := startCluster(t, oneRegion)
		var left [2]time.Duration
		record := func(at *time.Duration) func(context.Context, storage.Set) error {
			return func(ctx context.Context, _ storage.Set) error {
				deadline, _ := ctx.Deadline()
				*at = time.Until(deadline)
				return context.DeadlineExceeded
			}
		}
		c.home.store.BeforeSet = record(&left[0])
		for range 2 {
			_, err := c.set(t, like("cat"))
			require.NoError(t, err, "the home node changed nothing, so another node serves the write")
		}
		require.Positive(t, left[0])
		require.LessOrEqual(t, left[0], patientHop-rpc.NetworkReserve)
		require.Contains(t, c.front.metrics(t), "likewise_regions_peers_avoided 0")

		n := startNode(t, "n1")
		n.store.BeforeSet = record(&left[1])
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err := n.as(t, "alice").SetReaction(ctx, like("cat"))
		detailOf[*likewisev1.NothingChanged](t, requireCode(t, connect.CodeDeadlineExceeded, err))
		require.LessOrEqual(t, left[1], 10*time.Second-rpc.NetworkReserve)
	})
}

// R53
func TestHealthCheckForWritesFailsWhileDatabaseIsDown(t *testing.T) {
	t.Parallel()
	var outage atomic.Int64
	n := startNode(t, "n1", func(_ *Config, deps *Deps) {
		deps.WriteFailure = func() (time.Duration, error) { return time.Duration(outage.Load()), errors.New("disk full") }
	})
	require.Equal(t, http.StatusOK, statusCode(t, n.url("/healthz/writes")))
	outage.Store(int64(12 * time.Second))
	code, text := fetchPage(t, n.url("/healthz/writes"))
	require.Equal(t, http.StatusServiceUnavailable, code)
	require.Equal(t, "the database has accepted no writes for 12s\n", text)
	require.Contains(t, page(t, n.url("/debug/status")), "no writes: disk full")
	require.Equal(t, http.StatusOK, statusCode(t, n.url("/healthz")), "the node still serves counts")
}
