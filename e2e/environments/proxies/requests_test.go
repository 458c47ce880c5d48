//go:build environments

package proxies

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/environments/internal/nodetest"
)

func TestProxyPassesLongTokensAndURLs(t *testing.T) {
	node := nodetest.Start(t, nodeConfig(t))
	token := mint(t, "ann", strings.Repeat("s", 23_800))
	require.Greater(t, len(token), 31<<10)
	read := page("::::::"+strings.Repeat("v", 120), 100)
	require.Greater(t, len(read.path), 15_000)
	for name, p := range map[string]*proxy{"nginx": startNginx(t, node.Addr()), "HAProxy": startHAProxy(t, node.Addr())} {
		for _, protocol := range allProtocols {
			require.NoError(t, p.caller(t, protocol)(t.Context(), token, "cat", 0), "%s, %s", name, protocol)
		}
		for _, major := range []int{1, 2} {
			_, err := p.rest(t, major).do(t.Context(), read)
			require.NoError(t, err, name)
		}
	}
}

// startLossyRelay forwards requests to a node. If lose is set, the relay clears it and drops one response.
func startLossyRelay(t *testing.T, node string, lose *atomic.Bool) (addr string) {
	t.Helper()
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !lose.Swap(false) {
			relay.ServeHTTP(w, r)
			return
		}
		relay.ServeHTTP(httptest.NewRecorder(), r)
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			_ = conn.Close()
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// R44: a write that runs twice reports "changed": false. Under a key, the node replays the first result.
func TestWriteRepeatedByNginxTakesEffectOnce(t *testing.T) {
	var lose atomic.Bool
	node := nodetest.Start(t, nodeConfig(t))
	client := startNginx(t, startLossyRelay(t, node.Addr(), &lose)).rest(t, 2)
	const path = "/v1/videos/cat/reaction"
	token := mint(t, "ann")
	for i, write := range []request{
		{method: http.MethodPut, path: path, body: likeBody},
		{method: http.MethodDelete, path: path},
		{method: http.MethodPut, path: path, body: `{"reaction": "LIKE", "idempotencyKey": "in-body"}`},
		{method: http.MethodDelete, path: path + "?idempotencyKey=in-query"},
		{method: http.MethodPut, path: path, body: `{"reaction": "LIKE", "idempotencyKey": ""}`},
		{method: http.MethodDelete, path: path, key: "in-header"},
		{method: http.MethodDelete, path: path, key: "in-header"}, // a replay, if nginx passes the client's key on
	} {
		write.token = token
		lose.Store(true)
		reply, err := client.do(t.Context(), write)
		require.NoError(t, err, "write %d", i)
		require.Regexp(t, `"changed": *true`, string(reply), "write %d", i)
	}

	lose.Store(true)
	const post = 2 // see restClient.call
	require.ErrorContains(t, client.call(t.Context(), token, "cat", post), "502", "nginx does not repeat a POST")
}
