package gateway

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const siteOrigin = "https://app.example"

func allowSite(cfg *Config) { cfg.CORSOrigins = []string{siteOrigin} }

func preflight(origin, method, requestHeaders, path string) request {
	return request{method: http.MethodOptions, target: path, header: headers{
		"Origin": origin, "Access-Control-Request-Method": method, "Access-Control-Request-Headers": requestHeaders,
	}}
}

func TestCORSAllowsListedOrigin(t *testing.T) {
	t.Parallel()
	g := newTestGateway(allowSite)
	const requestHeaders = "authorization,baggage,content-type,idempotency-key,if-match,sentry-trace,traceparent,x-datadog-trace-id,x-requested-with"
	for _, method := range []string{http.MethodPut, http.MethodDelete, http.MethodPost, http.MethodGet} {
		got := g.do(preflight(siteOrigin, method, requestHeaders, reactionPath))
		require.Equal(t, http.StatusNoContent, got.status)
		require.Equal(t, siteOrigin, got.header.Get("Access-Control-Allow-Origin"))
		require.Empty(t, got.header.Get("Access-Control-Allow-Credentials"))
		require.Equal(t, method, got.header.Get("Access-Control-Allow-Methods"))
		require.Equal(t, requestHeaders, got.header.Get("Access-Control-Allow-Headers"))
	}
	got := g.do(preflight(siteOrigin, http.MethodPost, "connect-protocol-version,x-grpc-web", setProcedure))
	require.Equal(t, siteOrigin, got.header.Get("Access-Control-Allow-Origin"))

	for _, path := range []string{countsPath, "/nowhere"} { // a page can read errors too
		got := g.do(get(path).with("Origin", siteOrigin))
		require.Equal(t, siteOrigin, got.header.Get("Access-Control-Allow-Origin"))
		for _, name := range []string{"etag", "retry-after", "grpc-status", "grpc-message"} {
			require.Contains(t, strings.ToLower(got.header.Get("Access-Control-Expose-Headers")), name)
		}
	}
}

func TestCORSRefusesOtherOrigins(t *testing.T) {
	t.Parallel()
	requireRefused := func(g *testGateway, origin string) {
		for _, r := range []request{preflight(origin, http.MethodPut, "authorization", reactionPath), get(countsPath).with("Origin", origin)} {
			for name := range g.do(r).header {
				require.NotContains(t, name, "Access-Control", origin)
			}
		}
	}
	g := newTestGateway(allowSite)
	for _, origin := range []string{"https://evil.example", "http://app.example", "https://app.example:8443", "https://app.example.evil", "null", "*"} {
		requireRefused(g, origin)
	}
	requireRefused(newTestGateway(), siteOrigin) // an empty list allows no origin
}
