package regions

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/status"
)

func readPage(ctx context.Context, page http.Handler) string {
	reply := httptest.NewRecorder()
	page.ServeHTTP(reply, httptest.NewRequestWithContext(ctx, http.MethodGet, status.Path, http.NoBody))
	return reply.Body.String()
}

func TestStatusRequestsShareOneReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int64
		page := newIdleNode(t, func(_ *Config, deps *Deps) {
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
