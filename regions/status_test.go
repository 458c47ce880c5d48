package regions

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/status"
	"likewise/storage"
)

func readPage(ctx context.Context, page http.Handler) string {
	reply := httptest.NewRecorder()
	page.ServeHTTP(reply, httptest.NewRequestWithContext(ctx, http.MethodGet, status.Path, http.NoBody))
	return reply.Body.String()
}

func TestStatusRequestsShareOneReport(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var reads atomic.Int64
		page := startNode(t, "n1", func(_ *Config, deps *Deps) {
			deps.DescribeDatabase = func(ctx context.Context) status.Database {
				if ctx.Err() == nil {
					reads.Add(1)
				}
				return status.Database{}
			}
		}).statusPage()
		disconnected, cancel := context.WithCancel(t.Context())
		cancel()
		require.Equal(t, readPage(disconnected, page), readPage(t.Context(), page))
		require.EqualValues(t, 1, reads.Load())
		<-time.After(statusMaxAge)
		readPage(t.Context(), page)
		require.EqualValues(t, 2, reads.Load())
	})
}

// R53: a lock or a revoked privilege can fail all writes, while the heartbeat succeeds.
func TestStatusNamesFailingCalls(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		n.store.BeforeSet = func(context.Context, storage.Set) error { return errors.New("broken") }
		for range 5 {
			require.NotContains(t, readPage(t.Context(), n.statusPage()), "calls keep failing")
			_, err := n.as(t, "alice").SetReaction(t.Context(), like("cat"))
			require.Error(t, err)
			<-time.After(time.Second)
		}
		require.Contains(t, readPage(t.Context(), n.statusPage()), "n1: calls keep failing")
		<-time.After(10 * time.Second)
		require.NotContains(t, readPage(t.Context(), n.statusPage()), "calls keep failing")
	})
}
