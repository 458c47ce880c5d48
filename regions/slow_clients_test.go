package regions

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
)

func TestSlowClientGetsTimeoutForUnfinishedBody(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		requireTimeout := func(response *http.Response, err error) {
			require.NoError(t, err)
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			require.NoError(t, err)
			require.Equal(t, http.StatusGatewayTimeout, response.StatusCode)
			require.Contains(t, string(body), "deadline_exceeded")
			require.Contains(t, string(body), "the body did not arrive in time")
		}
		for _, target := range []string{"POST " + likewisev1connect.ReactionServiceSetReactionProcedure, "PUT /v1/videos/cat/reaction"} {
			conn := dial(t, n.PublicAddr())
			_, err := io.WriteString(conn, target+" HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer "+mint(t, "alice")+
				"\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{")
			require.NoError(t, err)
			requireTimeout(http.ReadResponse(bufio.NewReader(conn), nil))
		}

		body, bodyWriter := io.Pipe()
		defer func() { _ = bodyWriter.Close() }()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, n.url("/v1/videos/cat/reaction"), body)
		require.NoError(t, err)
		requireTimeout(newH2CTransport(t).RoundTrip(req))
	})
}

func TestSlowClientThatReadsNothingIsDisconnected(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		const requests = 400 // the replies exceed the connection's buffer
		n := startNode(t, "n1")
		conn := dial(t, n.PublicAddr())
		_, err := io.WriteString(conn, strings.Repeat("GET /openapi.json HTTP/1.1\r\nHost: x\r\n\r\n", requests))
		require.NoError(t, err)
		time.Sleep(2 * time.Minute)

		require.NoError(t, conn.SetReadDeadline(time.Now().Add(time.Second)))
		received, err := io.ReadAll(conn)
		require.NoError(t, err, "the node has closed the connection")
		require.Less(t, strings.Count(string(received), "HTTP/1.1 200 OK"), requests)
	})
}

func TestSlowCallThatClientCancelsIsCountedAsCanceled(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		n.store.BeforeGet = func(ctx context.Context) error {
			cancel()
			<-ctx.Done()
			return context.Cause(ctx)
		}
		_, err := n.as(t, "alice").GetReaction(ctx, &likewisev1.GetReactionRequest{VideoId: "cat"})
		requireOnlyCode(t, connect.CodeCanceled, err)
		synctest.Wait()
		require.Contains(t, page(t, n.url("/metrics")),
			`likewise_regions_calls_total{code="canceled",procedure="`+likewisev1connect.ReactionServiceGetReactionProcedure+"\"} 1\n")
	})
}
