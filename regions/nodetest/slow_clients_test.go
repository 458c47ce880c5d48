package nodetest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/api"
	"likewise/regions/limits"
	"likewise/storage"
	"likewise/storage/sqlstore"
)

// The limits of a node with default settings.
const (
	uploadTimeout = 5 * time.Second
	callDeadline  = 5 * time.Second
	maxStreams    = 1000 // on one HTTP/2 connection
)

func TestSlowClientGetsTimeoutForUnfinishedBody(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		began := time.Now()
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
		require.WithinDuration(t, began.Add(3*uploadTimeout), time.Now(), time.Second)
	})
}

// unfinishedRead is a request whose body lacks the closing brace. It has a placeholder for more headers.
const unfinishedRead = "POST " + likewisev1connect.ReactionServiceGetReactionProcedure +
	" HTTP/1.1\r\nHost: x\r\n%sContent-Type: application/json\r\nContent-Length: 17\r\n\r\n" + `{"videoId":"cat"`

// finishRead completes an unfinishedRead. It returns the reply's status, or 0 if the node has closed the connection.
func finishRead(conn net.Conn) int {
	fmt.Fprint(conn, "}")
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0
	}
	return response.StatusCode
}

func TestHeaderFieldsAreLimited(t *testing.T) {
	t.Parallel()
	conn := dial(t, startNode(t, "n1").PublicAddr())
	fmt.Fprintf(conn, unfinishedRead, strings.Repeat("A:\r\n", 128))
	require.Equal(t, http.StatusBadRequest, finishRead(conn))
}

func TestSlowBodyCountsAgainstDeadline(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		n.store.BeforeGet = func(ctx context.Context) error {
			<-ctx.Done()
			return context.Cause(ctx)
		}

		began := time.Now()
		conn := dial(t, n.PublicAddr())
		fmt.Fprintf(conn, unfinishedRead, "Authorization: Bearer "+mint(t, "alice")+"\r\n")
		time.Sleep(4 * time.Second)

		require.Equal(t, http.StatusGatewayTimeout, finishRead(conn))
		require.WithinDuration(t, began.Add(callDeadline), time.Now(), time.Second)
	})
}

func TestUploadTimeoutDoesNotCancelLongCall(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		n.store.BeforeGet = func(ctx context.Context) error {
			time.Sleep(2 * uploadTimeout)
			return ctx.Err()
		}

		conn := dial(t, n.PublicAddr())
		fmt.Fprintf(conn, unfinishedRead, "Connect-Timeout-Ms: 20000\r\nAuthorization: Bearer "+mint(t, "alice")+"\r\n")
		require.Equal(t, http.StatusOK, finishRead(conn))
	})
}

// R59
func TestSlowClientsLoseTheirOldestConnections(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		conns := make([]net.Conn, 800)
		for i := range conns {
			conns[i] = dial(t, n.PublicAddr())
			fmt.Fprintf(conns[i], unfinishedRead, "")
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Second)

		requireGuard(t, finishRead(conns[0]) == 0, "the node closes the oldest connection")
		require.Equal(t, http.StatusUnauthorized, finishRead(conns[799]))
	})
}

// longLists fills every page of a user's list with the longest video ids.
type longLists struct{ api.UserData }

func (longLists) ListByUser(_ context.Context, user storage.UserID, _ sqlstore.ListEntry, limit int) ([]sqlstore.ListEntry, error) {
	video := storage.VideoID(strings.Repeat("a", storage.MaxVideoID))
	return slices.Repeat([]sqlstore.ListEntry{{Video: video, User: user, Reaction: storage.Like}}, limit), nil
}

// R59
func TestSlowClientIsChargedForUnreadPages(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"/v1/me/data", likewisev1connect.ReactionServiceExportMyDataProcedure + "?encoding=json&message={}"} {
		inFakeTime(t, func(t *testing.T) {
			n := startNode(t, "n1", func(_ *Config, deps *Deps) { deps.UserData = longLists{} })
			transport := newH2CTransport(t)
			transport.DisableCompression = true
			transport.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 1024}

			var unread io.Reader
			for range 6 {
				req := httptest.NewRequest(http.MethodGet, n.url(target), nil)
				req.Header.Set("Authorization", "Bearer "+mint(t, "alice"))
				response, err := transport.RoundTrip(req)
				require.NoError(t, err)
				t.Cleanup(func() { response.Body.Close() })
				unread = response.Body
			}
			time.Sleep(time.Second)

			_, err := io.ReadAll(unread)
			requireGuard(t, err != nil, "the node closes the connection that requested "+target)
		})
	}
}

// R59
func TestConnectionLimitAppliesOnlyToKnownClients(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"none", "127.0.0.1", ""} {
		inFakeTime(t, func(t *testing.T) {
			n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.TrustedProxies, _ = limits.ParseProxies(strings.Fields(flag)) })
			for i := range 1001 {
				conn := dial(t, n.PublicAddr())
				fmt.Fprintf(conn, unfinishedRead, "")
				require.Equal(t, flag == "none" && i == 1000, finishRead(conn) == 0, "connection %d with %q", i, flag)
			}
		})
	}
}

func TestSlowCallsOfSignedInUsersKeepTheirConnection(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		n.store.BeforeGet = func(context.Context) error {
			time.Sleep(2 * time.Second)
			return nil
		}
		transport := newH2CTransport(t)
		transport.MaxConnsPerHost = 1

		var calls sync.WaitGroup
		for i := range maxStreams {
			req := httptest.NewRequest(http.MethodGet, n.url("/v1/videos/cat/reaction"), nil)
			req.Header.Set("Authorization", "Bearer "+mint(t, storage.UserID(fmt.Sprint("user", i))))
			calls.Go(func() {
				response, err := transport.RoundTrip(req)
				if assert.NoError(t, err) {
					assert.Equal(t, http.StatusOK, response.StatusCode)
					response.Body.Close()
				}
			})
		}
		calls.Wait()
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
		require.Contains(t, n.metrics(t),
			`likewise_regions_calls_total{code="canceled",procedure="`+likewisev1connect.ReactionServiceGetReactionProcedure+"\"} 1\n")
	})
}
