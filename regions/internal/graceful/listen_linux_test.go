package graceful

import (
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func tryDial(t *testing.T, addr string) error {
	t.Helper()
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	if err != nil {
		return err
	}
	return c.Close()
}

// listenAtFixedPort calls Listen with a port other than 0. It retries if another process takes the port first.
func listenAtFixedPort(t *testing.T) net.Listener {
	t.Helper()
	for {
		free, err := Listen(t.Context(), "127.0.0.1:0")
		require.NoError(t, err)
		require.NoError(t, free.Close())
		listener, err := Listen(t.Context(), free.Addr().String())
		if err == nil {
			return listener
		}
		require.ErrorIs(t, err, syscall.EADDRINUSE)
	}
}

// R44
func TestListenReservesPortButRefusesConnectionsUntilOpenIsCalled(t *testing.T) {
	t.Parallel()
	listener := listenAtFixedPort(t)
	addr := listener.Addr().String()
	_, err := new(net.ListenConfig).Listen(t.Context(), "tcp", addr)
	require.ErrorIs(t, err, syscall.EADDRINUSE)
	require.ErrorIs(t, tryDial(t, addr), syscall.ECONNREFUSED)

	require.NoError(t, New(&http.Server{ReadHeaderTimeout: time.Hour}, listener, Config{}).Open())
	s := startServer(t, listener, time.Minute)
	c := s.connect(t)
	c.send(t, "/")
	c.receive(t, http.StatusOK)
	require.NoError(t, s.http.Close())
	<-s.served //nolint:errcheck // only the end of Serve matters here
	require.ErrorIs(t, tryDial(t, addr), syscall.ECONNREFUSED)

	again, err := Listen(t.Context(), addr)
	require.NoError(t, err, "the connections of the previous process do not block the port")
	require.NoError(t, again.Close())
}

func TestListenKeepsPortThatKernelChose(t *testing.T) {
	t.Parallel()
	listener, err := Listen(t.Context(), "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	require.NoError(t, startListening(listener))
	require.NoError(t, tryDial(t, listener.Addr().String()))
}
