package nodetest

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.uber.org/zap"

	"likewise/regions/internal/rpc"
	"likewise/storage"
)

const (
	clientTraceID = "0af7651916cd43dd8448eb211c80319c"
	traceparent   = "00-" + clientTraceID + "-b7ad6b7169203331-01" // asks for sampling
)

// R53
func TestTraceparentNeedsTokenOfAnAccount(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		spans := tracetest.NewSpanRecorder()
		provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans), sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.NeverSample())))
		n := startNode(t, "n1", func(cfg *Config, deps *Deps) { cfg.Auth.Visitors, deps.Tracer = true, provider.Tracer("test") })
		read := func(authorization string) answer {
			return n.rest(t, restCall{
				Method: http.MethodGet, Path: "/v1/reaction-counts:batchGet", // fails, because it names no video
				Header: map[string]string{"Traceparent": traceparent, "Authorization": authorization},
			})
		}
		visitor, err := n.authenticator(t).IssueVisitorToken("")
		require.NoError(t, err)
		for _, authorization := range []string{"", "Bearer forged", "Bearer " + visitor} {
			read(authorization)
		}
		requireGuard(t, len(spans.Ended()) == 0, "a client without an account forced sampling")

		spans.Reset()
		require.Equal(t, clientTraceID, read("Bearer " + mint(t, "alice")).Body["requestId"])
		require.Len(t, spans.Ended(), 1)
	})
}

// R53
func TestRequestIDIsInErrorReplyAndLog(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		for protocol, options := range map[string][]connect.ClientOption{"connect": nil, "grpc-web": {connect.WithGRPCWeb()}} {
			n := startNode(t, protocol)
			n.store.BeforeSet = func(context.Context, storage.Set) error { return errors.New("broken") }
			_, err := n.as(t, "alice", options...).SetReaction(t.Context(), like("cat"))
			public, ok := errors.AsType[*connect.Error](err)
			require.True(t, ok, err)
			ids := public.Meta().Values(rpc.RequestIDHeader)
			require.Len(t, ids, 1)
			require.Equal(t, 1, n.logs.FilterField(zap.String("request_id", ids[0])).Len())
		}
	})
}
