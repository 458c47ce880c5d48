package nodetest

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/regions"
	"likewise/regions/auth"
	"likewise/regions/internal/testkit"
)

// reservedListener returns a listener that refuses connections until Server.Open. [regions.Listen] creates such a listener
// only for a port other than 0, so reservedListener finds a free port first. It retries if another process takes that
// port.
func reservedListener(t *testing.T) net.Listener {
	t.Helper()
	for {
		free := listen(t, "n1")
		require.NoError(t, free.Close())
		listener, err := regions.Listen(t.Context(), free.Addr().String())
		if err == nil {
			return listener
		}
		require.ErrorIs(t, err, syscall.EADDRINUSE)
	}
}

// R44
func TestListenersRefuseConnectionsUntilOpen(t *testing.T) {
	t.Parallel()
	public, ops, peers := reservedListener(t), reservedListener(t), peersConfig(t, testkit.NewCA(t))
	peers.Listener = reservedListener(t)
	store, routes := testkit.NewStore(), &testkit.Routes{}
	routes.Put(t, 1)
	s, err := regions.New(
		Config{Node: "n1", Region: "here", Listener: public, OpsListener: ops, Peers: peers, Auth: auth.Config{Secret: testSecret}},
		Deps{Store: store, Routes: routes, Clock: store.Clock})
	require.NoError(t, err)
	defer s.Close()

	listeners := []net.Listener{public, ops, peers.Listener}
	for _, listener := range listeners {
		_, err := dialerOf(t)(t.Context(), "tcp", listener.Addr().String())
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	}
	require.NoError(t, s.Open())
	for _, listener := range listeners {
		dial(t, listener.Addr().String())
	}
}
