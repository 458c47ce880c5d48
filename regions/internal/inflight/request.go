package inflight

import (
	"context"
	"io"
	"net"
	"net/http"

	"likewise/regions/auth"
	"likewise/regions/internal/rpc"
)

// Estimates of the memory that a request holds in the handler.
const (
	requestBytes = 24 << 10 // the goroutine's stack, and the buffers of a small request
	videoBytes   = 1 << 10  // the counts of one video in a reply
)

type (
	connKey    struct{}
	requestKey struct{}
)

// Serve is like server.Serve, or like server.ServeTLS if the server has a TLSConfig, but it enforces the budget.
// The server must accept unencrypted HTTP/2, its handler must come from Handler, and it must have
// the hooks ConnContext and ConnState.
func (b *Budget) Serve(server *http.Server, sockets net.Listener) error {
	connContext := server.ConnContext
	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return context.WithValue(connContext(ctx, c), connKey{}, c)
	}

	connState := server.ConnState
	server.ConnState = func(netConn net.Conn, state http.ConnState) {
		if c, ok := netConn.(*conn); ok && state == http.StateIdle {
			c.finishHTTP1()
		}
		connState(netConn, state)
	}

	return server.Serve(listener{sockets, b, server.TLSConfig.Clone()})
}

// request is the account of a request that has reached the handler. It wraps the request's body.
type request struct {
	io.ReadCloser
	original *http.Request
	conn     *conn
	held     int
}

func (r *request) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	r.conn.set(&r.held, r.held+3*n) // a growing buffer, and the decoded message

	// net/http stores even undeclared trailers (headers that follow the body) of HTTP/1.1. No handler reads trailers.
	if r.original.ProtoMajor == 1 {
		r.original.Trailer = nil
	}
	return n, err
}

// Handler charges each request until net/http has sent the reply.
func Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := r.Context().Value(connKey{}).(*conn); ok {
			account := c.start(r)
			defer account.finish(w)

			r = r.WithContext(context.WithValue(r.Context(), requestKey{}, account))
			if r.Body != http.NoBody {
				r.Body = account
			}
		}
		next.ServeHTTP(w, r)
	})
}

// start replaces the connection's charge for the header of r by a charge for the whole request.
func (c *conn) start(r *http.Request) *request {
	size := requestBytes + len(r.Method) + len(r.Host) + 2*len(r.RequestURI) + fieldBytes*len(r.Trailer)
	size += int(min(r.ContentLength, maxRecordBytes)) // HTTP/2 allocates this buffer for the first byte of the body
	for name, values := range r.Header {
		for _, value := range values {
			size += fieldBytes + len(name) + len(value)
		}
	}

	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()

	if r.ProtoMajor == 1 && c.pending > requestBytes {
		r.Header = r.Header.Clone() // frees the map space of the repeated headers that net/http has deleted
	}

	account := &request{ReadCloser: r.Body, original: r, conn: c}
	c.setLocked(&account.held, size)
	c.setLocked(&c.pending, max(c.pending-headerBlockBytes, 0))
	c.busy = r.ProtoMajor == 1
	return account
}

// finish runs when the handler returns. The charge stays until net/http has sent the buffered end of the reply.
func (r *request) finish(w http.ResponseWriter) {
	//nolint:staticcheck // the request's context ends before the last write, but CloseNotify waits for the stream's end
	if stream, ok := w.(http.CloseNotifier); ok && r.original.ProtoMajor == 2 {
		closed := stream.CloseNotify()
		go func() {
			<-closed
			r.conn.set(&r.held, 0)
		}()
		return
	}

	r.conn.budget.mu.Lock()
	defer r.conn.budget.mu.Unlock()
	r.conn.pending += r.held // finishHTTP1 releases the charge
}

func (c *conn) finishHTTP1() {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()

	if c.busy {
		c.busy = false
		c.setLocked(&c.pending, 0)
	}
}

// Exempt is the innermost interceptor. It charges for the reply, and suspends the charge of a call that other limits
// bound. The user's limits bound a signed-in user's call. The limits on streams bound a trusted proxy's streams, and
// one stream of every other connection.
func Exempt(ctx context.Context, call *rpc.Call, next rpc.Handler) error {
	account, ok := ctx.Value(requestKey{}).(*request)
	if !ok {
		return next(ctx, call)
	}
	c := account.conn

	size := account.held
	if batch, ok := call.Request.(interface{ GetVideoIds() []string }); ok {
		size += videoBytes * len(batch.GetVideoIds())
	}

	caller, _ := auth.CallerFrom(ctx)
	exempt := !caller.IsGuest() || call.Stream != nil && c.trusted
	if !exempt && call.Stream != nil {
		exempt = c.hasStream.CompareAndSwap(false, true)
		if exempt {
			defer c.hasStream.Store(false)
		}
	}

	if exempt {
		defer c.set(&account.held, size)
		size = 0
	}
	c.set(&account.held, size)
	return next(ctx, call)
}
