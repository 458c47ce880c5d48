//go:build faults

package main

import (
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/cmd/likewise/internal/cli"
)

// R44
func TestDrainDelayFailsHealthChecksAndServesCalls(t *testing.T) {
	t.Parallel()
	f := newFixtures(t)
	n := startNode(t, f.singleNode(f.database(t, "eu"), "--drain-delay", "6s", "--drain-timeout", "1s"))
	token, err := cli.SigningFlags{}.Mint("alice", time.Hour)
	require.NoError(t, err)
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	health := func() int {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.addr+"/healthz", http.NoBody)
		require.NoError(t, err)
		resp, err := client.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		require.False(t, resp.Close, "connections stay open during the delay")
		return resp.StatusCode
	}
	require.Equal(t, http.StatusOK, health())

	began := time.Now()
	go n.stop()
	for ; time.Since(began) < 2*time.Second; <-time.After(100 * time.Millisecond) { // longer than --drain-timeout
		status, _, stderr := invoke(t, "set", "cat", "LIKE", "--addr", n.addr, "--token", token)
		require.Equal(t, cli.StatusOK, status, stderr)
	}
	require.Equal(t, http.StatusServiceUnavailable, health())
	require.Equal(t, cli.StatusOK, n.stop(), "%s", n.log)
	require.GreaterOrEqual(t, time.Since(began), 6*time.Second)
}

func TestIdleTimeoutClosesIdleConnection(t *testing.T) {
	t.Parallel()
	f := newFixtures(t)
	n := startNode(t, f.singleNode(f.database(t, "eu"), "--idle-timeout", "500ms"))
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", n.addr)
	require.NoError(t, err)
	defer conn.Close()
	began := time.Now()
	require.NoError(t, conn.SetDeadline(began.Add(20*time.Second)))
	_, err = io.WriteString(conn, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
	require.NoError(t, err)
	reply, err := io.ReadAll(conn)
	require.NoError(t, err)
	require.Contains(t, string(reply), "200 OK")
	require.GreaterOrEqual(t, time.Since(began), 500*time.Millisecond)
}
