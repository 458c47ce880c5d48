package inflight

import (
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/regions/limits"
)

// remoteConn is a connection that has only an address.
type remoteConn struct {
	net.Conn
	ip net.IP
}

func (c remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.ip} }
func (remoteConn) Close() error           { return nil }

func TestBudgetEvictsProxyOnlyBeyondItsShare(t *testing.T) {
	t.Parallel()
	budget := New(limits.Proxies{netip.MustParsePrefix("10.0.0.0/8")}, nil)
	hold := func(ip net.IP, bytes int) *conn {
		socket := remoteConn{ip: ip}
		c := &conn{Conn: socket, socket: socket, budget: budget}
		require.True(t, budget.admit(c))
		c.set(&c.pending, bytes)
		return c
	}

	proxy := hold(net.IPv4(10, 0, 0, 1), requestBytes)
	for i := range byte(nodeBytes/networkBytes + 1) {
		hold(net.IPv4(192, 0, 2, i), networkBytes)
	}
	require.False(t, proxy.closed)
	require.LessOrEqual(t, budget.held, nodeBytes)

	proxy.set(&proxy.pending, proxiesBytes+1)
	require.True(t, proxy.closed)
}

func TestLongTLSHandshakeClosesConnection(t *testing.T) {
	t.Parallel()
	client, server := net.Pipe()
	defer client.Close()

	c := &conn{socket: server, budget: New(nil, nil)}
	c.Conn = tls.Server(tlsMeter{server, c}, &tls.Config{})
	require.True(t, c.budget.admit(c))

	long := &tls.Config{ServerName: "localhost", NextProtos: slices.Repeat([]string{"a"}, maxHandshakeBytes/2)}
	go func() { _ = tls.Client(client, long).HandshakeContext(t.Context()) }()

	_, err := c.Read(make([]byte, 1))
	require.ErrorIs(t, err, net.ErrClosed)
}

func TestLongWriteQueueStaysCharged(t *testing.T) {
	t.Parallel()
	const pingFrame = 6
	c := &conn{Conn: remoteConn{}, budget: New(nil, nil)}
	require.True(t, c.budget.admit(c))

	c.writing.Store(true)
	for range 1000 {
		c.chargeFrame(pingFrame, 8)
	}
	c.set(&c.queued, 0)

	require.Positive(t, c.held)
}

func TestLingeringConnectionsAreLimited(t *testing.T) {
	t.Parallel()
	budget := New(nil, nil)

	for lingering := range maxLingering + 1 {
		client, server := net.Pipe()
		t.Cleanup(func() { client.Close() })
		go func() {
			_, _ = io.WriteString(client, preface+"\x00")
			_, _ = io.Copy(io.Discard, client)
		}()

		c := &conn{Conn: server, socket: server, budget: budget}
		require.True(t, budget.admit(c))
		_, err := c.Read(make([]byte, 100))
		require.Equal(t, lingering == maxLingering, err != nil)

		for part := range slices.Chunk(goAwayFrame(0), 5) {
			_, _ = c.Write(part)
		}
	}
	require.True(t, budget.UnderPressure())
}
