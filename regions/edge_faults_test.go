//go:build faults

package regions

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A caller who sends a body drop by drop is told, and does not hold the line.
func TestSlowBodies(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Deadline, cfg.MaxDeadline = 50*time.Millisecond, 100*time.Millisecond })
	head := " HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + mint(t, "alice") + "\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{"
	got := exchange(t, n, "POST "+setProcedure+head)
	require.Contains(t, got, "deadline_exceeded")
	require.Contains(t, got, "the body did not arrive in time")
	got = exchange(t, n, "PUT /v1/videos/cat/reaction"+head)
	require.Contains(t, got, "504")
	require.Contains(t, got, "the body did not arrive in time")

	transport := newH2CTransport(t)
	slow, end := io.Pipe()
	t.Cleanup(func() { _ = end.Close() })
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, n.url("/v1/videos/cat/reaction"), slow)
	require.NoError(t, err)
	resp, err := (&http.Client{Transport: transport}).Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusGatewayTimeout, resp.StatusCode, "over HTTP/2")
}

// A caller who does not read its answers does not hold the line either.
func TestCallersWhoDoNotRead(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Deadline, cfg.MaxDeadline = 50*time.Millisecond, 100*time.Millisecond })
	conn, err := dialerOf(t)(t.Context(), "tcp", n.FrontAddr())
	require.NoError(t, err)
	defer conn.Close()
	buffer, ok := conn.(*net.TCPConn)
	require.True(t, ok)
	require.NoError(t, buffer.SetReadBuffer(4<<10))
	const asked = 400
	_, err = io.WriteString(conn, strings.Repeat("GET /openapi.json HTTP/1.1\r\nHost: x\r\n\r\n", asked))
	require.NoError(t, err)
	eventually(t, func() bool { // the server has hung up: a write meets a reset
		_, err := io.WriteString(conn, "\r\n")
		return err != nil
	}, time.Minute, 100*time.Millisecond)
}
