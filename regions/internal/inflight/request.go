package inflight

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/sync/semaphore"
	"google.golang.org/protobuf/proto"

	"likewise/regions/auth"
	"likewise/regions/internal/guard"
	"likewise/regions/internal/rpc"
	"likewise/storage"
)

// Estimates of the memory that a request holds in the handler.
const (
	requestBytes  = 24 << 10 // the goroutine's stack, and the buffers of a small request
	freeTextBytes = 2 << 10  // requestBytes includes a URL and headers of this size
	textFactor    = 12       // for each further byte of text; a parser may split the text into a list of tiny items
	gzipBytes     = 96 << 10 // the decompressor, and the largest message
	trailerBytes  = 96 << 10 // the undeclared trailers that can follow a chunked HTTP/1.1 body
	videoBytes    = 1 << 10  // the counts of one video in a reply
	pageFactor    = 8        // for each protobuf byte of a list's page; JSON can escape one byte as six
)

// maxIdleLineBytes is the longest request line after which an HTTP/1.1 connection stays open.
// net/http keeps that line in memory until the next request.
const maxIdleLineBytes = 16 << 10

type (
	connKey    struct{}
	requestKey struct{}
)

// Serve is like server.Serve, or like server.ServeTLS if the server has a TLSConfig, but it enforces the budget.
// The server must accept unencrypted HTTP/2, its handler must come from Handler, and it must have
// an IdleTimeout and the hooks ConnContext and ConnState.
func (b *Budget) Serve(server *http.Server, sockets net.Listener) error {
	connContext := server.ConnContext
	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return context.WithValue(connContext(ctx, c), connKey{}, c)
	}

	// If an HTTP/2 connection closes with an open stream, net/http (Go 1.26) restarts its idle timer. That timer keeps the
	// closed connection in memory for the whole IdleTimeout. So each conn has its own timer instead.
	idleTimeout := server.IdleTimeout
	server.IdleTimeout = -1

	connState := server.ConnState
	server.ConnState = func(netConn net.Conn, state http.ConnState) {
		if c, ok := netConn.(*conn); ok {
			c.setState(state, idleTimeout)
		}
		connState(netConn, state)
	}

	metered := listener{sockets, b, server.TLSConfig.Clone()} // before ConfigureServer, which sets TLSConfig

	// A client can make the HTTP/2 server of Go 1.26 panic while it closes a stream with an unread body. That stream
	// never ends, and keeps its connection in memory for ever. The server of x/net does not have this fault.
	if err := http2.ConfigureServer(server, nil); err != nil { //nolint:staticcheck // see above
		return err
	}
	return server.Serve(metered)
}

// request is the account of a request that has reached the handler. It wraps the request's body.
type request struct {
	io.ReadCloser
	original *http.Request
	conn     *conn
	held     int
}

func (r *request) Read(p []byte) (int, error) {
	held := r.held
	if pooled := pooledBytes(r.original.URL.Path); pooled > 0 {
		r.conn.set(&r.held, held+pooled)
	}

	n, err := r.ReadCloser.Read(p)

	r.conn.budget.mu.Lock()
	defer r.conn.budget.mu.Unlock()
	r.conn.addUnreadLocked(-n)
	r.conn.setLocked(&r.held, held+3*n) // a growing buffer, and the decoded message

	// net/http stores even undeclared trailers (headers that follow the body) of HTTP/1.1. No handler reads trailers.
	if r.original.ProtoMajor == 1 {
		r.original.Trailer = nil
	}
	return n, err
}

// pooledBytes estimates the buffer that Connect holds while it waits for a body. Connect reuses the buffers of a
// procedure's replies, so that buffer can be as large as the largest reply.
func pooledBytes(path string) int {
	switch strings.TrimPrefix(path, "/likewise.v1.ReactionService/") {
	case "ExportMyData":
		return 1000 * videoBytes
	case "BatchGetCounts", "BatchGetReactions", "ListMyReactions", "WatchCounts":
		return rpc.MaxBatch * videoBytes
	default:
		return 0
	}
}

