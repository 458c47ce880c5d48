package regions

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
		visitor, err := n.auth.IssueVisitorToken("")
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

// R53
func TestRequestIDIsInEveryKindOfErrorReply(t *testing.T) {
	t.Parallel()
	handler := newIdleNode(t).publicHTTP.Handler
	contentType := func(name string) http.Header { return http.Header{"Content-Type": {name}} }
	for name, r := range map[string]rawRequest{
		"REST without a token":      {http.MethodGet, "/v1/videos/cat/reaction", "", http.Header{}},
		"REST with an unknown path": {http.MethodGet, "/v1/nothing", "", http.Header{}},
		"SSE without videos":        {http.MethodGet, "/v1/reaction-counts:watch", "", http.Header{}},
		"page with a wrong method":  {http.MethodPut, "/healthz", "", http.Header{}},
		"Connect without a token":   {http.MethodPost, setProcedure, "{}", contentType("application/json")},
		"Connect with a wrong type": {http.MethodPost, setProcedure, "{}", contentType("text/plain")},
		"gRPC without a token":      {http.MethodPost, setProcedure, grpcFrame(0, ""), contentType("application/grpc")},
		"gRPC with a broken frame":  {http.MethodPost, setProcedure, "x", contentType("application/grpc")},
		"gRPC with an unknown path": {http.MethodPost, "/nothing", "", contentType("application/grpc")},
	} {
		w := r.serve(handler)
		response := w.Result()
		ids := append(response.Header.Values(rpc.RequestIDHeader), response.Trailer.Values(rpc.RequestIDHeader)...)
		require.Len(t, ids, 1, name)
		require.Regexp(t, "^[0-9a-f]{32}$", ids[0], name)
		if response.Header.Get("Content-Type") == "application/problem+json" {
			require.Contains(t, w.Body.String(), `"requestId":"`+ids[0], name)
		}
	}
	w := rawRequest{http.MethodGet, "/v1/reaction-counts:batchGet?videoIds=cat", "", http.Header{}}.serve(handler)
	require.Equal(t, http.StatusOK, w.Code)
	require.Empty(t, w.Header().Values(rpc.RequestIDHeader), "a cache could serve this reply to other clients")
}
