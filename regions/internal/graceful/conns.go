package graceful

import (
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// finalResponseTimeout limits the write of the final response, which only hands a few bytes to the kernel.
const finalResponseTimeout = 100 * time.Millisecond

// connSet tracks the open connections of a server. It is safe for concurrent use.
type connSet struct {
	useTLS bool

	mu            sync.Mutex
	conns         map[net.Conn]*conn // guarded by mu
	finalResponse []byte             // guarded by mu; nil until closeIdle is called
}

// connKey is the context key of a request's *conn.
type connKey struct{}

// add starts tracking a new connection, and stores its *conn in the context. It is the hook
// http.Server.ConnContext.
func (s *connSet) add(ctx context.Context, netConn net.Conn) context.Context {
	c := &conn{Conn: netConn, useTLS: s.useTLS}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.conns == nil {
		s.conns = make(map[net.Conn]*conn)
	}
	s.conns[netConn] = c
	return context.WithValue(ctx, connKey{}, c)
}

// setState records that a connection has become active, idle or closed. It is the hook http.Server.ConnState.
func (s *connSet) setState(netConn net.Conn, state http.ConnState) {
	s.mu.Lock()
	c := s.conns[netConn]
	if state == http.StateClosed || state == http.StateHijacked {
		delete(s.conns, netConn)
	}
	s.mu.Unlock()

	switch {
	case c == nil: // HTTP/2 can report a state after the connection has closed
	case state == http.StateActive:
		c.markBusy()
	case state == http.StateIdle:
		// Mark the connection as idle before reading s.finalResponse. In the opposite order, closeIdle could run
		// between the two steps and skip the connection as busy. The connection would then never get its final
		// response.
		c.markIdle()

		s.mu.Lock()
		response := s.finalResponse
		s.mu.Unlock()

		if response != nil {
			c.finishIfIdle(response)
		}
	}
}

// closeIdle sends finalResponse, an HTTP 408, on each connection that is idle now or becomes idle later.
func (s *connSet) closeIdle(finalResponse []byte) {
	s.mu.Lock()
	s.finalResponse = finalResponse
	s.mu.Unlock()

	for _, c := range s.all() {
		c.finishIfIdle(finalResponse)
	}
}

// closeUnused closes the connections that never had a request or already got the final response.
// http.Server.Shutdown would wait for them for seconds, as if they had a request in flight.
func (s *connSet) closeUnused() {
	for _, c := range s.all() {
		c.closeIfUnused()
	}
}

func (s *connSet) hasOpen() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns) > 0
}

func (s *connSet) hasUnused() bool { return slices.ContainsFunc(s.all(), (*conn).isUnused) }

func (s *connSet) all() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.conns))
}

// conn is one open connection.
type conn struct {
	net.Conn
	useTLS bool

	mu    sync.Mutex
	http1 bool      // guarded by mu; set by the first request
	state connState // guarded by mu
}

type connState uint8

const (
	unused   connState = iota // no request has arrived yet
	busy                      // a request is in flight; HTTP/2 stays busy, because net/http closes it safely
	idle                      // the client may be sending its next request
	finished                  // the final response was sent, and answers any further request
)

func (c *conn) markBusy() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != finished {
		c.state = busy
	}
}

func (c *conn) markIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state == busy && c.http1 {
		c.state = idle
	}
}

// startRequest reports whether the server may process r. It returns false if the shutdown has already sent its final
// 408 on this connection, because the client takes that 408 to mean that r was not processed.
func (c *conn) startRequest(r *http.Request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.http1 = r.ProtoMajor == 1
	return c.state != finished
}

func (c *conn) isUnused() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state == unused
}

func (c *conn) closeIfUnused() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state == unused || c.state == finished {
		_ = c.Close() // no request is waiting for a reply
	}
}

// finishIfIdle sends finalResponse (HTTP 408) if no request is in flight, and then closes only the write side of the
// connection. A TLS connection that has never had a request is closed without a response.
func (c *conn) finishIfIdle(finalResponse []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.state == busy || c.state == finished {
		return
	}
	if c.useTLS && c.state == unused {
		_ = c.Close() // a write would block until the TLS handshake ends
		return
	}

	c.state = finished

	// Errors from the next calls are ignored: they mean that the client has closed the connection.
	_ = c.SetWriteDeadline(time.Now().Add(finalResponseTimeout))
	_, err := c.Write(finalResponse)
	if half, ok := c.Conn.(interface{ CloseWrite() error }); err == nil && ok {
		_ = half.CloseWrite()
	}
}
