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
// The first sampled write is also the span's parent. A span without a parent would need its own sampling decision, so
// most links would point to a span that was never exported.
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