// Handler charges each request until net/http has sent the reply.
func Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := r.Context().Value(connKey{}).(*conn); ok {
			if c.frames == nil && r.ProtoMajor != 1 {
				// The HTTP/1.1 server accepts "PRI * HTTP/2.0". finish would wait for ever for the end of its stream.
				panic(http.ErrAbortHandler) //nolint:forbidigo // net/http closes the connection
			}
			if r.ProtoMajor == 1 && len(r.Method)+len(r.RequestURI) > maxIdleLineBytes && !c.trusted {
				w.Header().Set("Connection", "close")
			}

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

// estimate returns the memory that a request can take before the handler reads the body.
func estimate(r *http.Request) int {
	size := requestBytes + int(min(r.ContentLength, maxRecordBytes)) // HTTP/2 allocates this buffer for the body's first byte
	text := len(r.Method) + len(r.Host) + len(r.RequestURI)

	if len(r.Trailer) > 0 {
		size += headerBlockBytes // each name keeps the whole header Trailer in memory, which net/http has removed from r
	}
	for name := range r.Trailer {
		size += fieldBytes
		text += len(name)
	}
	for name, values := range r.Header {
		for _, value := range values {
			size += fieldBytes
			text += len(name) + len(value)
		}
		if name == "Grpc-Encoding" || strings.HasSuffix(name, "Content-Encoding") {
			size += gzipBytes
		}
	}

	return size + textFactor*max(text-freeTextBytes, 0)
}

// start replaces the connection's charge for the header of r by a charge for the whole request.
func (c *conn) start(r *http.Request) *request {
	size := estimate(r)
	if len(r.TransferEncoding) > 0 && !c.trusted {
		size += trailerBytes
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
	c.fields = 0
	if r.ProtoMajor == 2 {
		c.streams++
		c.keepLocked(streamQueueBytes * c.streams)
	}
	return account
}

// finish runs when the handler returns. The charge stays until net/http has sent the buffered end of the reply.
func (r *request) finish(w http.ResponseWriter) {
	//nolint:staticcheck // the request's context ends before the last write, but CloseNotify waits for the stream's end
	if stream, ok := w.(http.CloseNotifier); ok && r.original.ProtoMajor == 2 {
		closed := stream.CloseNotify()
		buffers := 3 * valueBytes(w.Header()) // CORS repeats headers of the request
		go func() {
			<-closed

			r.conn.budget.mu.Lock()
			defer r.conn.budget.mu.Unlock()
			r.conn.streams--
			r.conn.addUnreadLocked(0)
			r.conn.keepLocked(buffers)
			r.conn.setLocked(&r.held, 0)
		}()
		return
	}

	r.conn.budget.mu.Lock()
	defer r.conn.budget.mu.Unlock()
	r.conn.pending += r.held // setState releases the charge
}

func valueBytes(header http.Header) (size int) {
	for _, values := range header {
		for _, value := range values {
			size += len(value)
		}
	}
	return size
}

// setState runs the idle timer while the connection has no request. It also ends the charge of an HTTP/1.1 request.
func (c *conn) setState(state http.ConnState, idleTimeout time.Duration) {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()

	if c.idle != nil {
		c.idle.Stop()
	}
	if state == http.StateClosed {
		c.budget.releaseLocked(c)
	}
	if state != http.StateIdle || c.closed {
		return
	}

	if c.idle == nil {
		c.idle = time.AfterFunc(idleTimeout, c.closeIdle)
	}
	c.idle.Reset(idleTimeout)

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

	size := account.held + batchBytes(call)
	defer func() { c.set(&account.held, size+pageBytes(call)) }()

	caller, _ := auth.CallerFrom(ctx)
	exempt := !caller.IsGuest() || call.Stream != nil && c.trusted
	if !exempt && call.Stream != nil {
		exempt = c.hasStream.CompareAndSwap(false, true)
		if exempt {
			defer c.hasStream.Store(false)
		}
	}

	if exempt {
		c.set(&account.held, 0)
	} else {
		c.set(&account.held, size)
	}
	return next(ctx, call)
}

// LimitGuests returns two interceptors that refuse a guest's unary call while such calls hold guestsBytes. Otherwise
// guests that wait for the database could fill the Budget, which would then evict connections of signed-in users too.
//
// Put requests before the rate limits, which make guests wait. Put replies after the rate limits, so that
// one network's refused batches cannot take the room of all guests.
func LimitGuests(authenticator *auth.Authenticator) (requests, replies rpc.Interceptor) {
	room := semaphore.NewWeighted(guestsBytes)

	limit := func(sizeOf func(*request, *rpc.Call) int) rpc.Interceptor {
		return func(ctx context.Context, call *rpc.Call, next rpc.Handler) error {
			account, ok := ctx.Value(requestKey{}).(*request)
			caller, _ := auth.CallerFrom(ctx)
			if !ok || !caller.IsGuest() || call.Stream != nil || !guard.SignedInShare {
				return next(ctx, call)
			}

			size := int64(sizeOf(account, call))
			if room.TryAcquire(size) {
				defer room.Release(size)
				return next(ctx, call)
			}

			caller, _ = authenticator.Identify(ctx, call.Header) // a public read has no caller in ctx, even with a token
			if caller.IsGuest() {
				return &storage.OverloadedError{RetryAfter: storage.RetryAfter}
			}
			return next(ctx, call)
		}
	}

	requests = limit(func(account *request, _ *rpc.Call) int { return account.held })
	replies = limit(func(_ *request, call *rpc.Call) int { return batchBytes(call) })
	return requests, replies
}

// batchBytes estimates the memory of the reply to a batch. It returns 0 for other calls.
func batchBytes(call *rpc.Call) int {
	if batch, ok := call.Request.(interface{ GetVideoIds() []string }); ok {
		return videoBytes * len(batch.GetVideoIds())
	}
	return 0
}

// pageBytes estimates the memory of the page that a list has returned. It returns 0 for other calls.
func pageBytes(call *rpc.Call) int {
	if _, ok := call.Response.(interface{ GetNextPageToken() string }); ok {
		return pageFactor * proto.Size(call.Response)
	}
	return 0
}
