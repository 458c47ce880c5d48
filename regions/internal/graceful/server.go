// Package graceful is an http.Server whose shutdown fails no request.
//
// http.Server.Shutdown closes idle connections at once. A client may be sending a request on such
// a connection, and cannot learn whether the server has processed it. So a Server with a
// Config.FinalResponse first moves its clients away:
//
//  1. The listener stops accepting, and a new client is refused. That client can safely try
//     another node.
//  2. Each response announces the end of its connection: by "Connection: close" in HTTP/1.1, and by
//     GOAWAY in HTTP/2. GOAWAY also lists the requests that the server has not started.
//  3. Each HTTP/1.1 connection that stays idle gets the final response, a 408 (RFC 9110, section
//     15.5.9). An idle client discards that response. A client whose request is on its way reads
//     it as the reply, and learns that the request was not started.
//
// [Listen] is for a node that is starting: it reserves a port, but refuses clients until [Server.Open] is called.
package graceful

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"likewise/regions/internal/guard"
	"likewise/storage"
)

const (
	// handshakeTime is how long Shutdown lets TCP handshakes in progress finish before it closes the listener. The
	// value is about one network round trip between distant continents.
	handshakeTime = 250 * time.Millisecond
	pollInterval  = 5 * time.Millisecond
)

// ErrTimeout means that requests were still in flight when the time for a shutdown ended.
var ErrTimeout = errors.New("drain timed out")

// Config configures the shutdown of a Server.
type Config struct {
	// Timeout is the longest time that Shutdown may take.
	Timeout time.Duration
	// FinalResponse is a complete HTTP/1.1 response with the status 408. Shutdown sends it on each idle HTTP/1.1
	// connection, so that a client knows that its next request was not started. If FinalResponse is nil, Shutdown
	// closes idle connections at once. That is safe only for HTTP/2 clients, because they get a GOAWAY.
	FinalResponse []byte
	// Serve, if not nil, replaces http.Server.Serve and http.Server.ServeTLS.
	Serve func(*http.Server, net.Listener) error
}

// Server serves HTTP on one listener.
type Server struct {
	cfg      Config
	http     *http.Server
	listener net.Listener
	conns    connSet

	closing  atomic.Bool   // Shutdown closes the listener, so a failed Accept is expected
	draining atomic.Bool   // each response ends its connection
	served   chan struct{} // closed when Serve has returned
}

// New returns a Server that owns server and listener. It sets the server's ConnContext and ConnState.
func New(server *http.Server, listener net.Listener, cfg Config) *Server {
	s := &Server{cfg: cfg, http: server, listener: listener, served: make(chan struct{})}
	s.conns.useTLS = server.TLSConfig != nil

	server.ConnContext = s.conns.add
	server.ConnState = s.conns.setState
	if cfg.FinalResponse != nil {
		server.Handler = s.closeAfterResponse(server.Handler)
	}
	return s
}

// closeAfterResponse adds the header "Connection: close" to each response while the server drains. In HTTP/2, net/http
// sends a GOAWAY frame in place of that header.
func (s *Server) closeAfterResponse(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := r.Context().Value(connKey{}).(*conn); ok && !c.startRequest(r) {
			panic(http.ErrAbortHandler) //nolint:forbidigo // net/http then sends nothing; the final response is the reply
		}

		if s.draining.Load() {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// Open makes a listener from Listen accept connections. The connections wait until Serve runs.
// Open may be called more than once.
func (s *Server) Open() error {
	if err := startListening(s.listener); err != nil {
		return fmt.Errorf("listen at %s: %w", s.listener.Addr(), err)
	}
	return nil
}

// Serve accepts connections, with TLS if the http.Server has a TLSConfig. It returns nil when
// Shutdown closes the listener.
func (s *Server) Serve() (err error) {
	defer close(s.served)

	switch {
	case s.cfg.Serve != nil:
		err = s.cfg.Serve(s.http, s.listener)
	case s.conns.useTLS:
		err = s.http.ServeTLS(s.listener, "", "")
	default:
		err = s.http.Serve(s.listener)
	}

	if s.closing.Load() && errors.Is(err, net.ErrClosed) {
		return nil
	}
	return fmt.Errorf("serve %s: %w", s.listener.Addr(), err)
}

// Shutdown stops accepting connections, and waits for the requests in flight. If they outlast Config.Timeout or ctx,
// Shutdown closes all connections and returns ErrTimeout or the cause of ctx. Shutdown waits for Serve to return, so it
// blocks forever if Serve is never called.
func (s *Server) Shutdown(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, s.cfg.Timeout, ErrTimeout)
	defer cancel()

	if s.cfg.FinalResponse != nil && guard.Parting {
		s.moveClientsAway(ctx)
	} else {
		s.closeListener()
		// Give new connections time to deliver their first request. A client may already have sent that request, and
		// would not learn its outcome if the connection closed now.
		waitWhile(ctx, s.cfg.Timeout/10, s.conns.hasUnused)
	}

	s.conns.closeUnused()
	if err := s.http.Shutdown(ctx); err != nil {
		return errors.Join(context.Cause(ctx), s.http.Close())
	}
	return nil
}

// moveClientsAway ends the clients' connections without losing a request. It closes the listener, then makes each
// response close its connection, and finally sends Config.FinalResponse on idle connections.
func (s *Server) moveClientsAway(ctx context.Context) {
	rejectNewConns(s.listener)
	storage.Sleep(ctx, min(handshakeTime, s.cfg.Timeout/20))

	// Wait until the accept queue is empty. Closing the listener would reset the queued connections, on which clients
	// may already have sent requests.
	waitWhile(ctx, s.cfg.Timeout/10, func() bool { return hasBacklog(s.listener) })
	s.closeListener()

	s.draining.Store(true)
	waitWhile(ctx, s.cfg.Timeout/5, s.conns.hasOpen) // a busy client sends another request in this time

	s.conns.closeIdle(s.cfg.FinalResponse)
	waitWhile(ctx, s.cfg.Timeout/10, s.conns.hasOpen)
}

func (s *Server) closeListener() {
	s.closing.Store(true)
	_ = s.listener.Close() // Serve has closed a listener that failed
	<-s.served
}

// waitWhile polls until pending returns false, the limit has passed, or ctx ends.
func waitWhile(ctx context.Context, limit time.Duration, pending func() bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	for ctx.Err() == nil && pending() {
		storage.Sleep(ctx, pollInterval)
	}
}
