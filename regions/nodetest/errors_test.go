package nodetest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zapcore"

	"likewise/storage"
)

var errDriver = errors.New(`FATAL: password authentication failed for user "likewise" at 10.0.0.1 (SQLSTATE 28P01)`)

func TestFailedCallIsLoggedOnceWithItsCause(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	n.store.BeforeSet = func(context.Context, storage.Set) error { return &storage.UnavailableError{Cause: errDriver} }
	_, err := n.as(t, "alice").SetReaction(t.Context(), like("cat"))
	requireOnlyCode(t, connect.CodeUnavailable, err)
	logged := n.logs.FilterMessage("call failed").All()
	require.Len(t, logged, 1)
	require.Contains(t, logged[0].ContextMap()["error"], "SQLSTATE 28P01")
}

// R54: rejecting a call for overload costs no more than serving it. The error has a Content-Length,
// the connection stays open, and the log line has the debug level.
func TestOverloadErrorIsCheap(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1")
	n.store.BeforeSet = func(context.Context, storage.Set) error {
		return &storage.OverloadedError{RetryAfter: 1500 * time.Millisecond}
	}
	conn, err := dialerOf(t)(t.Context(), "tcp", n.PublicAddr())
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(20*time.Second)))
	replies, token := bufio.NewReader(conn), mint(t, "alice")
	const calls = 2
	for range calls {
		const body = `{"videoId":"cat","reaction":"LIKE"}`
		_, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
			setProcedure, token, len(body), body)
		require.NoError(t, err)
		resp, err := http.ReadResponse(replies, nil)
		require.NoError(t, err)
		reply, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, http.StatusTooManyRequests, resp.StatusCode, "%s", reply)
		require.Equal(t, "2", resp.Header.Get("Retry-After"))
		require.EqualValues(t, len(reply), resp.ContentLength, "the reply is not chunked")
	}
	logged := n.logs.FilterMessage("call failed").All()
	require.Len(t, logged, calls)
	for _, entry := range logged {
		require.Equal(t, zapcore.DebugLevel, entry.Level)
	}
}
