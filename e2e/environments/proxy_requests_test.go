//go:build environments

package environments

import (
	"bufio"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/deploy/local/cluster"
)

func TestProxyPassesLongTokensAndURLs(t *testing.T) {
	t.Parallel()
	n := startNode(t, cluster.Config{})
	longToken := token(t, "ann", strings.Repeat("s", 23_800))
	require.Greater(t, len(longToken), 31<<10)
	read := batchCountsRequest("::::::"+strings.Repeat("v", 120), 100)
	require.Greater(t, len(read.path), 15_000)
	for name, p := range map[string]*reverseProxy{"nginx": startNginx(t, n.Addr()), "HAProxy": startHAProxy(t, n.Addr())} {
		for _, protocol := range allProtocols {
			require.NoError(t, p.caller(t, protocol)(t.Context(), longToken, video, 0), "%s, %s", name, protocol)
		}
		for _, major := range []int{1, 2} {
			_, err := p.rest(t, major).do(t.Context(), read)
			require.NoError(t, err, name)
		}
	}
}

// startLossyRelay starts an HTTP proxy in front of a node. If the flag lose is true when a request arrives, the proxy
// resets the flag, forwards the request, and closes the connection without sending the response.
func startLossyRelay(t *testing.T, nodeAddr string, lose *atomic.Bool) (addr string) {
	t.Helper()
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: nodeAddr})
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

// R44: when the response to a write is lost, nginx retries the write. Both attempts carry the same idempotency key, so
// the node must return the first result, "changed": true. Executing the write again would return "changed": false.
func TestNginxRetryOfWriteTakesEffectOnlyOnce(t *testing.T) {
	t.Parallel()
	var lose atomic.Bool
	n := startNode(t, cluster.Config{})
	client := startNginx(t, startLossyRelay(t, n.Addr(), &lose)).rest(t, 2)
	const path = "/v1/videos/cat/reaction"
	for i, write := range []request{
		{method: http.MethodPut, path: path, body: likeBody},
		{method: http.MethodDelete, path: path},
		{method: http.MethodPut, path: path, body: `{"reaction": "LIKE", "idempotencyKey": "in-body"}`},
		{method: http.MethodDelete, path: path + "?idempotencyKey=in-query"},
		{method: http.MethodPut, path: path, body: `{"reaction": "LIKE", "idempotencyKey": ""}`},
		{method: http.MethodDelete, path: path, key: "in-header"},
		{method: http.MethodDelete, path: path, key: "in-header"}, // gets the previous result only if nginx keeps the client's key
	} {
		write.token = n.token
		lose.Store(true)
		reply, err := client.do(t.Context(), write)
		require.NoError(t, err, "write %d", i)
		require.Regexp(t, `"changed": *true`, string(reply), "write %d", i)
	}

	lose.Store(true)
	const post = 2 // the index of the POST in restClient.call
	require.ErrorContains(t, client.call(t.Context(), n.token, video, post), "502", "nginx does not repeat a POST")
}

// R14
func TestProxyPassesServerSentEventsUnbuffered(t *testing.T) {
	t.Parallel()
	// These flags shorten the HTTP server's timeouts to 7 s and 14 s. The stream must outlive both timeouts.
	n := startNode(t, cluster.Config{Args: []string{"--deadline", "2s", "--max-deadline", "2s"}})
	var streams []*bufio.Scanner
	for _, p := range []*reverseProxy{startNginx(t, n.Addr()), startHAProxy(t, n.Addr())} {
		for _, major := range []int{1, 2} {
			c := p.rest(t, major)
			resp, err := c.client.Get(c.url + "/v1/reaction-counts:watch?videoIds=" + video)
			require.NoError(t, err)
			defer resp.Body.Close()
			streams = append(streams, bufio.NewScanner(resp.Body))
		}
	}
	awaitLine := func(pattern string) {
		for _, lines := range streams {
			for !regexp.MustCompile(pattern).MatchString(lines.Text()) {
				require.True(t, lines.Scan(), "waiting for %s: %v", pattern, lines.Err())
			}
		}
	}
	awaitLine(`"likes": ?"0"`)
	require.NoError(t, n.set(t.Context(), like))
	awaitLine(`"likes": ?"1"`)
	awaitLine("^: keep-alive")
}
