package rpc

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"

	"connectrpc.com/connect"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"likewise/regions/auth"
	"likewise/regions/internal/guard"
)

const (
	// RequestIDHeader is the header or trailer of an error reply that identifies the request in the node's log.
	RequestIDHeader = "Likewise-Request-Id"
	// traceparentHeader names a caller's span, in the format of W3C Trace Context.
	traceparentHeader = "traceparent"
)

// NewRequestID returns a random id in the format of a trace id.
func NewRequestID() string {
	var id trace.TraceID
	_, _ = rand.Read(id[:]) // never fails
	return id.String()
}

// requestID returns the id of the trace in ctx, or a random id if ctx has no trace.
func requestID(ctx context.Context) string {
	if span := trace.SpanContextFromContext(ctx); span.HasTraceID() {
		return span.TraceID().String()
	}
	return NewRequestID()
}

// identify adds a request id to a public error, and returns the id as a log field.
func identify(ctx context.Context, public *connect.Error) zap.Field {
	id := requestID(ctx)
	public.Meta().Set(RequestIDHeader, id)
	return zap.String("request_id", id)
}

// identifyBatch returns the request id of a batch call with a failed item, as a log field. For a client's call, it
// also sets the id as a header of the reply, so that all items share one id.
func identifyBatch(ctx context.Context) zap.Field {
	id := requestID(ctx)
	if call, ok := CallFrom(ctx); ok && call.Writer != nil {
		id = cmp.Or(call.Writer.Header().Get(RequestIDHeader), id)
		call.Writer.Header().Set(RequestIDHeader, id)
	}
	return zap.String("request_id", id)
}

// Trace returns an Interceptor that runs each client's call in a span. If tracer is nil, it starts no span.
// Put it before Observer.Observe, which uses the trace id as the request id.
func Trace(tracer trace.Tracer, authenticator *auth.Authenticator) Interceptor {
	return func(ctx context.Context, call *Call, next Handler) error {
		if tracer == nil {
			return next(ctx, call)
		}

		ctx, span := startServerSpan(ctx, tracer, call.Procedure, trustedTraceparent(ctx, authenticator, call))
		err := next(ctx, call)
		EndSpan(span, err)
		return err
	}
}

// trustedTraceparent returns the call's traceparent header if the call has a valid token, and otherwise "". The header
// can force sampling. A visitor's token does not count, because every client can get one.
func trustedTraceparent(ctx context.Context, authenticator *auth.Authenticator, call *Call) string {
	traceparent := call.Header.Get(traceparentHeader)
	if traceparent == "" || !guard.TraceToken {
		return traceparent
	}

	if caller, err := authenticator.Identify(ctx, call.Header); err != nil || caller.IsVisitor() {
		return ""
	}
	return traceparent
}

// Traceparent encodes the span in ctx for ContinueTrace at another node. It returns "" if ctx has no span.
func Traceparent(ctx context.Context) string {
	if !trace.SpanContextFromContext(ctx).IsValid() {
		return ""
	}

	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	return carrier[traceparentHeader]
}

// ContinueTrace starts the span of work that another node has forwarded. If tracer is nil or traceparent is empty, it
// returns ctx and a nil span.
func ContinueTrace(ctx context.Context, tracer trace.Tracer, procedure, traceparent string) (context.Context, trace.Span) {
	if tracer == nil || traceparent == "" {
		return ctx, nil
	}
	return startServerSpan(ctx, tracer, procedure, traceparent)
}

// startServerSpan starts a new trace if traceparent is empty or malformed. It ignores the headers tracestate and
// baggage, whose text could contain a user id.
func startServerSpan(ctx context.Context, tracer trace.Tracer, procedure, traceparent string) (context.Context, trace.Span) {
	ctx = propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{traceparentHeader: traceparent})
	return tracer.Start(ctx, strings.TrimPrefix(procedure, "/"), trace.WithSpanKind(trace.SpanKindServer))
}

// EndSpan ends a span, which may be nil. It records only the public type of err, because an error's text could contain
// a user id. A client's mistake does not mark the span as failed.
func EndSpan(span trace.Span, err error) {
	if span == nil {
		return
	}

	if err != nil {
		public := ToConnect(err)
		span.SetAttributes(attribute.String("error.type", ProblemOf(public).Slug))
		if code := public.Code(); code == connect.CodeInternal || code == connect.CodeUnavailable || code == connect.CodeDeadlineExceeded {
			span.SetStatus(codes.Error, code.String())
		}
	}

	span.End()
}
