package nodetest

import (
	"context"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likewise/regions"
	"likewise/regions/internal/testkit"
)

// clientHost is the name under which the clients of a test use the in-memory network.
const clientHost = "client"

// networks maps the *testing.T of each running inFakeTime to its *testkit.Network.
var networks sync.Map

// inFakeTime runs a test under testing/synctest. The nodes and clients that the test creates
// with t share an in-memory network. The test must not call t.Run or t.Parallel.
func inFakeTime(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// synctest stops the fake clock after the last cleanup, and a goroutine that still waits for a timer would
		// then never end. This cleanup runs last, and advances the clock by an hour so that such timers fire.
		t.Cleanup(func() { time.Sleep(time.Hour) })
		networks.Store(t, testkit.NewNetwork(t))
		t.Cleanup(func() { networks.Delete(t) })
		test(t)
	})
}

// networkOf returns the test's in-memory network, or nil if the test uses real sockets.
func networkOf(t *testing.T) *testkit.Network {
	t.Helper()
	found, _ := networks.Load(t)
	network, _ := found.(*testkit.Network)
	return network
}

// useNetwork connects a node to the in-memory network. It keeps the listeners that cfg already has.
func useNetwork(cfg *Config, network *testkit.Network) {
	if cfg.Listener == nil {
		cfg.Listener = network.Listen(cfg.Node)
	}
	if cfg.Peers == nil {
		return
	}
	if cfg.Peers.Listener == nil {
		cfg.Peers.Listener = network.Listen(cfg.Node)
	}
	cfg.Peers.Dial = network.Dialer(cfg.Node)
}

// listen returns a listener at an unused address of the test's network.
func listen(t *testing.T, node string) net.Listener {
	t.Helper()
	if network := networkOf(t); network != nil {
		return network.Listen(node)
	}
	l, err := regions.Listen(t.Context(), "127.0.0.1:0")
	require.NoError(t, err)
	return l
}

// dialerOf returns the function with which the test's clients connect: over the in-memory network inside [inFakeTime],
// and over real sockets elsewhere.
func dialerOf(t *testing.T) func(ctx context.Context, network, addr string) (net.Conn, error) {
	t.Helper()
	if network := networkOf(t); network != nil {
		return network.Dialer(clientHost)
	}
	return new(net.Dialer).DialContext
}

// dial opens a connection that is closed when the test ends.
func dial(t *testing.T, addr string) net.Conn {
	t.Helper()
	conn, err := dialerOf(t)(t.Context(), "tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// newTransport returns an HTTP/1.1 transport whose idle connections are closed when the test ends.
func newTransport(t *testing.T) *http.Transport {
	t.Helper()
	transport := &http.Transport{DialContext: dialerOf(t)}
	t.Cleanup(transport.CloseIdleConnections)
	return transport
}

// newH2CTransport is newTransport for HTTP/2 without TLS.
func newH2CTransport(t *testing.T) *http.Transport {
	t.Helper()
	transport := newTransport(t)
	transport.Protocols = new(http.Protocols)
	transport.Protocols.SetUnencryptedHTTP2(true)
	return transport
}
