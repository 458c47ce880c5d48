package gateway

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/proto/openapi"
)

func TestPagesAcceptOnlyGETAndHEAD(t *testing.T) {
	t.Parallel()
	g := newTestGateway(func(cfg *Config) { cfg.IndexPage = []byte("<p>index") })
	for path, content := range map[string][]byte{"/openapi.yaml": openapi.YAML, "/openapi.json": openapi.JSON, "/": []byte("<p>index")} {
		require.Equal(t, string(content), g.do(get(path)).body, path)
	}
	for _, path := range []string{"/", "/likewise.js", "/metrics"} {
		require.Equal(t, http.StatusOK, g.do(request{method: http.MethodHead, target: path}).status)
		got := g.do(post(path, ""))
		requireProblem(t, got, http.StatusMethodNotAllowed)
		require.Equal(t, "GET, HEAD", got.header.Get("Allow"))
	}
}

func TestRejectedRequestsAreCountedOnce(t *testing.T) {
	t.Parallel()
	g := newTestGateway()
	for _, r := range []request{
		post(setProcedure, "{"),
		post(setProcedure, spaces(2*MaxBodyBytes)),
		{method: http.MethodPut, target: setProcedure, body: "{}"},
		put("{"),
		post(setProcedure, "{}").with("Content-Encoding", "br"),
		put(likeBody),
		post("/nowhere", "{}"),
		post("/v1/nowhere", "{"),
	} {
		g.do(r)
	}
	metrics := g.do(get("/metrics")).body
	for _, line := range []string{
		`likewise_regions_calls_total{code="invalid_argument",procedure="` + setProcedure + `"} 4`,
		`likewise_regions_calls_total{code="unimplemented",procedure="` + setProcedure + `"} 1`,
		`likewise_regions_calls_total{code="ok",procedure="` + setProcedure + `"} 1`,
		`likewise_regions_call_seconds_count{procedure="` + setProcedure + `"} 6`,
		`likewise_regions_calls_total{code="unimplemented",procedure="unknown"} 1`,
		`likewise_regions_calls_total{code="not_found",procedure="unknown"} 1`,
	} {
		require.Contains(t, metrics, line)
	}
}

type panickingBody struct{}

func (panickingBody) Read([]byte) (int, error) { panic("broken body") }
func (panickingBody) Close() error             { return nil }

func TestPanicBeforeInterceptorsIsLoggedAndCounted(t *testing.T) {
	t.Parallel()
	g := newTestGateway()
	r := post(setProcedure, "{}").build()
	r.Body = panickingBody{}
	require.PanicsWithValue(t, http.ErrAbortHandler, func() { g.serve(r) })
	require.Equal(t, 1, g.logs.FilterMessage("request panicked").Len())
	metrics := g.do(get("/metrics")).body
	require.Contains(t, metrics, "likewise_regions_panics_total 1")
	require.Contains(t, metrics, `likewise_regions_calls_total{code="internal",procedure="`+setProcedure+`"} 1`)
}

func TestRejectedStreamGetsErrorOfItsProtocolAndIsCounted(t *testing.T) {
	t.Parallel()
	g := newTestGateway()
	large := headers{"Content-Type": "application/connect+json", "Cookie": spaces(maxStreamHeaderBytes)}
	got := g.do(request{method: http.MethodPost, target: likewisev1connect.ReactionServiceWatchCountsProcedure, header: large})
	require.Contains(t, got.body, `{"error":{"code":"invalid_argument","message":"the URL and headers of a stream`)
	g.do(request{method: http.MethodGet, target: eventsPath, header: large})
	require.Regexp(t, `code="invalid_argument".*WatchCounts.*} 2\n`, g.do(get("/metrics")).body)
}
