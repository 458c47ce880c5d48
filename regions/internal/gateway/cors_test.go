package gateway

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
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
		require.Equal(t, "86400", got.header.Get("Access-Control-Max-Age"))
		require.Equal(t, method, got.header.Get("Access-Control-Allow-Methods"))
		require.Equal(t, requestHeaders, got.header.Get("Access-Control-Allow-Headers"))
	}
	got := g.do(preflight(siteOrigin, http.MethodPost, "connect-protocol-version,x-grpc-web", setProcedure))
	require.Equal(t, siteOrigin, got.header.Get("Access-Control-Allow-Origin"))

	for _, path := range []string{countsPath, "/nowhere"} { // a page can read errors too
		got := g.do(get(path).with("Origin", siteOrigin))
		require.Equal(t, siteOrigin, got.header.Get("Access-Control-Allow-Origin"))
		for _, name := range []string{"likewise-request-id", "etag", "retry-after", "grpc-status", "grpc-message"} {
			require.Contains(t, strings.ToLower(got.header.Get("Access-Control-Expose-Headers")), name)
		}
	}
}

// A visitor's first click sends this POST without a preflight request.
func TestCORSLogsOriginOfRefusedVisitor(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zap.InfoLevel)
	g := newTestGateway(func(cfg *Config) { cfg.Log = zap.New(core) })

	for want, site := range []string{"same-origin", "cross-site"} {
		g.do(request{method: http.MethodPost, target: visitorsPath, header: headers{"Origin": siteOrigin, "Sec-Fetch-Site": site}})
		require.Equal(t, want, logs.FilterMessageSnippet("--cors-origins").Len(), site)
	}
}

// R61
func TestOriginsMatchAlikeForCORSAndVisitors(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ entries, allowed, refused string }{ // each field is a list, separated by spaces
		{"", "", siteOrigin},
		{siteOrigin, siteOrigin, "http://app.example https://app.example:8443 https://app.example.evil https://a.app.example"},
		{
			"https://*.example.app", "https://a.example.app https://pr-12--site.example.app https://xn--bcher-kva.example.app",
			`https://example.app https://.example.app https://a.b.example.app https://evilexample.app https://a.example.app.evil.com
			https://evil.com/.example.app https://evil/.example.app https://evil#.example.app https://evil?.example.app
			https://evil@a.example.app https://evil:1.example.app https://a%2eb.example.app https://a,b.example.app https://*.example.app
			http://a.example.app xhttps://a.example.app a.example.app https://a.example.app:8443 https://a.example.app:443
			https://A.example.app HTTPS://a.example.app https://a.example.app. https://a.example.app/`,
		},
		{"http://*.localhost:3000", "http://a.localhost:3000", "http://a.localhost http://a.localhost:30000 http://localhost:3000"},
		{"http://[::1]:5173", "http://[::1]:5173", "http://[::1] http://[::2]:5173 http://localhost:5173"},
		{"capacitor://localhost app://- file://", "capacitor://localhost app://- file://", "ionic://localhost http://localhost file://evil"},
		{"safari-web-extension://3F2A-B1", "safari-web-extension://3F2A-B1", "safari-web-extension://3F2A-B2"},
		{
			"loopback", "http://localhost https://localhost:5173 http://a.localhost:1 http://127.0.0.2:4000 http://[::1]:8000 tauri://localhost",
			`loopback localhost http://localhost.evil.com http://127.0.0.1.evil.com http://evillocalhost http://localhost@evil.com
			http://evil.com/.localhost http://localhost:1.evil.com http://192.168.0.1 http://0.0.0.0 http://[::2] file://`,
		},
	} {
		origins := Origins(strings.Fields(tt.entries))
		for _, entry := range origins {
			require.NoError(t, ValidateOrigin(entry))
		}

		g := newTestGateway(func(cfg *Config) {
			cfg.CORSOrigins, cfg.IssueVisitorToken = origins, func(*http.Request) (string, error) { return "token", nil }
		})
		for origin := range strings.FieldsSeq(tt.allowed) {
			requireOrigin(t, g, origin, origin, http.StatusOK)
		}
		for origin := range strings.FieldsSeq(tt.refused + " https://evil.com null *") {
			requireOrigin(t, g, origin, "", http.StatusForbidden)
		}
	}
}

// requireOrigin sends a preflight, a read and a request for a visitor's token from origin, and checks the responses.
func requireOrigin(t *testing.T, g *testGateway, origin, wantAllowOrigin string, wantVisitorStatus int) {
	t.Helper()
	newVisitor := request{method: http.MethodPost, target: visitorsPath, header: headers{"Origin": origin}}
	require.Equal(t, wantVisitorStatus, g.do(newVisitor).status, origin)
	for _, r := range []request{preflight(origin, http.MethodPut, "authorization", reactionPath), get(countsPath).with("Origin", origin), newVisitor} {
		require.Equal(t, wantAllowOrigin, g.do(r).header.Get("Access-Control-Allow-Origin"), origin)
	}
}

func TestOriginsRefuseUnsafeAndMalformedEntries(t *testing.T) {
	t.Parallel()
	for message, entries := range map[string]string{
		"any site": "* null",
		"leftmost label": `https://* https://*.app https://*.app. https://*..app https://*.0.0.1 https://*.*.example.app
			https://a.*.example.app https://pr-*.example.app https://*example.app capacitor://*`,
		"want scheme://host": `app.example *.example.app *://app.example https:// https://app.example/ https://app.example?x
			https://u@app.example https://app.example: https://app.example:* https://app.example:0443 https://app.example:65536
			HTTPS://app.example https://bücher.example http://::1 http://[::A]`,
		"host in lower case": "https://App.example https://*.Example.app",
		"own port":           "https://app.example:443 http://app.example:80 https://*.example.app:443 http://[::1]:80",
	} {
		for entry := range strings.FieldsSeq(entries) {
			require.ErrorContains(t, ValidateOrigin(entry), message, entry)
		}
	}
	require.Error(t, ValidateOrigin(""), "an empty entry would match a request without an Origin header")
}
