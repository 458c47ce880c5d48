package pgsession

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// unresponsiveServer returns the address of a server that accepts connections and never replies.
func unresponsiveServer(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return l.Addr().String() // the kernel completes the handshake without Accept
}

func TestCloseTimeoutLimitsTimedOutConnection(t *testing.T) {
	t.Parallel()
	w := &netDialer{}
	conn, err := w.dial(t.Context(), "tcp", unresponsiveServer(t))
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	require.NoError(t, conn.SetDeadline(time.Now().Add(-time.Second))) // as pgx does when a context ends
	_, err = conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)

	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Hour))) // pgx extends the deadline when it closes the connection
	_, err = io.Copy(io.Discard, conn)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.NoError(t, conn.SetDeadline(time.Time{}))
	_, err = conn.Write([]byte("x"))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded, "clearing the deadline does not lift the close timeout")
}

func TestCancelRequestTimesOut(t *testing.T) {
	t.Parallel()
	w := &netDialer{allowCancel: true}
	w.connected.Store(true)
	conn, err := w.dial(t.Context(), "tcp", unresponsiveServer(t))
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	_, err = conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
}

// A commit that waits for standbys must not be cancelled: it would become visible before it
// is replicated.
func TestWriteConnectionSendsNoCancelRequest(t *testing.T) {
	t.Parallel()
	w := &netDialer{}
	w.connected.Store(true)
	_, err := w.dial(t.Context(), "tcp", unresponsiveServer(t))
	require.ErrorIs(t, err, errNoCancel)
}

// pgx also sends a cancel request after a connection attempt times out.
func TestCancelAfterConnectTimeoutBypassesLoginLimit(t *testing.T) {
	t.Parallel()
	logins := make(chan struct{}, 1)
	w := &netDialer{connectTimeout: 3 * time.Second, allowCancel: true, logins: logins}
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second) // the timeout that pgx uses for a cancel request
	defer cancel()
	conn, err := w.dial(ctx, "tcp", unresponsiveServer(t))
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	require.Empty(t, logins)
	_, err = conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded, "the close timeout applies")
}

// Concurrent logins are limited, so that nodes do not overload a database that has just recovered.
func TestConcurrentLoginsAreLimited(t *testing.T) {
	t.Parallel()
	logins := make(chan struct{}, 1)
	addr := unresponsiveServer(t)
	w := &netDialer{connectTimeout: time.Minute, logins: logins}
	first, err := w.dial(t.Context(), "tcp", addr)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err = w.dial(ctx, "tcp", addr)
	require.ErrorIs(t, err, errLoginWait)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NoError(t, first.Close(), "close before the login completes")
	_ = first.Close()
	second, err := w.dial(t.Context(), "tcp", addr)
	require.NoError(t, err)
	defer func() { _ = second.Close() }()
	second.release() // the login has completed
	third, err := w.dial(t.Context(), "tcp", addr)
	require.NoError(t, err)
	require.NoError(t, third.Close())
	require.Empty(t, logins)
	_, err = w.dial(t.Context(), "tcp", "127.0.0.1:1")
	require.Error(t, err)
	require.Empty(t, logins, "a refused connection releases its login permit")
}

// While pgx connects to one host, it may dial a second connection to send a cancel request
// to another host.
func TestReleaseLoginAffectsOnlyGivenConnection(t *testing.T) {
	t.Parallel()
	logins := make(chan struct{}, 2)
	addr := unresponsiveServer(t)
	w := &netDialer{logins: logins}
	established, err := w.dial(t.Context(), "tcp", addr)
	require.NoError(t, err)
	defer func() { _ = established.Close() }()
	cancelConn, err := w.dial(t.Context(), "tcp", addr)
	require.NoError(t, err)
	releaseLogin(tls.Client(established, &tls.Config{MinVersion: tls.VersionTLS13}))
	require.Len(t, logins, 1, "only the established connection releases its login permit")
	require.NoError(t, cancelConn.Close())
	require.Empty(t, logins)
	releaseLogin(established) // a second release does nothing
}

func TestDialerMapsAddressToHostname(t *testing.T) {
	t.Parallel()
	var w netDialer
	w.hostnames = map[string]string{"192.0.2.7": "db"}
	require.Equal(t, "db:5432", w.nameOf("192.0.2.7:5432"))
	require.Equal(t, "192.0.2.8:5432", w.nameOf("192.0.2.8:5432"), "an address without a hostname is unchanged")
}
