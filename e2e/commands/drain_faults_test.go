//go:build faults && linux

package commands

import (
	"io"
	"net"
	"net/http"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/apiclient"
	"likewise/storage/storagetest"
)

// R44
func TestDrainDelayFailsHealthChecksAndServesCalls(t *testing.T) {
	t.Parallel()
	n := startNode(t, singleNode(migratedURL(t, "eu"), "--drain-delay", "6s", "--drain-timeout", "1s"))
	client := apiclient.HTTP1(t)
	health := func() int {
		resp, err := client.Get("http://" + n.addr + "/healthz")
		require.NoError(t, err)
		defer resp.Body.Close()
		require.False(t, resp.Close, "connections stay open during the delay")
		return resp.StatusCode
	}
	require.Equal(t, http.StatusOK, health())

	began := time.Now()
	require.NoError(t, n.Signal(syscall.SIGTERM))
	for ; time.Since(began) < 2*time.Second; <-time.After(100 * time.Millisecond) { // longer than --drain-timeout
		requireOutput(t, statusOK, "", "set", "cat", "LIKE", "--addr", n.addr, "--user", "alice")
	}
	require.Equal(t, http.StatusServiceUnavailable, health())
	<-n.Done()
	require.NoError(t, n.Err())
	require.GreaterOrEqual(t, time.Since(began), 6*time.Second)
}

func TestIdleTimeoutClosesIdleConnection(t *testing.T) {
	t.Parallel()
	n := startNode(t, singleNode(migratedURL(t, "eu"), "--idle-timeout", "500ms"))

	const goAwayAfterStream1 = "\x00\x00\x08\x07\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00"
	for request, want := range map[string]string{
		"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n": "200 OK",
		http2Attack(1, complete, "GET", "/healthz"):        goAwayAfterStream1,
	} {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", n.addr)
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })

		began := time.Now()
		require.NoError(t, conn.SetDeadline(began.Add(20*time.Second)))
		_, err = io.WriteString(conn, request)
		require.NoError(t, err)

		reply, err := io.ReadAll(conn)
		require.NoError(t, err)
		require.Contains(t, string(reply), want)
		require.GreaterOrEqual(t, time.Since(began), 500*time.Millisecond)
	}
}

// R44: a write that waits for a lock does not delay the node's stop.
func TestDrainTimeoutBoundsStop(t *testing.T) {
	url := storagetest.EmptyURL(t)
	n := startNode(t, singleNode(url, "--drain-timeout", "1s"))
	storagetest.Exec(t, storagetest.Conn(t, url), "BEGIN; SELECT FROM slots FOR UPDATE")
	var caller sync.WaitGroup
	caller.Go(func() {
		status, _, _ := invoke(t, "set", "cat", "LIKE", "--addr", n.addr, "--user", "alice")
		assert.Equal(t, statusFailed, status)
	})
	awaitText(t, n.log, "transaction failed")
	began := time.Now()
	require.Equal(t, statusFailed, n.stop(), "it says that it had to break off a call")
	require.Less(t, time.Since(began), 7500*time.Millisecond, "it does not wait for its caller's deadline of 10 s")
	caller.Wait()
}
