//go:build environments

package wan

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"golang.org/x/sync/errgroup"

	"likewise/e2e/harness/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const rtt = 40 * time.Millisecond

// fixture is a network with a proxy in region "eu", and an echo server in each of "eu" and "us".
type fixture struct {
	*Network
	proxyAddr, euEcho, usEcho string
}

func newFixture(t *testing.T) fixture {
	t.Helper()
	f := fixture{Network: New(Uniform(rtt)), euEcho: startEcho(t), usEcho: startEcho(t)}
	f.Place(f.euEcho, "eu")
	f.Place(f.usEcho, "us")
	url, err := f.Listen(t.Context(), "eu")
	require.NoError(t, err)
	f.proxyAddr = strings.TrimPrefix(url, "http://")
	var g errgroup.Group
	g.Go(func() error { return f.Run(t.Context()) })
	t.Cleanup(func() { require.NoError(t, g.Wait()) })
	return f
}

// startEcho starts a server that echoes one connection, and returns the server's address.
func startEcho(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_, _ = io.Copy(conn, conn)
			_ = conn.Close()
		}
	}()
	return listener.Addr().String()
}

// connect sends a CONNECT request to the proxy, and checks the status of the response.
func (f fixture) connect(t *testing.T, target string, wantStatus int) *net.TCPConn {
	t.Helper()
	conn, err := net.Dial("tcp", f.proxyAddr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(wait.Timeout)))
	fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\n\r\n", target)
	resp, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodConnect})
	require.NoError(t, err)
	require.Equal(t, wantStatus, resp.StatusCode)
	return conn.(*net.TCPConn) //nolint:forcetypeassert // the network is "tcp"
}

// requireEcho sends data and half-closes the connection. It then expects the same data back.
func requireEcho(t *testing.T, conn *net.TCPConn, data []byte) {
	t.Helper()
	go func() {
		_, _ = conn.Write(data)
		assert.NoError(t, conn.CloseWrite())
	}()
	echoed, err := io.ReadAll(conn)
	require.NoError(t, err)
	require.True(t, bytes.Equal(data, echoed), "the echo differs from the data")
}

func TestProxyDelaysDataAndKeepsOrder(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	data := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	start := time.Now()
	requireEcho(t, f.connect(t, f.usEcho, http.StatusOK), data)
	require.GreaterOrEqual(t, time.Since(start), 2*rtt, "connecting and echoing each take a round trip")
}

func TestProxyRefusesUnregisteredAndUnreachableTargets(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const closedPort = "127.0.0.1:1"
	f.connect(t, closedPort, http.StatusForbidden)
	f.Place(closedPort, "us")
	f.connect(t, closedPort, http.StatusBadGateway)
}

func TestCutLinkHoldsDataUntilItIsHealed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	conn := f.connect(t, f.usEcho, http.StatusOK)
	f.Cut("us", "eu")
	fmt.Fprint(conn, "held")
	require.NoError(t, conn.CloseWrite())
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(3*rtt)))
	_, err := conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	requireEcho(t, f.connect(t, f.euEcho, http.StatusOK), []byte("traffic within a region passes"))

	f.Heal("eu", "us")
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(wait.Timeout)))
	echoed, err := io.ReadAll(conn)
	require.NoError(t, err)
	require.Equal(t, "held", string(echoed))
}
