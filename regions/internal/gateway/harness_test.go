package gateway

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/grpchealth"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"

	likewisev1 "likewise/proto/likewise/v1"
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/internal/rpc"
)

const (
	reactionPath = "/v1/videos/cat/reaction"
	countsPath   = "/v1/videos/cat/reaction-counts"
	setProcedure = likewisev1connect.ReactionServiceSetReactionProcedure
	likeBody     = `{"reaction":"LIKE"}`
)

// stubService returns fixed responses.
type stubService struct {
	likewisev1connect.UnimplementedReactionServiceHandler
}

func (stubService) SetReaction(context.Context, *likewisev1.SetReactionRequest) (*likewisev1.SetReactionResponse, error) {
	return &likewisev1.SetReactionResponse{}, nil
}

func (stubService) DeleteReaction(context.Context, *likewisev1.DeleteReactionRequest) (*likewisev1.DeleteReactionResponse, error) {
	return &likewisev1.DeleteReactionResponse{}, nil
}

func (stubService) GetCounts(context.Context, *likewisev1.GetCountsRequest) (*likewisev1.GetCountsResponse, error) {
	return &likewisev1.GetCountsResponse{}, nil
}

func (stubService) BatchGetCounts(_ context.Context, req *likewisev1.BatchGetCountsRequest) (*likewisev1.BatchGetCountsResponse, error) {
	resp := &likewisev1.BatchGetCountsResponse{}
	for _, id := range req.GetVideoIds() {
		resp.Outcomes = append(resp.Outcomes, &likewisev1.CountsOutcome{VideoId: id})
	}
	return resp, nil
}

// testGateway is the gateway's HTTP handler, connected to a stubService. It is not safe for concurrent requests.
type testGateway struct {
	handler  http.Handler
	logs     *observer.ObservedLogs
	received proto.Message // the last request that passed the interceptors
}

func newTestGateway(options ...func(*Config)) *testGateway {
	core, logs := observer.New(zap.InfoLevel)
	registry := prometheus.NewRegistry()
	g := &testGateway{logs: logs}
	cfg := Config{
		Reactions: stubService{},
		Health:    grpchealth.NewStaticChecker(),
		Observer:  rpc.NewObserver(zap.New(core), registry),
		Log:       zap.New(core),
		Pages:     map[string]http.Handler{"/metrics": promhttp.HandlerFor(registry, promhttp.HandlerOpts{})},
	}
	record := func(ctx context.Context, call *rpc.Call, next rpc.Handler) error {
		g.received = call.Request
		return next(ctx, call)
	}
	cfg.Chain = rpc.Chain{cfg.Observer.Observe, rpc.ReceiveRequest, RejectUndecodable, rpc.Validate, record}
	for _, option := range options {
		option(&cfg)
	}
	g.handler = New(cfg)
	return g
}

type headers map[string]string

// request describes an HTTP request. A request with a body has the content type JSON, unless header overrides it.
type request struct {
	method, target, body string
	header               headers // an empty value removes the header
	chunked              bool    // the request has no Content-Length
}

func get(target string) request { return request{method: http.MethodGet, target: target} }
func put(body string) request {
	return request{method: http.MethodPut, target: reactionPath, body: body}
}

func post(target, body string) request {
	return request{method: http.MethodPost, target: target, body: body}
}

// with returns a copy of r whose only extra header is the given one.
func (r request) with(name, value string) request {
	r.header = headers{name: value}
	return r
}

func (r request) inChunks() request {
	r.chunked = true
	return r
}

func (r request) build() *http.Request {
	req := httptest.NewRequest(r.method, r.target, nil)
	if r.body != "" {
		req = httptest.NewRequest(r.method, r.target, strings.NewReader(r.body))
		req.Header.Set("Content-Type", "application/json")
	}
	if r.chunked {
		req.ContentLength = -1
	}
	for name, value := range r.header {
		req.Header.Set(name, value)
		if value == "" {
			req.Header.Del(name)
		}
	}
	return req
}

// response is a recorded response, and the request message that reached the service, if any.
type response struct {
	status   int
	header   http.Header
	body     string
	json     map[string]any // nil unless the body is a JSON object
	received proto.Message
}

func (g *testGateway) do(r request) response { return g.serve(r.build()) }

func (g *testGateway) serve(r *http.Request) response {
	g.received = nil
	w := httptest.NewRecorder()
	g.handler.ServeHTTP(w, r)
	got := response{status: w.Code, header: w.Header(), body: w.Body.String(), received: g.received}
	_ = json.Unmarshal(w.Body.Bytes(), &got.json)
	return got
}

// requireProblem requires an RFC 9457 problem with the given status, and that the service was not called.
func requireProblem(t *testing.T, got response, status int) {
	t.Helper()
	slugs := map[int]string{400: "invalid-request", 404: "not-found", 405: "method-not-allowed", 413: "too-large", 415: "unsupported-media-type", 431: "too-large"}
	require.Equal(t, status, got.status, got.body)
	require.Equal(t, "application/problem+json", got.header.Get("Content-Type"))
	require.Equal(t, "urn:likewise:problem:"+slugs[status], got.json["type"])
	require.EqualValues(t, status, got.json["status"])
	for _, member := range []string{"title", "detail", "code"} {
		require.NotEmpty(t, got.json[member], member)
	}
	require.NotContains(t, got.body, "proto:", "the error quotes the protobuf library")
	require.Nil(t, got.received)
}

func gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return b.String()
}

func spaces(n int) string { return strings.Repeat(" ", n) }
