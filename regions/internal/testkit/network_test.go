package testkit

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// connected runs a test in fake time with a connection from the node "client" to the node "server".
func connected(t *testing.T, test func(t *testing.T, network *Network, client, server net.Conn)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		network := NewNetwork(t)
		listener := network.Listen("server")
		client, err := network.Dialer("client")(t.Context(), "tcp", listener.Addr().String())
		require.NoError(t, err)
		server, err := listener.Accept()
		require.NoError(t, err)
		test(t, network, client, server)
	})
}

func send(t *testing.T, c net.Conn, text string) {
	t.Helper()
	_, err := io.WriteString(c, text)
	require.NoError(t, err)
}

// requireReceives reads from c until EOF, an error, or a timeout of one minute. It asserts that the text read is
// [want], and that the error is wantErr (nil for EOF).
func requireReceives(t *testing.T, c net.Conn, want string, wantErr error) {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(time.Minute)))
	got, err := io.ReadAll(c)
	require.ErrorIs(t, err, wantErr)
	require.Equal(t, want, string(got))
}

func TestNetworkDeliversAfterLatency(t *testing.T) {
	t.Parallel()
	connected(t, func(t *testing.T, network *Network, client, server net.Conn) {
		network.SetLatency(time.Second)
		began := time.Now()
		send(t, client, "hello")
		require.NoError(t, client.Close())
		requireReceives(t, server, "hello", nil)
		require.Equal(t, time.Second, time.Since(began))
	})
}

func TestNetworkStallHoldsOneDirection(t *testing.T) {
	t.Parallel()
	connected(t, func(t *testing.T, network *Network, client, server net.Conn) {
		network.SetFault("server", "client", Stall)
		send(t, client, "request")
		send(t, server, "reply")
		requireReceives(t, server, "request", os.ErrDeadlineExceeded)
		requireReceives(t, client, "", os.ErrDeadlineExceeded)
		network.SetFault("server", "client", Healthy)
		requireReceives(t, client, "reply", os.ErrDeadlineExceeded)
	})
}

func TestNetworkResetsConnectionWhenBlackHoleFaultEnds(t *testing.T) {
	t.Parallel()
	connected(t, func(t *testing.T, network *Network, client, server net.Conn) {
		network.Partition("client", "server", BlackHole)
		send(t, client, "lost")
		requireReceives(t, server, "", os.ErrDeadlineExceeded)
		began := time.Now()
		_, err := network.Dialer("client")(t.Context(), "tcp", server.LocalAddr().String())
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Equal(t, dialTimeout, time.Since(began))
		network.Partition("client", "server", Healthy)
		requireReceives(t, server, "", syscall.ECONNRESET)
	})
}

func TestNetworkRefuseFaultFailsDialsButKeepsOpenConnections(t *testing.T) {
	t.Parallel()
	connected(t, func(t *testing.T, network *Network, client, server net.Conn) {
		network.Partition("client", "server", Refuse)
		_, err := network.Dialer("client")(t.Context(), "tcp", server.LocalAddr().String())
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		send(t, client, "hello")
		requireReceives(t, server, "hello", os.ErrDeadlineExceeded)
		network.Reset("client", "server")
		requireReceives(t, client, "", syscall.ECONNRESET)
		requireReceives(t, server, "", syscall.ECONNRESET)
	})
}
