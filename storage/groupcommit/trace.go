package groupcommit

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"likewise/storage/internal/txn"
)

// startSpan starts the span of a transaction, and links it with the span of each sampled write, in both directions.
// It returns nil if no write is sampled.
//
// The span is a child of the first sampled write's span, so that it is sampled too. A root span would be sampled
// independently and usually be dropped, which would break the links from the writes.
func startSpan(ctx context.Context, requests []*request) (span trace.Span) {
	for _, r := range requests {
		if !r.span.IsRecording() {
			continue
		}

		if span == nil {
			_, span = r.span.TracerProvider().Tracer("likewise").Start(trace.ContextWithSpan(ctx, r.span), "transaction",
				trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(attribute.Int("likewise.writes", len(requests))))
		}

		span.AddLink(trace.Link{SpanContext: r.span.SpanContext()})
		r.span.AddLink(trace.Link{SpanContext: span.SpanContext()})
	}
	return span
}

// endSpan ends a span from startSpan. It records only the class of a failure, because the text of an SQL error could
// contain a user id.
func endSpan(span trace.Span, failure *txn.Error) {
	if span == nil {
		return
	}

	if failure != nil {
		span.SetStatus(codes.Error, failure.Class.String())
	}
	span.End()
}
