//go:build environments

package proxies

import (
	"bufio"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"likewise/e2e/environments/internal/nodetest"
)

// R14
func TestServerSentEventsPassProxiesUnbuffered(t *testing.T) {
	cfg := nodeConfig(t)
	cfg.Args = []string{"--deadline", "2s", "--max-deadline", "2s"} // the stream must outlive the HTTP server's timeouts of 7 s and 14 s
	node := nodetest.Start(t, cfg)
	proxies := []*proxy{startNginx(t, node.Addr()), startHAProxy(t, node.Addr())}
	var streams []*bufio.Scanner
	for _, p := range proxies {
		for _, major := range []int{1, 2} {
			c := p.rest(t, major)
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.url+"/v1/reaction-counts:watch?videoIds=cat", http.NoBody)
			require.NoError(t, err)
			resp, err := c.client.Do(req) // the end of the test closes the body
			require.NoError(t, err)
			streams = append(streams, bufio.NewScanner(resp.Body))
		}
	}
	await := func(pattern string) {
		for _, lines := range streams {
			for !regexp.MustCompile(pattern).MatchString(lines.Text()) {
				require.True(t, lines.Scan(), "waiting for %s: %v", pattern, lines.Err())
			}
		}
	}
	await(`"likes": ?"0"`)
	require.NoError(t, proxies[0].rest(t, 1).call(t.Context(), mint(t, "ann"), "cat", 0))
	await(`"likes": ?"1"`)
	await("^: keep-alive")
}
