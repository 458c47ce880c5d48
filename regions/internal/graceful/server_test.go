package graceful

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions/internal/testkit"
)

const (
	testTimeout       = 10 * time.Second
	testFinalResponse = "HTTP/1.1 408 Request Timeout\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"
)

// testServer counts its requests. A request for the path "/hang" blocks until its connection closes.
type testServer struct {
	*Server
	dial     func(ctx context.Context, network, addr string) (net.Conn, error)
	requests atomic.Int64
	served   chan error
}

func startServer(t *testing.T, listener net.Listener, timeout time.Duration) *testServer {
	t.Helper()
	s := &testServer{dial: new(net.Dialer).DialContext, served: make(chan error, 1)}
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		if r.URL.Path == "/hang" {
			<-r.Context().Done()
		}
	})
	s.Server = New(&http.Server{Handler: handler, ReadHeaderTimeout: time.Hour}, listener,
		Config{Timeout: timeout, FinalResponse: []byte(testFinalResponse)})
	go func() { s.served <- s.Serve() }()
	return s
}

// inFakeTime runs a test with a server on an in-memory network.
func inFakeTime(t *testing.T, test func(*testing.T, *testServer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork(t)
		s := startServer(t, network.Listen("server"), testTimeout)
		s.dial = network.Dialer("client")
		test(t, s)
	})
}

func (s *testServer) startShutdown(t *testing.T) <-chan error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- s.Shutdown(t.Context()) }()
	return done
}

// client is one HTTP/1.1 connection.
type client struct {
	net.Conn
	replies *bufio.Reader
}

func (s *testServer) connect(t *testing.T) client {
	t.Helper()
	c, err := s.dial(t.Context(), "tcp", s.listener.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return client{c, bufio.NewReader(c)}
}

func (c client) send(t *testing.T, path string) {
	t.Helper()
	_, err := io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: localhost\r\n\r\n")
	require.NoError(t, err)
}

// receive reads a response with the wanted status, and reports whether the response ends the connection.
func (c client) receive(t *testing.T, wantStatus int) (isLast bool) {
	t.Helper()
	response, err := http.ReadResponse(c.replies, nil)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, wantStatus, response.StatusCode)
	return response.Close
}

// R44
func TestShutdownServesOneMoreRequestOnKeepAliveConnection(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T, s *testServer) {
		c := s.connect(t)
		c.send(t, "/")
		require.False(t, c.receive(t, http.StatusOK))

		began, done := time.Now(), s.startShutdown(t)
		time.Sleep(time.Second)
		_, err := s.dial(t.Context(), "tcp", s.listener.Addr().String())
		require.Error(t, err, "a new client is refused")
		c.send(t, "/")
		require.True(t, c.receive(t, http.StatusOK))
		require.NoError(t, <-done)
		require.NoError(t, <-s.served)
		require.LessOrEqual(t, time.Since(began), time.Second+pollInterval, "Shutdown ends with the last connection")
	})
}

// R44
func TestShutdownGives408ToRequestSentWhileIdleConnectionCloses(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T, s *testServer) {
		c := s.connect(t)
		c.send(t, "/")
		c.receive(t, http.StatusOK)

		done := s.startShutdown(t)
		_, err := c.replies.Peek(1) // the server has sent the final response, but the client has not read it
		require.NoError(t, err)
		c.send(t, "/")
		c.receive(t, http.StatusRequestTimeout)
		_, err = c.replies.ReadByte()
		require.ErrorIs(t, err, io.EOF)
		require.NoError(t, <-done)
		require.EqualValues(t, 1, s.requests.Load(), "the second request was not processed")
	})
}

// http.Server.Shutdown waits 5 s before it closes a connection on which the client has never sent a request.
// This package's Shutdown must close such a connection sooner.
func TestShutdownClosesUnusedConnection(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T, s *testServer) {
		s.connect(t)
		began := time.Now()
		require.NoError(t, s.Shutdown(t.Context()))
		require.Less(t, time.Since(began), 4*time.Second)
	})
}

func TestShutdownAbortsRequestsAfterTimeout(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T, s *testServer) {
		c := s.connect(t)
		c.send(t, "/hang")
		began := time.Now()
		require.ErrorIs(t, s.Shutdown(t.Context()), ErrTimeout)
		require.Equal(t, testTimeout, time.Since(began))
		_, err := c.replies.ReadByte()
		require.ErrorIs(t, err, io.EOF)
	})
}

func TestServeReportsFailedListener(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T, s *testServer) {
		require.NoError(t, s.listener.Close())
		require.ErrorIs(t, <-s.served, net.ErrClosed)
		require.NoError(t, s.Shutdown(t.Context()))
	})
}
