package regions

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
)

// R43: a refusal is to arrive within the caller's own deadline, which would tell it
// nothing; and that of a node within the hop's, which would tell the caller that the
// node is dead.
func TestTimeIsKeptForTheAnswer(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	var left [2]time.Duration
	record := func(at *time.Duration) func(context.Context, storage.Set) error {
		return func(ctx context.Context, _ storage.Set) error {
			deadline, _ := ctx.Deadline()
			*at = time.Until(deadline)
			return context.DeadlineExceeded
		}
	}
	c.home.store.beforeSet = record(&left[0])
	for range 2 {
		_, err := c.set(t, like("cat"))
		require.NoError(t, err, "it says that it did nothing, and another serves")
	}
	require.Positive(t, left[0])
	require.LessOrEqual(t, left[0], longHop-answerTravels)
	require.Zero(t, c.front.router.health.count(), "it answers")

	n := startNode(t, "n1")
	n.store.beforeSet = record(&left[1])
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err := n.as(t, "alice").SetReaction(ctx, like("cat"))
	detailOf[*likewisev1.NothingChanged](t, requireCode(t, connect.CodeDeadlineExceeded, err))
	require.LessOrEqual(t, left[1], 10*time.Second-answerTravels)
}

// R53
func TestHealthSaysWhetherWritesCanBeHad(t *testing.T) {
	t.Parallel()
	var silent atomic.Int64
	n := startNode(t, "n1", func(_ *Config, deps *Deps) {
		deps.Silence = func() time.Duration { return time.Duration(silent.Load()) }
	})
	require.Equal(t, http.StatusOK, status(t, n.url("/healthz/writes")))
	silent.Store(int64(12 * time.Second))
	code, text := fetchPage(t, n.url("/healthz/writes"))
	require.Equal(t, http.StatusServiceUnavailable, code)
	require.Contains(t, text, "12s")
	require.Equal(t, http.StatusOK, status(t, n.url("/healthz")), "counts are served")
}
