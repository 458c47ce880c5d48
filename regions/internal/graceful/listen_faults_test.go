//go:build faults && linux

package graceful

import (
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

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
func TestShutdownAnswersRequestInAcceptQueue(t *testing.T) {
	t.Parallel()
	listener, err := Listen(t.Context(), "127.0.0.1:0")
	require.NoError(t, err)
	tcp, ok := listener.(*net.TCPListener)
	require.True(t, ok)
	resume := make(chan struct{})
	s := startServer(t, stalledListener{tcp, resume}, time.Minute)
	c := s.connect(t)
	c.send(t, "/")

	time.AfterFunc(4*handshakeTime, func() { close(resume) }) // after the fixed wait of Shutdown
	done := s.startShutdown(t)
	c.receive(t, http.StatusOK)
	require.NoError(t, c.Close())
	require.NoError(t, <-done)
}
