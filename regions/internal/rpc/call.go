package rpc

import (
	"context"
	"net/http"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
)

// MinCompress is the smallest reply, in bytes, that a server compresses. A smaller reply fits
// in one packet together with its headers, so gzip would cost CPU time and save no packet.
const MinCompress = 1024

// Call is one RPC in progress, in any protocol. Only the goroutine that serves the request may use it.
type Call struct {
	// Procedure names the RPC, such as "/likewise.v1.ReactionService/GetCounts".
	Procedure string
	// Header holds the headers of the request.
	Header http.Header
	// RemoteAddr is the host:port of the connection's other end.
	RemoteAddr string
	// Writer gives access to the headers and the write deadline of the response. It is nil on the peer server.
	Writer http.ResponseWriter
	// IsGet reports whether the HTTP method is GET or HEAD.
	IsGet bool
	// Began is when the header of the request had arrived. It is zero on the peer server.
	Began time.Time

	// Request is the request message. For a Connect stream, it is nil until ReceiveRequest has run.
	Request proto.Message
	// Response is where the Handler of a unary RPC stores the reply.
	Response proto.Message
	// Stream sends the replies of a streaming RPC. It is nil for a unary RPC. An interceptor may wrap it.
	Stream Stream
	// Counted is set by Observer.Observe when it records the call in the metrics. Package gateway records only
	// the requests for which Counted is false, so that no request is counted twice.
	Counted bool
	// Guest is true for a read by a visitor, or by a client without a valid token.
	Guest bool
	// NearLimit is true if the client has used half of its limit on cache misses.
	NearLimit bool

	// The fields below carry Connect's values through a Chain.
	connectRequest  connect.AnyRequest
	connectResponse connect.AnyResponse
	connectStream   connect.StreamingHandlerConn
}

// Stream sends the replies of a streaming RPC.
type Stream interface {
	Send(message any) error
}

type callKey struct{}

// WithCall returns a context that carries call.
func WithCall(ctx context.Context, call *Call) context.Context {
	return context.WithValue(ctx, callKey{}, call)
}

// CallFrom returns the Call that WithCall put into ctx.
func CallFrom(ctx context.Context) (*Call, bool) {
	call, ok := ctx.Value(callKey{}).(*Call)
	return call, ok
}
