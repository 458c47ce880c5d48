package regions

import (
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"likewise/e2e/harness/wait"
)

// R44: who calls a node that starts is refused, which says that nobody saw the
// call. Let in, he would wait for as long as it takes to start.
func TestANodeThatStartsRefusesWhoCalls(t *testing.T) {
	t.Parallel()
	front, peers := held(t), held(t)
	other, err := listenConfig().Listen(t.Context(), "tcp", front.Addr().String())
	require.ErrorIs(t, err, syscall.EADDRINUSE, "the address is taken all the same: %v", other)
	n, err := New(Config{
		Node: "n1", Region: "here", Listener: front, Auth: AuthConfig{Secret: testSecret}, Peers: peersAt(t, peers),
	}, Deps{Store: newFakeStore(), Routes: startNode(t, "n2").routes, Clock: newFakeStore().clock})
	require.NoError(t, err)
	defer n.Close()
	require.ErrorIs(t, dialled(n.FrontAddr()), syscall.ECONNREFUSED)
	require.ErrorIs(t, dialled(n.PeerAddr()), syscall.ECONNREFUSED)

	require.NoError(t, n.Open())
	require.NoError(t, dialled(n.FrontAddr()))
	require.NoError(t, dialled(n.PeerAddr()))
}

func TestAHeldListenerServes(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) { cfg.Listener, cfg.DrainTimeout = held(t), time.Minute })
	wait.Until(t, "the node accepts connections", func() bool { return dialled(n.FrontAddr()) == nil })
	// An idle connection would delay the drain.
	_, err := n.as(t, "alice", connect.WithInterceptors(withHeader("Connection", "close"))).SetReaction(t.Context(), like("cat"))
	require.NoError(t, err)
	require.NoError(t, n.stop())
	require.ErrorIs(t, dialled(n.FrontAddr()), syscall.ECONNREFUSED)

	again, err := Listen(t.Context(), n.FrontAddr())
	require.NoError(t, err, "connections that were there do not keep the next process from it")
	require.NoError(t, again.Close())
}

// A port that the system chose stays the one that was told.
func TestAChosenPortStays(t *testing.T) {
	t.Parallel()
	l, err := Listen(t.Context(), "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	require.NoError(t, hear(l))
	require.NoError(t, dialled(l.Addr().String()))
}

// held returns a listener that holds its port and refuses connections.
func held(t *testing.T) net.Listener {
	t.Helper()
	l, err := Listen(t.Context(), closedPort(t))
	require.NoError(t, err)
	return l
}

func peersAt(t *testing.T, l net.Listener) *PeersConfig {
	t.Helper()
	cfg := newTestCA(t).peersConfig(t)
	cfg.Listener = l
	return cfg
}

func dialled(addr string) error {
	conn, err := net.DialTimeout("tcp", addr, 5*time.Second)
	if err == nil {
		_ = conn.Close()
	}
	return err
}

// stalledListener stands for an overloaded node: Accept blocks until resume is closed.
type stalledListener struct {
	*net.TCPListener
	resume chan struct{}
}

func (l stalledListener) Accept() (net.Conn, error) {
	<-l.resume
	return l.TCPListener.Accept()
}

// R44
func TestDrainAnswersCallInAcceptQueue(t *testing.T) {
	t.Parallel()
	l, err := Listen(t.Context(), "127.0.0.1:0")
	require.NoError(t, err)
	tcp, ok := l.(*net.TCPListener)
	require.True(t, ok)
	resume := make(chan struct{})
	n := startNode(t, "n1", func(cfg *Config, _ *Deps) {
		cfg.Listener, cfg.DrainTimeout = stalledListener{tcp, resume}, time.Minute
	})
	accept := sync.OnceFunc(func() { close(resume) })
	defer accept()
	conn, err := net.Dial("tcp", n.FrontAddr())
	require.NoError(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "GET /likewise.js HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
	require.NoError(t, err)

	time.AfterFunc(4*lettingIn, accept) // after closeDoor's fixed wait has ended
	require.NoError(t, n.stop())
	reply, err := io.ReadAll(conn)
	require.NoError(t, err)
	require.Contains(t, string(reply), "HTTP/1.1 200 OK")
}
