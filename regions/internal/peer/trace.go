package peer

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	peerv1 "likewise/proto/likewise/peer/v1"
	"likewise/regions/internal/rpc"
	"likewise/routing"
)

// startForwardSpan starts the span of one attempt at a peer. If the call is not sampled, it returns ctx and a nil span.
func startForwardSpan(ctx context.Context, node routing.Node) (context.Context, trace.Span) {
	parent := trace.SpanFromContext(ctx)
	if !parent.IsRecording() {
		return ctx, nil
	}

	return parent.TracerProvider().Tracer("likewise").Start(ctx, "forward", trace.WithSpanKind(trace.SpanKindClient),
		trace.WithAttributes(attribute.String("likewise.peer", node.Name)))
}

// traceRead is the interceptor that continues the trace of a forwarded read. A SetMany call has no span of its own,
// because each of its writes continues a different trace.
func (r *Router) traceRead(ctx context.Context, call *rpc.Call, next rpc.Handler) error {
	read, _ := call.Request.(*peerv1.BatchGetRequest)
	ctx, span := rpc.ContinueTrace(ctx, r.deps.Tracer, call.Procedure, read.GetTraceparent())
	err := next(ctx, call)
	rpc.EndSpan(span, err)
	return err
}
