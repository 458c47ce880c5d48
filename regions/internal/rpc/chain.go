package rpc

import (
	"context"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
)

// Handler serves a call.
type Handler func(ctx context.Context, call *Call) error

// Interceptor runs around a unary call or a stream. It calls next, or rejects the call with an error.
type Interceptor func(ctx context.Context, call *Call, next Handler) error

// ByKind returns an Interceptor that runs its first argument for unary calls, and its second argument for
// streams.
func ByKind(unary, stream Interceptor) Interceptor {
	return func(ctx context.Context, call *Call, next Handler) error {
		if call.Stream != nil {
			return stream(ctx, call, next)
		}
		return unary(ctx, call, next)
	}
}

// Chain lists interceptors, the outermost first. It implements connect.Interceptor for the
// handlers of unary and server-streaming RPCs.
type Chain []Interceptor

// Then returns a Handler that runs the interceptors around handler. Then allocates memory, so call it once when
// setting up a route, not for each request.
func (c Chain) Then(handler Handler) Handler {
	for _, intercept := range slices.Backward(c) {
		next := handler
		handler = func(ctx context.Context, call *Call) error { return intercept(ctx, call, next) }
	}
	return handler
}

// WrapUnary implements connect.Interceptor.
func (c Chain) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	serve := c.Then(func(ctx context.Context, call *Call) (err error) {
		call.connectResponse, err = next(ctx, call.connectRequest)
		if err == nil {
			call.Response, _ = call.connectResponse.Any().(proto.Message)
		}
		return err
	})

	return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
		call := callOrNew(ctx)
		call.Procedure = req.Spec().Procedure
		call.Header = req.Header()
		call.RemoteAddr = req.Peer().Addr
		call.Request, _ = req.Any().(proto.Message)
		call.connectRequest = req

		if err := serve(ctx, call); err != nil {
			return nil, err
		}
		return call.connectResponse, nil
	}
}

// WrapStreamingHandler implements connect.Interceptor.
func (c Chain) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	serve := c.Then(func(ctx context.Context, call *Call) error {
		return next(ctx, &interceptedConn{StreamingHandlerConn: call.connectStream, call: call})
	})

	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		call := callOrNew(ctx)
		call.Procedure = conn.Spec().Procedure
		call.Header = conn.RequestHeader()
		call.RemoteAddr = conn.Peer().Addr
		call.Stream = conn
		call.connectStream = conn

		return serve(ctx, call)
	}
}

// WrapStreamingClient implements connect.Interceptor. A Chain does not intercept clients.
func (Chain) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// callOrNew returns the Call that package gateway has put into ctx for a public request. A request from a peer
// does not pass through package gateway, so callOrNew returns a new Call for it.
func callOrNew(ctx context.Context) *Call {
	if call, ok := CallFrom(ctx); ok {
		return call
	}
	return new(Call)
}
