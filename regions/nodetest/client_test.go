package nodetest

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpcreflect"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
)

// This file has the HTTP and gRPC clients of the tests.

const setProcedure = likewisev1connect.ReactionServiceSetReactionProcedure

// restCall describes an HTTP request. By default, the request carries the token of the user "alice", and its body, if
// any, has the content type JSON.
type restCall struct {
	Method, Path, Body string            // Path is sent without cleaning or encoding
	Header             map[string]string // an empty value removes the header
	Addr               string            // default: the listener that serves Path
}

// answer is an HTTP response.
type answer struct {
	Status int
	Header http.Header
	Body   map[string]any // nil unless the response is JSON
	Raw    string
}

func (n *node) rest(t *testing.T, call restCall) answer {
	t.Helper()
	addr := cmp.Or(call.Addr, n.addrOf(call.Path))
	req, err := http.NewRequestWithContext(t.Context(), call.Method, "http://"+addr, strings.NewReader(call.Body))
	require.NoError(t, err)
	path, query, _ := strings.Cut(call.Path, "?")
	req.URL.Opaque, req.URL.RawQuery = "//"+addr+path, query
	req.Header.Set("Authorization", "Bearer "+mint(t, "alice"))
	return roundTrip(t, req, call.Header)
}

// roundTrip sends req on a new HTTP/1.1 connection, and follows no redirect.
func roundTrip(t *testing.T, req *http.Request, header map[string]string) answer {
	t.Helper()
	if req.ContentLength > 0 || req.Method == http.MethodPost {
		req.Header.Set("Content-Type", "application/json")
	}
	for name, value := range header {
		req.Header.Set(name, value)
		if value == "" {
			req.Header.Del(name)
		}
	}
	resp, err := (&http.Transport{DialContext: dialerOf(t), DisableKeepAlives: true}).RoundTrip(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	got := answer{Status: resp.StatusCode, Header: resp.Header, Raw: string(raw)}
	if slices.Contains([]string{"application/json", "application/problem+json"}, got.Header.Get("Content-Type")) && len(raw) > 0 {
		require.NoError(t, json.Unmarshal(raw, &got.Body), "%s", raw)
	}
	return got
}

// requireProblem requires that a response is an RFC 9457 error document with the given status. The parameter slug is
// the last part of the document's "type", such as "not-found".
func requireProblem(t *testing.T, got answer, status int, slug string) {
	t.Helper()
	require.Equal(t, status, got.Status, got.Raw)
	require.Equal(t, "application/problem+json", got.Header.Get("Content-Type"))
	require.Equal(t, "urn:likewise:problem:"+slug, got.Body["type"], got.Raw)
	require.EqualValues(t, status, got.Body["status"])
	for _, member := range []string{"title", "detail", "code"} {
		require.NotEmpty(t, got.Body[member], member)
	}
}

func (n *node) url(path string) string { return "http://" + n.addrOf(path) + path }

// curl posts JSON without a token and without Connect's headers. It returns the status and the decoded body.
func curl(t *testing.T, target, body string, header map[string]string) (int, map[string]any) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, target, strings.NewReader(body))
	require.NoError(t, err)
	got := roundTrip(t, req, header)
	return got.Status, got.Body
}

// fetchPage returns the status and the body of a GET without a token.
func fetchPage(t *testing.T, target string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, target, nil)
	require.NoError(t, err)
	got := roundTrip(t, req, nil)
	return got.Status, got.Raw
}

func statusCode(t *testing.T, target string) int {
	t.Helper()
	code, _ := fetchPage(t, target)
	return code
}

func page(t *testing.T, target string) string {
	t.Helper()
	_, text := fetchPage(t, target)
	return text
}

// dialGRPC returns a grpc-go client.
func dialGRPC(t *testing.T, addr string) *grpc.ClientConn {
	t.Helper()
	dialer := dialerOf(t)
	conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return dialer(ctx, "tcp", addr) }))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// reflect opens a stream to gRPC's reflection service.
func reflect(t *testing.T, addr string) *grpcreflect.ClientStream {
	t.Helper()
	return grpcreflect.NewClient(&http.Client{Transport: newH2CTransport(t)}, "http://"+addr, connect.WithGRPC()).NewStream(t.Context())
}

func mintClaims(tb testing.TB, claims auth.Claims) string {
	tb.Helper()
	token, err := auth.IssueToken(testSecret, claims, time.Hour)
	require.NoError(tb, err)
	return token
}
