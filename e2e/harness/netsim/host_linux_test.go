package netsim_test

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likewise/e2e/harness/netsim"
)

// patience is how long tests wait for what must happen.
const patience = 20 * time.Second

func at(host string, service netsim.Service) netip.AddrPort {
	return netip.AddrPortFrom(network.Addr(host), service.Port())
}

// listenTCP serves echo on a host.
func listenTCP(t testing.TB, host string, service netsim.Service) {
	t.Helper()
	var ln net.Listener
	require.NoError(t, network.Within(host)(func() (err error) {
		ln, err = net.Listen("tcp4", at(host, service).String())
		return err
	}))
	g := new(errgroup.Group)
	g.Go(func() error { return echo(ln) })
	t.Cleanup(func() {
		require.NoError(t, ln.Close())
		require.NoError(t, g.Wait())
	})
}

// echo serves until the listener is closed, and hangs up then.
func echo(ln net.Listener) error {
	g := new(errgroup.Group)
	var conns []net.Conn
	for {
		conn, err := ln.Accept()
		if err != nil {
			break
		}
		conns = append(conns, conn)
		g.Go(func() error {
			_, _ = io.Copy(conn, conn) // until either side hangs up
			return conn.Close()
		})
	}
	for _, conn := range conns {
		conn.Close()
	}
	_ = g.Wait() // closed twice
	return nil
}

// dial connects one host to another.
func dial(t testing.TB, from, to string, service netsim.Service) net.Conn {
	t.Helper()
	conn, err := tryDial(t.Context(), from, to, service)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

func tryDial(ctx context.Context, from, to string, service netsim.Service) (conn net.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = network.Within(from)(func() error {
		var d net.Dialer
		conn, err = d.DialContext(ctx, "tcp4", at(to, service).String())
		return err
	})
	return conn, err
}

// talk says something and waits for its echo.
func talk(conn net.Conn, deadline time.Duration) error {
	if err := conn.SetDeadline(time.Now().Add(deadline)); err != nil {
		return err
	}
	word := []byte("hello")
	if _, err := conn.Write(word); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, word)
	return err
}

// socket opens a UDP socket on a host, at the port of a service; Other is any
// free one.
func socket(t testing.TB, host string, service netsim.Service) *net.UDPConn {
	t.Helper()
	var conn *net.UDPConn
	require.NoError(t, network.Within(host)(func() (err error) {
		conn, err = net.ListenUDP("udp4", net.UDPAddrFromAddrPort(at(host, service)))
		return err
	}))
	t.Cleanup(func() { conn.Close() })
	return conn
}

func send(t *testing.T, from, to *net.UDPConn, n uint32) {
	t.Helper()
	_, err := from.WriteTo(binary.BigEndian.AppendUint32(nil, n), to.LocalAddr())
	require.NoError(t, err)
}

// receiver collects numbers in the order of their arrival.
type receiver struct {
	mu  sync.Mutex
	got []uint32 // guarded by mu
}

func receive(t *testing.T, conn *net.UDPConn) *receiver {
	t.Helper()
	r := &receiver{}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		r.run(conn)
	}()
	t.Cleanup(func() {
		conn.Close()
		<-ended
	})
	return r
}

func (r *receiver) run(conn *net.UDPConn) {
	var buf [4]byte
	for {
		if _, err := conn.Read(buf[:]); err != nil {
			return
		}
		r.mu.Lock()
		r.got = append(r.got, binary.BigEndian.Uint32(buf[:]))
		r.mu.Unlock()
	}
}

func (r *receiver) all() []uint32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

// await waits until as many numbers have arrived as are expected then.
func (r *receiver) await(t *testing.T, expected func() int64) {
	t.Helper()
	require.Eventually(t, func() bool { return int64(len(r.all())) == expected() }, patience, time.Millisecond)
}

func exactly(n int64) func() int64 { return func() int64 { return n } }

// burst is how many small packets a socket's buffer surely takes.
const burst = 50

// sendAll sends 0 … n-1, and waits after each burst until as many have arrived
// as are expected of so many.
func sendAll(t *testing.T, from, to *net.UDPConn, r *receiver, n uint32, expected func(sent int64) int64) {
	t.Helper()
	for i := range n {
		send(t, from, to, i)
		if sent := i + 1; sent%burst == 0 {
			r.await(t, func() int64 { return expected(int64(sent)) })
		}
	}
}
