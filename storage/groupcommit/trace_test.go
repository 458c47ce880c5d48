package groupcommit

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"likewise/storage"
	"likewise/storage/internal/txn"
)

// R53: writes that share a transaction keep their own traces, and each trace links to the transaction's span.
func TestTracesOfOneBatchStaySeparateAndLinkToItsTransaction(t *testing.T) {
	var release chan struct{}
	db := &scripted{attempt: func(context.Context, []storage.Set) *txn.Error {
		<-release
		return nil
	}}
	spans := tracetest.NewSpanRecorder()
	tracer := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)).Tracer("test")
	synctest.Test(t, func(t *testing.T) {
		release = make(chan struct{})
		withCommitter(t, Config{Workers: 1}, false, db, func(t *testing.T, c *Committer) {
			var writes sync.WaitGroup
			// The first write occupies the slot, so the other three share the second transaction.
			for _, name := range []string{"", "", "first", "second"} {
				writes.Go(func() {
					ctx := t.Context()
					if name != "" {
						var span trace.Span
						ctx, span = tracer.Start(ctx, name)
						defer span.End()
					}
					_, err := c.Set(ctx, storage.Set{Video: "cat", User: "ann", Desired: storage.Like})
					assert.NoError(t, err)
				})
				synctest.Wait()
			}
			close(release)
			writes.Wait()
		})
	})

	require.Len(t, spans.Ended(), 3, "a transaction without a sampled write has no span")
	transaction, writes := spans.Ended()[0], spans.Ended()[1:]
	require.NotEqual(t, writes[0].SpanContext().TraceID(), writes[1].SpanContext().TraceID())
	for _, write := range writes {
		require.Equal(t, []sdktrace.Link{{SpanContext: transaction.SpanContext()}}, write.Links())
		require.Contains(t, transaction.Links(), sdktrace.Link{SpanContext: write.SpanContext()})
	}
}
